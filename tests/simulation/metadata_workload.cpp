// SPDX-License-Identifier: Apache-2.0
#include "metadata_workload.hpp"

#include <charconv>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t metadata_workload_salt = 0x75706461746573ULL;
/// From the agreement on the membership.
constexpr Duration metadata_complete_within = 30s;

/// Besides its number, an update sets, keeps or removes three keys. An empty value removes its key.
MemberMetadata keys_of_update(std::size_t process, std::uint64_t update) {
    MemberMetadata keys{{"process", std::to_string(process)}, {"update", std::to_string(update)}};
    for (const std::uint64_t period : {2U, 7U, 50U})
        keys[fmt::format("every-{}", period)] = std::string(update / period % 4 * period, 'x');
    return keys;
}

MemberMetadata state_after_update(std::size_t process, std::uint64_t update) {
    MemberMetadata state = keys_of_update(process, update);
    std::erase_if(state, [](const auto& pair) { return pair.second.empty(); });
    return state;
}

/// 0 if it is absent.
std::uint64_t number_under(const MemberMetadata& metadata, std::string_view key) {
    std::uint64_t number = 0;
    if (const auto found = metadata.find(key); found != metadata.end())
        std::from_chars(found->second.data(), std::to_address(found->second.end()), number);
    return number;
}

} // namespace

MetadataWorkload::MetadataWorkload(World& world, const Scenario& scenario)
    : world_(world), updates_(scenario.metadata_updates.value()), updates_end_(scenario.fault_time),
      random_(scenario.seed ^ metadata_workload_salt) {}

std::shared_ptr<void> MetadataWorkload::start(std::size_t node) {
    const std::size_t process = latest_process_[node] = processes_.size();
    processes_.push_back({.node = node});
    ClusterDaemonHandle& daemon = world_[node].daemon();

    // Some processes have metadata before they join, and some get their first much later.
    const Duration first = random_.chance(1, 2) ? 0ms : 1ms * random_.between(0, 20'000);
    world_.after(first, [this, process] { update(process); });
    return std::make_shared<Registration>(
        daemon.on_metadata([this, process](const MetadataChanged& change) { check(process, change); }));
}

void MetadataWorkload::update(std::size_t process) {
    Process& self = processes_[process];
    World::Node& node = world_[self.node];
    if (!node.running() || latest_process_.at(self.node) != process) return;
    if (world_.elapsed() >= updates_end_) return;

    const std::int64_t burst = random_.between(1, updates_.burst_max);
    for (std::int64_t i = 0; i < burst && !node.runtime->paused(); ++i)
        if (node.daemon().set_metadata(keys_of_update(process, self.updates + 1))) ++self.updates;
    const Duration mean = Duration{1s} * burst / updates_.per_second;
    world_.after(Duration{random_.between(0, 2 * mean.count())}, [this, process] { update(process); });
}

void MetadataWorkload::check(std::size_t process, const MetadataChanged& change) {
    Process& self = processes_[process];
    const std::uint64_t owner = number_under(change.metadata, "process");
    const std::uint64_t update = number_under(change.metadata, "update");
    // The node would catch an exception of its callback.
    const auto fail = [&](const char* invariant, std::string_view why) {
        const std::string detail = fmt::format("node {} reported update {} of {}, {}", self.node, update,
                                               change.member.to_string(), why);
        world_.after({}, [this, invariant, detail] { throw Violation(invariant, detail, world_.now()); });
    };

    const auto state = world_[self.node].daemon().events().state();
    const bool is_member = state && state->latest().has_member(change.member);
    Heard& heard = self.heard[change.member];
    if (change.metadata.empty()) {
        if (is_member) fail("metadata-wrong", "which is empty although it is a member");
        heard.is_removed = true;
        return;
    }

    const bool was_written = owner < processes_.size() && update <= processes_[owner].updates &&
                             world_[processes_[owner].node].address == change.member.address() &&
                             change.metadata == state_after_update(owner, update);
    if (!was_written) return fail("metadata-wrong", "with a state that it never had");
    if (heard.is_removed) return fail("metadata-went-back", "after its removal");
    if (!is_member) return fail("metadata-wrong", "which is no member");
    if (update <= heard.update) return fail("metadata-went-back", fmt::format("after {}", heard.update));
    heard.update = update;
}

std::string MetadataWorkload::missing() const {
    for (const std::size_t node : world_.running()) {
        const DaemonSnapshot snapshot = world_[node].snapshot();
        const Gossip& gossip = snapshot.state->latest();
        const Process& self = processes_[latest_process_.at(node)];
        for (const auto& [owner, heard] : self.heard)
            if (!heard.is_removed && !gossip.has_member(owner))
                return fmt::format("node {} keeps the metadata of {}", node, owner.to_string());

        for (const std::size_t other : world_.running()) {
            const UniqueAddress owner = world_[other].daemon().unique_address();
            const std::uint64_t latest = processes_[latest_process_.at(other)].updates;
            const auto heard = self.heard.find(owner);
            const std::uint64_t reported = heard == self.heard.end() ? 0 : heard->second.update;
            const std::uint64_t held = number_under(world_[node].daemon().metadata_of(owner), "update");
            if (reported != latest || held != latest)
                return fmt::format(
                    "node {} holds update {} and has reported {} of node {}, which has made {}", node, held,
                    reported, other, latest);
        }
    }
    return {};
}

void MetadataWorkload::finish() {
    const Instant deadline = world_.now() + metadata_complete_within;
    for (std::string what = missing(); !what.empty(); what = missing()) {
        if (world_.now() >= deadline) throw Violation("metadata-missing", what, world_.now());
        world_.run_for(500ms);
    }
}

result<void> validate_metadata_updates(const Scenario& s) {
    if (!s.metadata_updates) return {};
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    const Scenario::MetadataUpdates& updates = *s.metadata_updates;
    if (s.fleet || s.corrupts())
        return wrong("metadata_updates", "use no fleet and no fault that corrupts bytes");
    if (updates.per_second < 1 || updates.per_second > 1000)
        return wrong("metadata_updates.per_second", "use 1 to 1000");
    if (updates.burst_max < 1 || updates.burst_max > 100)
        return wrong("metadata_updates.burst_max", "use 1 to 100");
    return {};
}

} // namespace muster::sim
