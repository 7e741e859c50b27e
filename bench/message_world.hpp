// SPDX-License-Identifier: Apache-2.0
#pragma once
/// N cores with their resolvers in one thread and in virtual time. Messages are values that are handed over
/// after 200 to 700 us: no sockets, no decoding, no nodes around the cores. Each message is encoded as it
/// would be for a socket, to count its bytes.
#include "base/split_mix64.hpp"
#include "cluster/core/core.hpp"
#include "net/timer_heap.hpp"
#include "wire/envelope.hpp"
#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <muster/cluster/sbr/runtime.hpp>
#include <muster/wire/frame.hpp>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "process_memory.hpp"

namespace muster::bench {

/// The limits of a run, in real time and memory.
class Limits {
public:
    Limits(std::chrono::seconds time_max, double gib_max)
        : end_(std::chrono::steady_clock::now() + time_max), memory_max_(gib_max * 1024 * 1024 * 1024) {}
    /// The limit that is reached; empty: none.
    std::string_view reached() const {
        if (std::chrono::steady_clock::now() > end_) return "real time";
        if (resident_bytes() > memory_max_) return "memory";
        return {};
    }

private:
    std::chrono::steady_clock::time_point end_;
    double memory_max_;
};

/// When a change of some members was seen by the first node, and by all.
struct Sighting {
    enum What : std::size_t { Left, Unreachable, Removed };
    static constexpr std::size_t kinds = 3;
    std::optional<Instant> first;
    Instant last;
    std::size_t complete = 0; ///< nodes that have seen it of all of them
};

class MessageWorld {
public:
    /// `shares_gossips`: what is sent as a delta is handed over as the gossip that it leads to, so that all
    /// cores share that one, and ten thousand views of ten thousand members fit into memory. Else each
    /// receiver makes it for itself, if it holds what the delta begins from.
    MessageWorld(std::size_t nodes, SbrSettings sbr, const Limits& limits, bool shares_gossips)
        : random_(SplitMix64(nodes)), sbr_(std::move(sbr)), limits_(limits), shares_gossips_(shares_gossips) {
        for (std::size_t i = 0; i < nodes; ++i) {
            const std::size_t number = i + 1;
            const auto host = fmt::format("10.{}.{}.{}", number >> 16U, number >> 8U & 255U, number & 255U);
            addresses_.push_back(Address::remote("akka.tcp", "world", host, 2551));
            index_of_.emplace(addresses_.back(), i);
        }
        nodes_.resize(nodes);
        bytes_of_.resize(nodes);
    }

    /// All at once, through the first three.
    void start_all() {
        for (std::size_t i = 0; i < nodes_.size(); ++i) start(i);
    }
    /// Silences a node: from now on it neither sends nor receives.
    void silence(std::size_t index) { end(index); }
    /// Node `by` asks these members to leave, or downs them.
    void leave(std::size_t by, std::span<const std::size_t> who) {
        feed(by, [&](Node& node, Effects& out) {
            for (const std::size_t index : who) node.core.leave(addresses_[index], now(), out);
        });
    }
    void down(std::size_t by, std::size_t who) {
        feed(by, [&](Node& node, Effects& out) { node.core.down(addresses_[who], now(), out); });
    }

    /// From now on sightings() are of what happens to these members.
    void watch(std::span<const std::size_t> who) {
        watched_.assign(nodes_.size(), false);
        for (const std::size_t index : who) watched_[index] = true;
        watched_count_ = who.size();
        sightings_ = {};
        for (auto& node : nodes_)
            if (node) node->sighted = {};
    }
    const Sighting& sighting(Sighting::What what) const { return sightings_[what]; }
    /// Whether each node that runs, but those that are watched, has seen it of all of them.
    bool is_seen(Sighting::What what) const {
        for (std::size_t i = 0; i < nodes_.size(); ++i)
            if (nodes_[i] && !watched_[i] && nodes_[i]->sighted[what] < watched_count_) return false;
        return true;
    }

    /// The limit that stopped it; empty when the condition holds, which is checked each hundredth of a
    /// virtual second.
    template <class Condition>
    std::string_view run_until(Condition condition, Duration virtual_time_max) {
        constexpr std::uint64_t steps_between_checks = 8192;
        const Instant last = now_ + virtual_time_max;
        for (;;) {
            const Instant look = now_ + std::chrono::milliseconds{10};
            while (events_.next() <= look) {
                auto due = events_.take_any();
                now_ = due->when;
                due->action();
                if (++steps_ % steps_between_checks != 0) continue;
                if (const auto reached = limits_.reached(); !reached.empty()) return reached;
            }
            now_ = look;
            if (condition()) return {};
            if (now_ >= last) return "virtual time";
        }
    }
    /// Empty when the time has passed.
    std::string_view run_for(Duration duration) {
        const Instant until = now_ + duration;
        return run_until([&] { return now_ >= until; }, duration);
    }

    /// All running nodes hold one version, in which exactly they are members, all of them Up, and nobody is
    /// unreachable.
    bool agreed() const {
        const auto first = std::ranges::find_if(nodes_, [](const auto& node) { return node != nullptr; });
        if (first == nodes_.end()) return false;
        const Gossip& gossip = (*first)->core.state()->latest();
        const auto is_up = [](const Member& m) { return m.status() == MemberStatus::Up; };
        if (gossip.members().size() != running_ || !gossip.reachability().is_all_reachable() ||
            !is_one_version())
            return false;
        return std::ranges::all_of(gossip.members(), is_up) &&
               std::ranges::all_of(nodes_, [](const auto& node) { return !node || node->core.is_joined(); });
    }
    /// Whether all running nodes hold one version, whatever it says.
    bool is_one_version() const {
        std::optional<Hash128> first;
        return std::ranges::all_of(nodes_, [&](const auto& node) {
            if (!node) return true;
            const Hash128 id = node->core.state()->latest().version_id();
            if (!first) first = id;
            return id == *first;
        });
    }

    Instant time() const noexcept { return now_; }
    bool is_running(std::size_t index) const { return nodes_.at(index) != nullptr; }
    std::size_t size() const noexcept { return nodes_.size(); }
    std::size_t running() const noexcept { return running_; }
    /// Sums over all nodes, from the beginning.
    struct Totals {
        std::uint64_t rounds = 0;          ///< of gossip
        std::uint64_t messages = 0;        ///< sent
        std::uint64_t gossips = 0;         ///< messages that carry a whole gossip
        std::uint64_t deltas = 0;          ///< messages that carry what changed
        std::uint64_t versions = 0;        ///< installed
        std::uint64_t bytes = 0;           ///< of the messages, as frames
        std::uint64_t monitored_bytes = 0; ///< of these: heartbeats, and questions about silence
    };
    const Totals& totals() const noexcept { return totals_; }
    /// What these sent, from the beginning, but for heartbeats and questions about silence.
    std::uint64_t bytes_of(std::span<const std::size_t> who) const {
        std::uint64_t sum = 0;
        for (const std::size_t index : who) sum += bytes_of_[index];
        return sum;
    }

private:
    struct Node {
        Node(const UniqueAddress& self, const ClusterSettings& settings, const RandomSource& random,
             const SbrSettings& sbr)
            : core(self, settings, random), resolver(self, settings.multi_dc.self_data_center, sbr) {}
        ClusterCore core;
        SbrRuntime resolver;
        std::map<TimerKey, net::TimerId> timers;
        std::deque<Effect> effects;
        std::array<std::size_t, Sighting::kinds> sighted{}; ///< of the watched members
        Hash128 version;
        bool draining = false;
    };
    using CoreTick = void (ClusterCore::*)(const Now&, Effects&);

    Now now() const noexcept { return {now_, WallTime{(now_ - Instant{}) / std::chrono::milliseconds{1}}}; }

    UniqueAddress fresh_identity(std::size_t index) {
        return {addresses_[index], Uid{static_cast<std::int64_t>(random_())}};
    }

    void start(std::size_t index) {
        using std::chrono::seconds;
        nodes_[index] =
            std::make_unique<Node>(fresh_identity(index), ClusterSettings{}, SplitMix64(random_()), sbr_);
        ++running_;
        for (const CoreTick core_tick :
             {&ClusterCore::tick_gossip, &ClusterCore::tick_leader_actions, &ClusterCore::tick_reaper})
            tick_later(index, core_tick,
                       seconds{1} + Duration(static_cast<Duration::rep>(random_() % 1'000'000'000)));
        tick_later(index, &ClusterCore::tick_join, join_tick);
        decide_later(index);
        const std::vector<Address> seeds(
            addresses_.begin(), addresses_.begin() + std::min<std::ptrdiff_t>(3, std::ssize(addresses_)));
        feed(index, [&](Node& node, Effects& out) { node.core.join_seed_nodes(seeds, now(), out); });
    }

    void end(std::size_t index) {
        if (!nodes_[index]) return;
        for (const auto& [key, timer] : nodes_[index]->timers) events_.cancel(timer);
        ended_.push_back(std::exchange(nodes_[index], nullptr)); // it may be the running one
        --running_;
    }

    void tick_later(std::size_t index, CoreTick core_tick, Duration delay) {
        events_.put(now_ + delay, [this, index, core_tick] {
            if (!nodes_[index]) return;
            const bool joins = core_tick == &ClusterCore::tick_join;
            totals_.rounds += core_tick == &ClusterCore::tick_gossip ? 1 : 0;
            feed(index, [&](Node& node, Effects& out) { (node.core.*core_tick)(now(), out); });
            if (!nodes_[index] || (joins && nodes_[index]->core.is_joined())) return;
            tick_later(index, core_tick, joins ? join_tick : Duration(std::chrono::seconds{1}));
        });
    }
    void decide_later(std::size_t index) {
        events_.put(now_ + SbrSettings::tick_interval, [this, index] {
            if (!nodes_[index]) return;
            feed(index, [&](Node& node, Effects& out) { node.resolver.tick(now(), out); });
            if (nodes_[index]) decide_later(index);
        });
    }

    /// One input, and its effects in order (as in the daemon).
    template <class Input>
    void feed(std::size_t index, Input input) {
        Node& node = *nodes_[index];
        Effects fresh;
        input(node, fresh);
        std::ranges::move(fresh, std::back_inserter(node.effects));
        if (std::exchange(node.draining, true)) return;
        while (nodes_[index] && !node.effects.empty()) {
            Effect effect = std::move(node.effects.front());
            node.effects.pop_front();
            carry_out(index, node, effect);
        }
        node.draining = false;
        if (nodes_[index] && node.core.is_stopped()) end(index);
        ended_.clear();
    }

    void carry_out(std::size_t index, Node& node, Effect& effect) {
        if (auto* send = std::get_if<effect::Send>(&effect)) {
            post(index, *send);
        } else if (const auto* published = std::get_if<effect::Publish>(&effect)) {
            note(node, *published);
            feed(index, [&](Node& n, Effects& out) { n.resolver.on_events(published->events, now(), out); });
        } else if (const auto* set = std::get_if<effect::SetTimer>(&effect)) {
            set_timer(index, node, *set);
        } else if (const auto* cancel = std::get_if<effect::CancelTimer>(&effect)) {
            if (const auto at = node.timers.find(cancel->key); at != node.timers.end()) {
                events_.cancel(at->second);
                node.timers.erase(at);
            }
        } else if (const auto* decided = std::get_if<effect::Down>(&effect)) {
            feed(index, [&](Node& n, Effects& out) { n.core.down(decided->nodes, now(), out); });
        } else if (std::holds_alternative<effect::NewIncarnation>(effect)) {
            const UniqueAddress fresh = fresh_identity(index);
            node.resolver = SbrRuntime(fresh, node.core.settings().multi_dc.self_data_center, sbr_);
            feed(index, [&](Node& n, Effects& out) { n.core.on_new_incarnation(fresh, now(), out); });
        } else if (std::holds_alternative<effect::RunExitingTasks>(effect)) {
            events_.put(now_, [this, index] {
                if (!nodes_[index]) return;
                feed(index, [&](Node& n, Effects& out) { n.core.exiting_completed(now(), out); });
            });
        }
    }

    void note(Node& node, const effect::Publish& published) {
        const Hash128 version = published.state->latest().version_id();
        totals_.versions += std::exchange(node.version, version) != version ? 1 : 0;
        if (watched_count_ == 0) return;
        for (const ClusterEvent& event : published.events) {
            std::size_t what = Sighting::kinds;
            if (std::holds_alternative<MemberLeft>(event)) what = Sighting::Left;
            if (std::holds_alternative<UnreachableMember>(event)) what = Sighting::Unreachable;
            if (std::holds_alternative<MemberRemoved>(event)) what = Sighting::Removed;
            if (what == Sighting::kinds || !watched_[index_of_.at(member_of(event)->address())]) continue;
            Sighting& sighting = sightings_[what];
            if (!sighting.first) sighting.first = now_;
            if (++node.sighted[what] == watched_count_) ++sighting.complete;
            sighting.last = now_;
        }
    }

    void set_timer(std::size_t index, Node& node, const effect::SetTimer& set) {
        if (const auto old = node.timers.find(set.key); old != node.timers.end()) events_.cancel(old->second);
        node.timers[set.key] = events_.put(now_ + set.delay, [this, index, key = set.key] {
            if (!nodes_[index]) return;
            nodes_[index]->timers.erase(key);
            feed(index, [&](Node& n, Effects& out) {
                if (key.timer == CoreTimer::LeaseDelay)
                    n.resolver.on_timer(key, now(), out);
                else
                    n.core.on_timer(key, now(), out);
            });
        });
    }

    /// 200 to 700 us, always the same between two nodes, so their messages stay in order.
    void post(std::size_t from, effect::Send& send) {
        const auto found = index_of_.find(send.to.address);
        if (found == index_of_.end()) return;
        count(from, send.message);
        const std::size_t to = found->second;
        if (std::holds_alternative<Beat>(send.message)) connect(from, to);
        const Duration delay =
            std::chrono::microseconds{200} +
            Duration(static_cast<Duration::rep>(SplitMix64::mix(from << 32U | to) % 500'000));
        if (const auto* const gossip = std::get_if<GossipEnvelope>(&send.message);
            gossip != nullptr && gossip->delta && !shares_gossips_)
            send.message =
                DeltaEnvelope{gossip->from, gossip->to, gossip->gossip->overview().seen, gossip->delta};
        if (auto* const status = std::get_if<GossipStatus>(&send.message); status != nullptr)
            if (std::exchange(status->is_brief, false)) status->version = {}; // as the encoder leaves it out
        events_.put(now_ + delay, [this, to, uid = send.to.uid, message = std::move(send.message)] {
            if (!nodes_[to] || (uid && *uid != nodes_[to]->core.self().uid())) return;
            feed(to, [&](Node& node, Effects& out) { node.core.on_message(message, now_, now(), out); });
        });
    }

    /// Neighbours have a connection, which gossip prefers (protocol.md §7, Links). It never breaks.
    void connect(std::size_t from, std::size_t to) {
        if (!links_.insert(static_cast<std::uint64_t>(std::min(from, to)) << 32U | std::max(from, to)).second)
            return;
        for (const auto& [one, other] : {std::pair{from, to}, std::pair{to, from}})
            events_.put(now_, [this, one = one, other = other] {
                if (!nodes_[one] || !nodes_[other]) return;
                const UniqueAddress peer = nodes_[other]->core.self();
                feed(one, [&](Node& node, Effects& out) {
                    node.core.on_link(peer, LinkEvent::Established, now(), out);
                });
            });
    }

    void count(std::size_t from, const ClusterMessage& message) {
        const std::uint64_t bytes = wire::encode_message(message, encoder_).value().bytes();
        const auto* const gossip = std::get_if<GossipEnvelope>(&message);
        const bool has_delta = gossip != nullptr && gossip->delta != nullptr;
        const bool is_whole = std::holds_alternative<Welcome>(message) || (gossip != nullptr && !has_delta);
        const bool monitors = std::holds_alternative<Beat>(message) ||
                              std::holds_alternative<SilenceCheck>(message) ||
                              std::holds_alternative<SilenceVote>(message);
        ++totals_.messages;
        totals_.gossips += is_whole ? 1 : 0;
        totals_.deltas += has_delta ? 1 : 0;
        totals_.bytes += bytes;
        totals_.monitored_bytes += monitors ? bytes : 0;
        bytes_of_[from] += monitors ? 0 : bytes;
    }

    static constexpr Duration join_tick = std::chrono::milliseconds{100};

    RandomSource random_;
    const SbrSettings sbr_;
    const Limits& limits_;
    const bool shares_gossips_;
    std::vector<Address> addresses_;
    std::unordered_map<Address, std::size_t> index_of_; // only looked up
    std::vector<std::unique_ptr<Node>> nodes_;          // null: not running
    std::vector<std::unique_ptr<Node>> ended_;
    std::unordered_set<std::uint64_t> links_; // only looked up
    std::size_t running_ = 0;
    net::TimerHeap events_;
    Instant now_{};
    std::uint64_t steps_ = 0;
    std::vector<bool> watched_;
    std::size_t watched_count_ = 0;
    std::array<Sighting, Sighting::kinds> sightings_;
    Totals totals_;
    std::vector<std::uint64_t> bytes_of_; ///< by sender; heartbeats left out
    wire::EnvelopeEncoder encoder_{
        64}; ///< everybody's: a node encodes a version at most once, here all do it once
};

} // namespace muster::bench
