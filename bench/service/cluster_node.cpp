// SPDX-License-Identifier: Apache-2.0
/// One node of the benchmarks of clusters: an ordinary service, which takes muster-node's flags.
/// It obeys commands on stdin and reports events on stdout. bench/suite/clusters/systems.py defines both.
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <fmt/format.h>
#include <iostream>
#include <muster/config/service.hpp>
#include <muster/net/runtime.hpp>
#include <muster/sharding/shard_group.hpp>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <unistd.h>
#include <utility>
#include <variant>

#include "update_series.hpp"

namespace {

using Clock = std::chrono::steady_clock;

constexpr int further_keys = 8;

std::string event_line(Clock::time_point time, unsigned id, std::string_view kind, std::uint64_t subject,
                       std::string_view value = "0") {
    const std::chrono::nanoseconds nanoseconds = time.time_since_epoch();
    return fmt::format("{} {} {} {} {}\n", nanoseconds.count(), id, kind, subject, value);
}

/// One write for whole lines, because the nodes of a host append to the same file.
void write_events(std::string_view lines) {
    if (write(STDOUT_FILENO, lines.data(), lines.size()) < 0) std::_Exit(EXIT_FAILURE);
}

void report(unsigned id, std::string_view kind, std::uint64_t subject = 0, std::string_view value = "0") {
    write_events(event_line(Clock::now(), id, kind, subject, value));
}

[[noreturn]] void refuse(std::string_view command) {
    std::cerr << "bad command: " << command << '\n';
    std::_Exit(EXIT_FAILURE);
}

unsigned id_of(const muster::Address& address) { return address.port.value_or(0); }

/// Makes this node's metadata updates of a series, and counts those of all members.
class Updates {
public:
    Updates(muster::Node& node, unsigned id) : node_(node), id_(id) {
        for (int i = 0; i < further_keys; ++i)
            labels_[fmt::format("label-{}", i)] = "eu-central-1a.rack-17.example";
    }

    void begin(const muster::bench::Series& series) {
        series_ = series;
        tally_ = muster::bench::Tally{series};
        make_due(series.rank);
    }

    /// Also ends the series.
    void report_tally() {
        timer_ = {};
        const muster::bench::Tally tally = std::exchange(tally_, muster::bench::Tally{});
        std::string lines;
        for (const auto& [version, time] : tally.arrivals())
            lines += event_line(time, id_, "arrived", version);
        write_events(lines + event_line(Clock::now(), id_, "tally", series_.first, tally.bitmap()));
    }

private:
    void make_due(std::uint64_t index) {
        const auto now = Clock::now();
        for (; index < series_.count && series_.due(index) <= now; index += series_.owners) {
            count(series_.first + index);
            muster::MemberMetadata changes = std::exchange(labels_, {});
            changes["version"] = std::to_string(series_.first + index);
            node_.set_metadata(changes).value();
        }
        if (index >= series_.count) return;

        const auto wait = std::chrono::ceil<std::chrono::milliseconds>(series_.due(index) - now);
        timer_ = node_.call_after(wait, [this, index] { make_due(index); });
    }

    void count(std::uint64_t version) {
        if (tally_.add(version)) report(id_, "complete", series_.first);
    }

    void on_metadata(const muster::MetadataChanged& event) {
        const auto found = event.metadata.find("version");
        if (found == event.metadata.end()) return;
        const std::string& text = found->second;
        if (std::uint64_t version = 0;
            std::from_chars(text.data(), text.data() + text.size(), version).ec == std::errc{})
            count(version);
    }

    muster::Node& node_;
    unsigned id_;
    muster::MemberMetadata labels_; ///< set with the first update, and never changed
    muster::bench::Series series_;
    muster::bench::Tally tally_;
    muster::Registration timer_;
    muster::Registration metadata_ =
        node_.on_metadata([this](const muster::MetadataChanged& event) { on_metadata(event); });
};

/// Hosts shards without a state, and can send tells to all shards in turn.
class Shards {
public:
    Shards(muster::Node& node, unsigned id, std::size_t count)
        : node_(node), group_(start_group(node, id, count)) {}

    void send_every_millisecond(unsigned tells) {
        for (unsigned i = 0; i < tells; ++i) // one that finds no room is only less load
            (void)group_.tell(sent_++ % group_.count(), "key", muster::text("load"));
        timer_ = tells == 0 ? muster::Registration{}
                            : node_.call_after(std::chrono::milliseconds{1},
                                               [this, tells] { send_every_millisecond(tells); });
    }

private:
    static muster::ShardGroup start_group(muster::Node& node, unsigned id, std::size_t count) {
        muster::ShardHost host{
            .begin = [id](const muster::ShardStart& start) { report(id, "began", start.shard); },
            .end = [](std::size_t) { return std::string{}; },
            .receive = [](std::size_t, std::string_view, const muster::Delivery&) {}};
        muster::ShardGroupOptions options{
            .name = "keys", .count = count, .placement = muster::ShardPlacement::Balanced};
        return muster::ShardGroup::start(node, std::move(options), std::move(host)).value();
    }

    muster::Node& node_;
    muster::ShardGroup group_;
    std::size_t sent_ = 0;
    muster::Registration timer_;
};

/// Runs on the Runtime's thread.
class Application {
public:
    Application(muster::Node& node, unsigned id) : node_(node), id_(id), updates_(node, id) {}

    void obey(const std::string& line) {
        std::istringstream words{line};
        std::string command;
        std::string argument;
        std::size_t count = 0;
        unsigned tells = 0;
        words >> command;
        if (command == "updates") {
            const auto series = muster::bench::Series::read(words);
            if (!series) refuse(line);
            updates_.begin(*series);
        } else if (command == "tally") {
            updates_.report_tally();
        } else if (command == "host" && words >> count >> tells) {
            if (!shards_) shards_.emplace(node_, id_, count);
            shards_->send_every_millisecond(tells);
        } else if (command == "leave") {
            node_.leave();
        } else if (command == "down" && words >> argument) {
            node_.down(address_of(argument));
        } else {
            refuse(line);
        }
    }

private:
    muster::Address address_of(std::string_view host_port) const {
        const muster::Address& own = node_.address();
        return muster::Address::parse(fmt::format("{}://{}@{}", own.protocol, own.system, host_port)).value();
    }

    void on_event(const muster::ClusterEvent& event) const {
        if (const auto* up = std::get_if<muster::MemberUp>(&event))
            report(id_, "up", id_of(up->member.address()));
        if (const auto* removed = std::get_if<muster::MemberRemoved>(&event))
            report(id_, "removed", id_of(removed->member.address()));
        if (const auto* unreachable = std::get_if<muster::UnreachableMember>(&event))
            report(id_, "unreachable", id_of(unreachable->member.address()));
    }

    void on_suspicion(const muster::SuspicionEvent& event) const {
        if (const auto* suspected = std::get_if<muster::MemberSuspected>(&event))
            report(id_, "suspected", id_of(suspected->member.address()));
    }

    muster::Node& node_;
    unsigned id_;
    Updates updates_;
    std::optional<Shards> shards_;
    muster::SubscriptionHandle events_ =
        node_.events().subscribe(muster::EventCategory::Member | muster::EventCategory::Reachability,
                                 [this](const muster::ClusterEvent& event) { on_event(event); });
    muster::SubscriptionHandle suspicions_ =
        node_.events().subscribe(muster::EventCategory::Suspicion,
                                 [this](const muster::SuspicionEvent& event) { on_suspicion(event); });
};

} // namespace

int main(int argc, char** argv) {
    namespace config = muster::config;
    unsigned id = 0;
    config::Program program{.defaults = {{"cluster", "bench"}}};
    program.settings.add("id", config::integer(id), "Port of this node, which names it in events.");
    config::Config loaded = config::load_or_exit(argc, argv, program);

    report(id, "loaded");
    if (std::string start; !std::getline(std::cin, start)) return EXIT_FAILURE;

    return config::run_service(std::move(loaded), [id](config::Service& service) -> int {
        Application application{service.node(), id};
        std::thread{[&runtime = service.runtime(), &application] {
            for (std::string line; std::getline(std::cin, line);)
                runtime.post([&application, line] { application.obey(line); });
            std::_Exit(EXIT_FAILURE); // the driver is gone
        }}.detach();
        // A downed node must not rejoin, because the driver counts exits. No destructor may run either,
        // because the thread above still reads.
        std::_Exit(service.run());
    });
}
