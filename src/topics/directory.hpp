// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which members subscribe to which topics. No I/O and no clock.
///
/// An *instance* is one life of a node's Topics, and a *peer* is another member. An *update* carries
/// *changes*: subscriptions that have begun or ended. A peer is *absent* while it runs no Topics: nothing is
/// stored for it, and nothing waits to be sent to it. Not thread-safe: Topics calls it under its mutex, from
/// any thread.
#include "base/back_off.hpp"
#include "update.hpp"
#include <chrono>
#include <map>
#include <memory>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <set>
#include <span>

namespace muster::topics {

/// Each node sends its own subscriptions to every member: first a greeting, whose acknowledgement names the
/// peer's instance, then changes addressed to that instance. One update per peer is in flight, and it is
/// repeated until it is acknowledged. An idle directory sends nothing.
///
/// A member is *awaited* from await_member() until all its subscriptions are known here. They are when it
/// sends an update that is not full, or says so in an acknowledgement. An awaited member is greeted again
/// every probe_interval.
///
/// After each input, send what take_sends() returns, and call it again at next_retry().
class Directory {
public:
    using Nodes = std::vector<UniqueAddress>;
    using Names = std::set<std::string, std::less<>>;
    /// What an acknowledgement says about its sender's own subscriptions.
    enum class Progress : std::uint8_t { Sending, Complete };
    struct Send {
        UniqueAddress to;
        std::uint64_t id = 0; ///< for on_acknowledged, on_absent or on_failed
        Update update;
    };

    /// At most `topics_max` subscriptions of one peer are stored.
    Directory(UniqueAddress self, Instance instance, std::size_t topics_max);

    Instance instance() const noexcept { return instance_; }
    /// Null if nobody subscribes. The list is immutable.
    std::shared_ptr<const Nodes> subscribers(std::string_view topic) const;
    bool subscribes_to(const std::string& topic) const { return own_.contains(topic); }
    /// Whether `node` has acknowledged this node's subscription of `topic`, or was found without a directory
    /// after the recheck_absent() that returned `since`.
    bool is_known_to(const UniqueAddress& node, const std::string& topic, std::uint64_t since) const;
    /// Since when `node` has left an update unanswered.
    std::optional<Instant> silent_since(const UniqueAddress& node) const;
    /// For the acknowledgement of an update from `node`.
    Progress progress_towards(const UniqueAddress& node) const;
    /// The subscriptions of `node` that are known so far.
    const Names& topics_of(const UniqueAddress& node) const;
    bool is_awaited(const UniqueAddress& node) const { return awaited_.contains(node); }
    /// The peers that are known to run a directory, each with the goodbye for it.
    std::vector<Send> goodbyes() const;

    /// This node's own subscription.
    void set_subscribed(const std::string& topic, bool is_subscribed);
    /// Greets the peers without a directory again: one may have started, with its greeting still under way.
    std::uint64_t recheck_absent() noexcept { return recheck_id_ = ++last_id_; }
    /// A node may take a new uid before it becomes a member.
    void set_self(const UniqueAddress& self);
    void add_member(const UniqueAddress& node);
    void remove_member(const UniqueAddress& node);
    /// It may come before add_member().
    void await_member(const UniqueAddress& node);
    void stop_awaiting() noexcept { awaited_.clear(); }

    /// False if `from` is not a member, or exceeds topics_max: the update must not be acknowledged.
    bool on_update(const UniqueAddress& from, const Update& update);
    void on_goodbye(const UniqueAddress& from, Instance instance);
    void on_acknowledged(const UniqueAddress& by, std::uint64_t id, Instance instance, Progress progress);
    /// The peer runs no directory. It greets this node when it starts one.
    void on_absent(const UniqueAddress& node, std::uint64_t id);
    void on_failed(const UniqueAddress& node, std::uint64_t id, Instant now);
    /// Tells to `address` were dropped, so the update in flight counts as failed.
    void on_session_ended(const Address& address, Instant now);

    std::vector<Send> take_sends(Instant now);
    std::optional<Instant> next_retry() const;

private:
    static constexpr BackOff retry_back_off{std::chrono::milliseconds{50}, std::chrono::seconds{5}};
    static constexpr std::chrono::milliseconds probe_interval{100};

    struct Awaited {
        std::optional<Instant> probe_at; ///< nothing: at once
    };

    struct Peer {
        Instance instance{};
        bool is_absent = false;
        std::uint64_t answered = 0; ///< the id of the last Send that got an answer
        Names topics;               ///< the peer's subscriptions
        /// Topics whose state here differs from what was sent. A change and its reversal cancel out, so this
        /// holds at most twice topics_max.
        std::set<std::string> unsent_subscribed, unsent_unsubscribed;
        std::vector<Change> unacknowledged;
        std::uint64_t in_flight = 0; ///< the id of a Send, or 0
        std::optional<Instant> silent_since;
        std::optional<Instant> retry_at;
        unsigned failures = 0;
    };

    void ensure_invariants(const Peer& peer) const;
    /// Starts over if `instance` is newer than the known one.
    void meet(const UniqueAddress& node, Peer& peer, Instance instance);
    /// Forgets everything but the instance.
    void reset(const UniqueAddress& node, Peer& peer);
    void set_subscriber(const std::string& topic, const UniqueAddress& node, bool is_subscribed);
    Peer* take_in_flight(const UniqueAddress& node, std::uint64_t id);
    static void fill_update(Peer& peer);

    UniqueAddress self_;
    Instance instance_;
    std::size_t topics_max_;
    std::uint64_t last_id_ = 0;
    std::uint64_t recheck_id_ = 0; ///< an absence counts only if a later Send has found it
    std::set<std::string> own_;
    std::map<UniqueAddress, Peer> peers_;
    std::map<UniqueAddress, Awaited> awaited_;
    std::map<std::string, std::shared_ptr<const Nodes>, std::less<>> subscribers_;
};

} // namespace muster::topics
