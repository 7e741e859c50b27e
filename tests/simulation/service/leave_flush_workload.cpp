// SPDX-License-Identifier: Apache-2.0
#include "leave_flush_workload.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <map>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

class LeaveFlushWorkload final : public Workload {
public:
    explicit LeaveFlushWorkload(World& world) : world_(world) {}

    std::shared_ptr<void> start(std::size_t node) override {
        const auto count = [this](const Delivery& tell) { ++delivered_[*tell.from()]; };
        return std::make_shared<Registration>(world_[node].daemon().receive(path, count).value());
    }

    void leaves(std::size_t node) override {
        if (!is_up(node) || world_[node].is_frozen()) return;
        for (std::size_t step = 1; step < world_.size(); ++step)
            if (const std::size_t to = (node + step) % world_.size(); is_up(to)) return queue_tells(node, to);
    }

    void finish() override {}

private:
    static constexpr const char* path = "/user/flushed";
    static constexpr std::size_t tell_count = 64;
    static constexpr std::size_t tell_bytes = 4096;

    bool is_up(std::size_t node) const {
        if (!world_[node].running()) return false;
        const DaemonSnapshot snapshot = world_[node].snapshot();
        return snapshot.self_status() == MemberStatus::Up && !snapshot.shutdown_reason;
    }

    /// Returns whether `to` has since been replaced, or `from` has had a reason to take it for dead.
    std::function<bool()> watch_for_death(std::size_t from, std::size_t to) {
        // No event names an unreachable member of another data center, so this reads the state.
        const auto is_unreachable = [this, from, address = world_[to].address] {
            if (!world_[from].running()) return false;
            const DaemonSnapshot view = world_[from].snapshot();
            return std::ranges::any_of(view.members(), [&](const Member& member) {
                return member.address() == address &&
                       !view.state->latest().reachability().is_reachable(member.unique_address());
            });
        };
        const auto is_suspected = std::make_shared<bool>(is_unreachable());
        const auto note = [is_suspected, is_unreachable,
                           address = world_[to].address](const ClusterEvent& event) {
            const auto* const unreachable = std::get_if<UnreachableMember>(&event);
            const auto* const downed = std::get_if<MemberDowned>(&event);
            if (is_unreachable() || (unreachable != nullptr && unreachable->member.address() == address) ||
                (downed != nullptr && downed->member.address() == address))
                *is_suspected = true;
        };
        world_[from]
            .daemon()
            .events()
            .subscribe(EventCategory::Domain | EventCategory::ReachabilityTable, note,
                       ClusterEventBus::InitialState::Events)
            .detach();
        return [this, is_suspected, to, lives = world_[to].lives] {
            return *is_suspected || world_[to].lives != lives;
        };
    }

    void queue_tells(std::size_t from, std::size_t to) {
        auto& leaver = world_[from].daemon();
        const std::string payload(tell_bytes, 'x');
        std::size_t queued = 0;
        while (queued < tell_count &&
               leaver.tell(world_[to].node->actor(path), text(payload)) == TellResult::Queued)
            ++queued;

        leaver.async_leave([this, from, to, queued, self = leaver.unique_address(),
                            may_be_dead = watch_for_death(from, to)](const result<void>& left) {
            if (left && delivered_[self] < queued && !may_be_dead())
                world_.checker().report(
                    "leave-loses-tells",
                    fmt::format("node {} has left without an error, but node {} got {} of its {} tells", from,
                                to, delivered_[self], queued));
        });
    }

    World& world_;
    std::map<UniqueAddress, std::size_t> delivered_; ///< by leaver
};

} // namespace

std::unique_ptr<Workload> make_leave_flush_workload(World& world) {
    return std::make_unique<LeaveFlushWorkload>(world);
}

} // namespace muster::sim
