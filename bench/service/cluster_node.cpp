// SPDX-License-Identifier: Apache-2.0
/// One node of the benchmark `clusters`: an ordinary service, which takes muster-node's flags.
/// It obeys commands on stdin and reports events on stdout. bench/suite/clusters/systems.py defines both.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <fmt/format.h>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/metrics.hpp>
#include <muster/net/runtime.hpp>
#include <muster/sharding/actors.hpp>
#include <sstream>
#include <string>
#include <thread>
#include <unistd.h>
#include <utility>
#include <variant>
#include <vector>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::string_view echo_path = "/user/echo";
constexpr std::size_t request_bytes = 64;
constexpr auto request_work = 100us;

struct Count {
    static constexpr auto manifest = "count";
    using Reply = long;
};
struct Counter : muster::Actor<Counter, Count> {
    long state = 0;
    long on(Count /*message*/) { return ++state; }
};

struct Arguments {
    unsigned id = 0;
    unsigned types = 0;
    unsigned shards = 100;
};

/// One write per event, because the nodes of a host append to the same file.
void report(unsigned id, std::string_view kind, unsigned subject = 0, std::string_view value = "0") {
    const std::chrono::nanoseconds now = Clock::now().time_since_epoch();
    const std::string line = fmt::format("{} {} {} {} {}\n", now.count(), id, kind, subject, value);
    if (write(STDOUT_FILENO, line.data(), line.size()) < 0) std::_Exit(EXIT_FAILURE);
}

unsigned id_of(const muster::Address& address) { return address.port.value_or(0); }

/// Sends requests at a fixed rate to a few members, and answers theirs.
class Load {
public:
    explicit Load(muster::Node& node)
        : node_(node), echo_(node.receive(std::string{echo_path}, answer).value()) {}

    /// Returns the number of replies since the previous call. A rate of 0 stops the requests.
    std::uint64_t set(double per_second, std::vector<muster::ActorAddress> targets) {
        per_second_ = per_second;
        targets_ = std::move(targets);
        began_ = Clock::now();
        sent_ = 0;
        timer_ = {};
        if (per_second_ > 0 && !targets_.empty()) send_due();
        return std::exchange(replies_, 0);
    }

private:
    static void answer(const muster::Delivery& request) {
        for (const auto end = Clock::now() + request_work; Clock::now() < end;) {
        }
        request.reply(muster::text("done"));
    }

    void send_due() {
        const double due = std::chrono::duration<double>{Clock::now() - began_}.count() * per_second_;
        for (; static_cast<double>(sent_ + 1) <= due; ++sent_)
            node_.async_ask(
                targets_[sent_ % targets_.size()], muster::text(request_), 1s,
                [this](const muster::result<muster::Answer>& reply) { replies_ += reply ? 1 : 0; });

        const std::chrono::duration<double> period{1 / per_second_};
        timer_ =
            node_.call_after(std::chrono::ceil<std::chrono::milliseconds>(period), [this] { send_due(); });
    }

    muster::Node& node_;
    muster::Registration echo_;
    muster::Registration timer_;
    std::string request_ = std::string(request_bytes, 'x');
    std::vector<muster::ActorAddress> targets_;
    Clock::time_point began_;
    double per_second_ = 0;
    std::uint64_t sent_ = 0;
    std::uint64_t replies_ = 0;
};

/// Runs on the Runtime's thread.
class Application {
public:
    Application(muster::Node& node, muster::net::Runtime& runtime, const Arguments& arguments)
        : node_(node), runtime_(runtime), id_(arguments.id), load_(node) {
        for (unsigned i = 0; i < arguments.types; ++i)
            types_.push_back(muster::Actors<Counter>::start(
                                 node, {.name = fmt::format("type{}", i), .count = arguments.shards})
                                 .value());
        node.on_member_up([this] { ask_type(0); });
        if (!types_.empty()) watch_shards(0);
    }

    void obey(const std::string& line) {
        std::istringstream words{line};
        std::string command;
        std::string argument;
        words >> command >> argument;
        if (command == "update") {
            node_.set_metadata({{"version", argument}}).value();
        } else if (command == "leave") {
            node_.leave();
        } else if (command == "down") {
            node_.down(address_of(argument));
        } else if (command == "load") {
            std::vector<muster::ActorAddress> targets;
            for (std::string target; words >> target;)
                targets.push_back(muster::ActorAddress::of(address_of(target), echo_path).value());
            report(id_, "replies", 0, std::to_string(load_.set(std::stod(argument), std::move(targets))));
        } else {
            std::cerr << "unknown command: " << line << '\n';
            std::_Exit(EXIT_FAILURE);
        }
    }

private:
    muster::Address address_of(std::string_view host_port) const {
        const muster::Address& own = node_.address();
        return muster::Address::parse(fmt::format("{}://{}@{}", own.protocol, own.system, host_port)).value();
    }

    /// The node serves once an entity of each type has replied to it.
    void ask_type(std::size_t index) {
        if (index == types_.size()) return report(id_, "serving");
        types_[index].async_ask(std::to_string(id_), Count{}, 5s,
                                [this, index](const muster::result<long>& reply) {
                                    if (reply) return ask_type(index + 1);
                                    retry_ = node_.call_after(100ms, [this, index] { ask_type(index); });
                                });
    }

    void watch_shards(std::int64_t before) {
        const std::int64_t running = runtime_.metrics().value("sharding.shards.running");
        if (running != before) report(id_, "shards", 0, std::to_string(running));
        shard_watch_ = node_.call_after(500ms, [this, running] { watch_shards(running); });
    }

    void on_event(const muster::ClusterEvent& event) const {
        if (const auto* up = std::get_if<muster::MemberUp>(&event))
            report(id_, "up", id_of(up->member.address()));
        if (const auto* removed = std::get_if<muster::MemberRemoved>(&event))
            report(id_, "removed", id_of(removed->member.address()));
        if (const auto* unreachable = std::get_if<muster::UnreachableMember>(&event))
            report(id_, "unreachable", id_of(unreachable->member.address()));
    }

    void on_metadata(const muster::MetadataChanged& event) const {
        if (const auto version = event.metadata.find("version"); version != event.metadata.end())
            report(id_, "metadata", id_of(event.member.address()), version->second);
    }

    muster::Node& node_;
    muster::net::Runtime& runtime_;
    unsigned id_;
    Load load_;
    std::vector<muster::Actors<Counter>> types_;
    muster::Registration retry_;
    muster::Registration shard_watch_;
    muster::SubscriptionHandle events_ =
        node_.events().subscribe(muster::EventCategory::Member | muster::EventCategory::Reachability,
                                 [this](const muster::ClusterEvent& event) { on_event(event); });
    muster::Registration metadata_ =
        node_.on_metadata([this](const muster::MetadataChanged& event) { on_metadata(event); });
};

} // namespace

int main(int argc, char** argv) {
    namespace config = muster::config;
    Arguments arguments;
    config::Program program{.defaults = {{"cluster", "bench"}}};
    program.settings.add("id", config::integer(arguments.id), "Port of this node, which names it in events.");
    program.settings.add("types", config::integer(arguments.types), "Entity types that this node hosts.");
    program.settings.add("shards", config::integer(arguments.shards), "Shards of each entity type.");
    config::Config loaded = config::load_or_exit(argc, argv, program);

    report(arguments.id, "loaded");
    if (std::string start; !std::getline(std::cin, start)) return EXIT_FAILURE;

    auto service = config::Service::start_or_exit(std::move(loaded));
    Application application{service.node(), service.runtime(), arguments};
    std::thread{[&service, &application] {
        for (std::string line; std::getline(std::cin, line);)
            service.runtime().post([&application, line] { application.obey(line); });
        std::_Exit(EXIT_FAILURE); // the driver is gone
    }}.detach();
    std::_Exit(service.run()); // without destructors, because the thread above still reads
}
