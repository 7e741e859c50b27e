// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Who wants to be told of the end of which member (ClusterDaemonHandle::watch_node).
#include "base/sweep_threshold.hpp"
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/membership.hpp>
#include <muster/node/daemon.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace muster {

/// One watch. Its owner may end it on any thread; everything else is the Runtime's thread's.
class Watch final : public Registration::Entry {
public:
    Watch(UniqueAddress n, std::function<void(NodeFate)> c, std::optional<Duration> p)
        : node(std::move(n)), callback(std::move(c)), patience(p) {}
    void end() noexcept override { over_ = true; }
    bool is_over() const noexcept { return over_; }

    const UniqueAddress node;
    const std::function<void(NodeFate)> callback;
    const std::optional<Duration> patience; ///< how long it may be unreachable; nothing: for ever

private:
    std::atomic<bool> over_{false};
};

/// A value: time and events come in, whom to tell what comes out. The watches of one node are told in
/// the order of add(). Neither add() nor the timer visits the other watches.
class Watches {
public:
    struct Told {
        std::shared_ptr<Watch> watch;
        NodeFate fate{};
    };
    /// `state`: as published last. A node that is no member is told of at once.
    void add(std::shared_ptr<Watch> watch, const MembershipState& state, Instant now, std::vector<Told>& out);
    /// `events` led to `state`.
    void on_published(const MembershipState& state, std::span<const ClusterEvent> events, Instant now,
                      std::vector<Told>& out);
    /// These members count as unreachable too. They are sorted.
    void set_silent(std::vector<UniqueAddress> members, const MembershipState& state, Instant now);
    void on_time(Instant now, std::vector<Told>& out);
    /// This node has stopped: who watches it is told, all others are forgotten.
    void close(const UniqueAddress& self, std::vector<Told>& out);
    /// When to call on_time(). That may be for a watch that has ended.
    std::optional<Instant> next() const;
    std::size_t size() const noexcept { return count_; }

private:
    struct Subject {
        std::optional<Instant> unreachable_since;
        std::map<std::uint64_t, std::shared_ptr<Watch>> watches; ///< by id
    };
    bool is_unreachable(const MembershipState& state, const UniqueAddress& node) const;
    void look_who_is_unreachable(const MembershipState& state, Instant now);
    void remove(std::map<UniqueAddress, Subject>::iterator subject, std::vector<Told>& out);
    void forget_ended();
    void set_unreachable_since(Subject& subject, std::optional<Instant> since);
    /// These two do nothing for a watch that has no deadline.
    void add_deadline(const Subject& subject, std::uint64_t id, const Watch& watch);
    void erase_deadline(const Subject& subject, std::uint64_t id, const Watch& watch);

    std::map<UniqueAddress, Subject> subjects_;
    std::vector<UniqueAddress> silent_;
    /// The time and id of each watch that has a patience and an unreachable subject, with that subject.
    std::map<std::pair<Instant, std::uint64_t>, UniqueAddress> deadlines_;
    std::uint64_t last_id_ = 0;
    std::size_t count_ = 0; ///< of watches, ended ones among them
    SweepThreshold sweep_;
};

} // namespace muster
