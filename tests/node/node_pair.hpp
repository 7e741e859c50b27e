// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A fixture for tests of mailboxes, replies and sessions: two members, and a third node on request.
#include "world.hpp"
#include <boost/asio/io_context.hpp>
#include <map>
#include <muster/node/typed.hpp>

namespace muster::test {

struct TextValue {
    std::string text;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& text;
    }
};

class NodePair : public testing::Test {
public:
    static constexpr const char* path = "/user/worker";
    static constexpr std::size_t kib = 1024;
    static constexpr std::size_t mib = 1024 * kib;
    using Configure = std::function<void(RemoteAdapterConfig&)>;

    /// How some asynchronous operations have ended.
    struct Outcomes {
        std::size_t ended = 0;
        std::size_t succeeded = 0;
        std::map<Errc, std::size_t> errors;
        std::string last_error;

        auto token() {
            return [this](const auto& outcome) {
                ++ended;
                if (outcome) {
                    ++succeeded;
                    return;
                }
                ++errors[outcome.error().code];
                last_error = outcome.error().message();
            };
        }
    };

    void start(const Configure& configure = {}, std::size_t count = 2) {
        for (std::size_t i = 0; i < count; ++i) world.add_host();
        for (std::size_t i = 0; i < count; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.daemon.sbr.reset(); // a cut removes nobody
            if (configure) configure(config);
            world.start(i, std::move(config));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    static void small_queues(RemoteAdapterConfig& config) {
        config.transport.association_bytes_max = 256 * kib;
    }
    ClusterDaemonHandle& node(std::size_t i) { return world[i].daemon(); }
    TypedNode typed(std::size_t i) {
        auto codec = std::make_shared<wire::Codec>();
        codec->add<TextValue>("text-value").value();
        return {node(i), codec};
    }
    ActorAddress worker(std::size_t i) const { return ActorAddress::of(world.address_of(i), path).value(); }
    std::int64_t metric(std::size_t i, std::string_view name) {
        return world[i].runtime->metrics().value(name);
    }
    void ask(std::size_t from, std::size_t to, std::size_t count = 1) {
        for (std::size_t i = 0; i < count; ++i) node(from).async_ask(worker(to), text("?"), 1h, asks.token());
    }
    /// Tells the numbers from 0 to count - 1.
    void tell(std::size_t from, std::size_t to, std::size_t count) {
        for (std::size_t i = 0; i < count; ++i)
            ASSERT_EQ(node(from).tell(worker(to), text(std::to_string(i))), TellResult::Queued);
    }
    bool wait_for(const Outcomes& outcomes, std::size_t count, Duration limit = 20s) {
        return world.run_until([&] { return outcomes.ended == count; }, limit);
    }
    void cut(std::size_t a, std::size_t b) { world.cut({world.hosts[a]}, {world.hosts[b]}); }
    /// Runs the executor until it has no work. The nodes do not run meanwhile.
    void poll() const {
        context->restart();
        context->poll();
    }

    Outcomes asks;
    Outcomes replies;
    std::unique_ptr<boost::asio::io_context> context = std::make_unique<boost::asio::io_context>();
    World world;
};

} // namespace muster::test
