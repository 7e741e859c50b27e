// SPDX-License-Identifier: Apache-2.0
#include "bystander_workload.hpp"

#include "slow_recipient_workload.hpp"
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* bystander_path = "/user/bystander";
constexpr Duration bystander_interval = 250ms;
/// A bystander still waits for the bytes in flight and for retransmissions.
constexpr Duration bystander_delay_max = 3s;
/// After this time a tell counts as lost with its session.
constexpr Duration bystander_lost_after = 30s;

/// Each pair of processes has at most one tell on its way.
class BystanderWorkload final : public Workload {
public:
    BystanderWorkload(World& world, const Scenario& scenario) : world_(world), s_(scenario) {
        if (s_.topics) add_pair(1, 0);
        const std::size_t slow_nodes = s_.slow_recipients ? std::min(s_.nodes, slow_recipient_nodes) : 0;
        for (std::size_t from = 0; from < slow_nodes; ++from)
            for (std::size_t to = 0; to < slow_nodes; ++to) add_pair(from, to);
        for (const Fault& fault : s_.faults) {
            if (fault.kind != Fault::Kind::Saturate) continue;
            for (const std::size_t from : fault.nodes)
                for (const std::size_t to : fault.others.empty() ? fault.nodes : fault.others)
                    if (from != to) add_pair(from, to);
        }
        if (!pairs_.empty()) world_.after(bystander_interval, [this] { tick(); });
    }

    std::shared_ptr<void> start(std::size_t node) override {
        for (auto& [ends, pair] : pairs_)
            if (ends.first == node || ends.second == node) pair = {};
        const auto arrive = [this, node](const Delivery& tell) {
            const auto found = pairs_.find({world_.find(tell.from()->address()).value_or(SIZE_MAX), node});
            if (found != pairs_.end() && tell.text() == found->second.awaited)
                found->second = {.has_session = true};
        };
        return std::make_shared<Registration>(world_[node].daemon().receive(bystander_path, arrive).value());
    }
    void meet(const Fault& fault) override { may_be_late_ = may_be_late_ || delays_all_tells(fault); }
    void finish() override {}

private:
    struct Pair {
        bool has_session = false; ///< a tell has arrived, so the nodes have a session
        std::string awaited{};
        Instant sent_at{};
    };

    void add_pair(std::size_t from, std::size_t to) { pairs_.try_emplace({from, to}); }

    bool delays_all_tells(const Fault& fault) const {
        switch (fault.kind) {
        case Fault::Kind::Start:
        case Fault::Kind::WorkerStall:
        case Fault::Kind::Saturate: return false;
        case Fault::Kind::Busy: return s_.workers == 0;
        case Fault::Kind::Narrow: return !s_.has_only_load();
        default: return true;
        }
    }

    bool takes_part(std::size_t index) const {
        const World::Node& node = world_[index];
        return node.running() && !node.is_frozen() && node.snapshot().joined;
    }

    void tick() {
        if (world_.elapsed() >= s_.fault_time) return;
        for (auto& [ends, pair] : pairs_)
            if (takes_part(ends.first) && takes_part(ends.second)) tend(ends.first, ends.second, pair);
        world_.after(bystander_interval, [this] { tick(); });
    }

    void tend(std::size_t from, std::size_t to, Pair& pair) {
        const auto report = [&](std::string_view what) {
            if (pair.has_session)
                world_.checker().report(
                    "bystander", fmt::format("a small tell from node {} to an idle handler on node {} {}",
                                             from, to, what));
        };
        if (!pair.awaited.empty()) {
            if (!may_be_late_ && world_.now() - pair.sent_at > bystander_delay_max)
                report("waits behind a backlog");
            if (world_.now() - pair.sent_at > bystander_lost_after) pair = {};
            return;
        }
        const std::string payload = std::to_string(++tells_);
        const TellResult told =
            world_[from].daemon().tell(world_[to].node->actor(bystander_path), text(payload));
        if (told == TellResult::Full) report("was refused");
        if (told == TellResult::Queued) pair = {pair.has_session, payload, world_.now()};
    }

    World& world_;
    const Scenario& s_;
    std::map<std::pair<std::size_t, std::size_t>, Pair> pairs_; ///< by sender and receiver
    std::uint64_t tells_ = 0;
    bool may_be_late_ = s_.distance == Scenario::Distance::HeavyTail || s_.large_tells;
};

} // namespace

std::unique_ptr<Workload> make_bystander_workload(World& world, const Scenario& scenario) {
    return std::make_unique<BystanderWorkload>(world, scenario);
}

} // namespace muster::sim
