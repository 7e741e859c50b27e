// SPDX-License-Identifier: Apache-2.0
// One node of the streaming service (README.md). `streaming --help` lists the settings.
#include "ingest.hpp"
#include "journal.hpp"
#include "upload.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/thread_pool.hpp>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>

namespace streaming {
namespace {

namespace config = muster::config;

struct Options {
    std::string ingest_host = "127.0.0.1";
    std::uint16_t ingest_port = 7000;
    std::size_t producers_max = 64;
    std::string journal;
    std::vector<std::string> followed;
    std::string archive;
    std::string upload;
    std::size_t window_chunks = 16;
};

config::Program describe(Options& options) {
    config::Program program;
    program.defaults = {{"cluster", "streaming"}};
    config::Settings& settings = program.settings;
    settings.add("ingest", config::host_port(options.ingest_host, options.ingest_port),
                 "IP address and port for producers.");
    settings.add("producers-max", config::integer(options.producers_max, 1, 10'000),
                 "Connections that are served at once. Further ones wait.");
    settings.add("journal", config::text(options.journal, "FILE"), "Appends the followed streams here.");
    settings.add("follow", config::list(options.followed, "STREAM"), "A stream for the journal.")
        .needs({"--journal", [&options] { return !options.journal.empty(); }});
    settings.add("archive", config::text(options.archive, "FILE"), "Writes uploads here.");
    settings.add("upload", config::text(options.upload, "FILE"),
                 "Sends this file to each member with the role archive, when that is Up.");
    settings.add("window-chunks", config::integer(options.window_chunks, 1, 64),
                 "Chunks of 64 KiB that an upload may be ahead of the archive.");
    return program;
}

/// One for each job, so that none blocks another. They must outlive the handlers that run on them.
struct Threads {
    asio::thread_pool ingest{1};
    asio::thread_pool journal{1};
    asio::thread_pool archive{1};
    asio::thread_pool upload{1};

    void stop() {
        for (asio::thread_pool* thread : {&ingest, &journal, &archive, &upload}) {
            thread->stop();
            thread->join();
        }
    }
};

/// Prints the outcome. A failed upload is not repeated.
asio::awaitable<void> upload_to(muster::Node& node, muster::Address member, const Options& options) {
    try {
        const auto archive = muster::ActorAddress::of(member, archive_path).value();
        const std::size_t bytes = co_await upload(node, archive, options.upload, options.window_chunks);
        std::cout << "uploaded " << bytes << " bytes to " << member.host_port() << std::endl;
    } catch (const std::exception& error) {
        std::cout << "the upload to " << member.host_port() << " failed: " << error.what() << std::endl;
    }
}

/// One after the other, until the node has stopped.
asio::awaitable<void> upload_to_archives(muster::Node& node, const Options& options) {
    const auto events =
        node.events().read(muster::EventCategory::Member, muster::ClusterEventBus::InitialState::Events);
    while (const auto event = co_await events.next()) {
        const auto* up = std::get_if<muster::MemberUp>(&*event);
        if (up != nullptr && up->member.has_role("archive"))
            co_await upload_to(node, up->member.address(), options);
    }
}

muster::Registration start_archive(muster::Node& node, const asio::any_io_executor& executor,
                                   const std::string& path) {
    const auto archive = std::make_shared<Archive>(path);
    const auto handle = [archive](const muster::Delivery& message) { archive->handle(message); };
    return node.receive(archive_path, handle, {.executor = executor}).value();
}

int run(config::Service& service, const Options& options) {
    Threads threads;
    muster::Node& node = service.node();
    const auto store = muster::open_entity_store(service.config().entity_store).value();
    auto topics = muster::Topics::start(node).value(); // must outlive `streams`
    const auto streams =
        muster::Actors<Stream>::start(node, {.name = "streams", .store = store}, std::cref(topics)).value();

    std::vector<muster::Registration> handlers;
    if (!options.journal.empty())
        handlers = start_journal(topics, threads.journal.get_executor(), options.journal, options.followed);
    if (!options.archive.empty())
        handlers.push_back(start_archive(node, threads.archive.get_executor(), options.archive));

    const tcp::endpoint address{asio::ip::make_address(options.ingest_host), options.ingest_port};
    const auto acceptor = std::make_shared<tcp::acceptor>(threads.ingest, address);
    for (std::size_t i = 0; i < options.producers_max; ++i)
        co_spawn(threads.ingest, serve_producers(acceptor, streams.ref()), muster::log_uncaught);
    if (!options.upload.empty())
        co_spawn(threads.upload, upload_to_archives(node, options), muster::log_uncaught);

    const int exit_code = service.run();
    threads.stop(); // an upload uses the node
    return exit_code;
}

} // namespace
} // namespace streaming

int main(int argc, char** argv) try {
    streaming::Options options;
    auto loaded = muster::config::load_or_exit(argc, argv, streaming::describe(options));
    return muster::config::run_service(std::move(loaded), [&](muster::config::Service& service) {
        return streaming::run(service, options);
    });
} catch (const std::exception& error) {
    std::cerr << "streaming: " << error.what() << '\n';
    return static_cast<int>(muster::config::ExitCode::CannotStart);
}
