// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The invariants of a World, at all times and at its quiet end (protocol.md §19).
#include <memory>
#include <muster/sim/world.hpp>
#include <stdexcept>
#include <string>
#include <vector>

namespace muster::sim {

/// Thrown where an invariant is broken. The names and their meanings (in brackets the item of protocol.md
/// §19):
/// - status-went-back: a node's view of a member lost priority, or its up_number grew [12]
/// - vanished: a member left a view without a tombstone [5]
/// - removed-reappears: a tombstoned incarnation is a member again [5]
/// - removed-acts: a node that had downed and removed an incarnation received a tell from it (§16)
/// - version-content: two contents of one version_id [2]
/// - clock-content: two versions with one vector clock: a descendant of one would replace the other (§2)
/// - seen-unheld: a node counts as having seen a version that it never held as seen [11]
/// - clock-too-large: more clock entries than members [10]
/// - number-twice: two members of one data center with one up_number, although no leader was lost meanwhile
///   [4]
/// - terminated-undone: an observer's Terminated row says something else again (§4.2)
/// - death-unnoticed: a member whose process is gone still counts as reachable, beyond the detectors'
///   time: detection_max() and 3 s if heartbeats are regular, else 20 s and 5 s for every nine nodes (§12.8)
/// - decided-too-early: a resolver acted although its input had changed within stable-after (§15.1), or as
///   soon as its process had stood still (§15.5)
/// - stranger-admitted: a member never ran at the address it advertises (§5.6)
/// - blamed-for-own-fault: a node called others dead because its own proxy restarted, or a stalled proxy
/// counted as proof of death (§12.7)
/// - joined-without-asking: a node became a member through a node it had not asked (§5.6)
/// - downed-lives: a node that knows itself Down did not begin to stop within its leader ticks [8]
/// - exiting-cut-short: an Exiting node was removed before its exiting tasks ended, though reachable [14]
/// - healthy-downed: a protected node was downed, removed, or stopped
/// - majority-stops: a member stopped, although a healthy majority has outlived every fault
/// - dead-not-removed: a quorum has survived its faults, and a dead member is still not removed 40 s later
/// - both-sides-live: after a clean partition the resolvers acted, and both sides run [7]
/// - link-undecided: both ends of one broken link that tells need still run, or both have stopped (§12.11)
/// - two-survivors: two running nodes have removed each other, and neither is Down [7]
/// - loser-outlives-margin: a removed node still runs after the survivors' removal margin
/// - second-cluster: a node bootstrapped although a cluster was running
/// - no-bootstrap: with bootstrap_expect_all, all listed pods run and are connected, and form no cluster
/// - clusters-not-merged: two clusters still run after 15 s without a fault
/// - non-voting-acts: a non-voting member led, accused a member or began a shard (§24)
/// - tell-order, tell-twice: tells of one incarnation to one recipient out of order, or again
/// - tell-lost: a Queued tell is missing, and its sender neither crashed nor reported it as dropped
/// - session-ended: a session ended, or dropped tells, between two incarnations that stayed members and
///   were not cut off for about session_timeout
/// - unreachable-under-load: a node was marked unreachable although there was only load
/// - tell-wrong-node: a tell reached another address than it was for
/// - tell-wrong-recipient: a tell reached another path than it was for
/// - tell-wrong-incarnation: a tell accepted for one incarnation reached another [6]
/// - tell-changed: a tell's bytes are not what was sent
/// - worker-tell: a handler on a worker misses a tell that has arrived, or gets it out of order or elsewhere
/// - shard-two-owners: a shard begins beside a healthy owner, or runs after its end or another node's begin
/// - shard-token: a fencing token is not above the shard's previous one, or not above the node's floor
/// - shard-state: an entity's state is stale or damaged, or was lost without a failure or without notice
/// - shard-suspended: a lease expired although only one other node died, or one node stalled for 2 s
/// - shard-leave-failed: a leave reported an error although no fault occurred and another host stayed
/// - shard-unavailable: at rest, an entity does not answer
/// - shard-stalled: beside one failed node, an ask or a hand-over between healthy nodes took over 5 s
/// - entity-order: a message reached its entity twice, or after a later one from the same sender
/// - entity-lost: a tell is missing or an ask failed, although nodes only joined and left
/// - actor-two-owners: an entity runs after its key has started again, or starts beside a healthy one
/// - actor-turn: ordinary turns or hooks of an entity overlap, or a turn runs during a hook that forbids it
/// - actor-state: a state is stale or damaged; or, without a failure, it is lost or passivated early
/// - actor-reply: an ask gets the reply to another
/// - actor-timer: a timer rings early or twice, or never although nothing has failed; the singleton is absent
/// - actor-save-lost: an entity starts without a save that was acknowledged, or overwrites one
/// - actor-reminder-lost: a reminder was committed and is never handled
/// - actor-drill: a drill at the end of the run has failed; the detail says which
/// - metadata-wrong: a node reported a state that its owner never had, or one of a node that is no member
/// - metadata-went-back: a node reported a state after a newer one, or after its owner's removal
/// - metadata-missing: at rest, a node lacks the latest metadata of a member, or has that of a removed one
/// - topic-lost: a healthy subscriber misses a publication, or gets one twice or out of order
/// - topic-silent: a healthy subscriber hears nothing from a healthy publisher for 6 s
/// - shard-ownerless: a shard of the bank, or a singleton, has no owner for longer than the faults explain
/// - bank-payment: an acknowledged payment is missing, or was made twice
/// - bank-books: after the faults, the credits differ from the payments, or the total has changed
/// - bank-tills: a key that is erased and created again loses, doubles or reorders a write, or keeps its row
/// - watch-false, watch-missed: a living handler is reported as ended, or an ended one is not
/// - calls-max, call-order, call-place, call-arguments, call-reply, call-cancelled, call-after-end,
///   call-missing, leave-abandons-calls: see muster-sim.md, Coroutine handlers
/// - cycle-stuck: after the faults, a handler still awaits a tell to itself or to its peer
/// - rollout-stuck: a new process of a rollout is not ready after 150 s
/// - traffic-not-idle: a fleet's traffic is not back at its idle level 60 s after the faults
/// - limit-exceeded: a queue, the number of connections, or how often a peer asks for answers is above its
///   limit
/// - no-agreement: at rest, the running nodes do not agree [3, 13]
/// - unwatched: at rest, fewer nodes of its data center heartbeat a member than the settings promise [9]
/// - not-at-rest: the nodes agree, and yet versions keep changing [13]
/// - tell-lost-at-rest: a tell between two members did not arrive although nothing is wrong
/// - no-stop: told to stop, a node did not end
/// - leak: a process leaves something behind at its end, or the World does
///
/// A process leaves nothing behind when its LeakCounter is at zero (coroutines, timers, streams, listeners,
/// buffers) and its transport has no association. That is checked once its Runtime is destroyed, and earlier
/// after expect_idle_ends(). At the World's end no process runs, no connection is open, and no event is
/// pending.
struct Violation : std::runtime_error {
    Violation(std::string invariant, std::string detail, Instant when);
    std::string invariant; ///< stable name, e.g. "removed-reappears"
    std::string detail;
    Instant when;
};

/// Checks every state as a node publishes it, every tell that arrives, all nodes each virtual second, and
/// everything at the end. A violation found inside a node is thrown after that node's step.
class Checker {
public:
    explicit Checker(World& world);
    ~Checker();

    // --- called by the World
    /// Prepares each start of a node: the checker will see every published state.
    void configure(std::size_t node, RemoteAdapterConfig& config);
    void started(std::size_t node);
    /// To be called while the process still exists.
    void ended(std::size_t node, End how);
    /// Whatever the leak counter of its process still counts after the teardown has leaked. `settled`: the
    /// process came to rest.
    void left_behind(std::size_t node, const LeakCounter& counter, bool settled = true);
    void disturbed(std::size_t node); ///< paused, cut off, slow: removing it is no violation
    /// This process runs again after it was stopped for that long.
    void stood_still(std::size_t node, Duration how_long);
    void stepped(std::size_t node);
    void second();
    void logged(std::size_t node, const LogRecord& record);
    /// Takes what the resolver of this node has just decided.
    void decided(std::size_t node, const SbrDecisionRecord& decision);

    // --- what may be expected, said by whoever makes the World
    /// These nodes stay healthy and on the winning side all the time: from now on they must not be downed, be
    /// removed or stop. Before this call all nodes are protected as long as none was disturbed, crashed or
    /// left.
    void protect(const std::vector<std::size_t>& nodes);
    /// `left` was just cut off from all others. If all agree now, no node is paused, and nothing else happens
    /// meanwhile, at most one side may run after `limit`.
    void split(std::vector<std::size_t> left, Duration limit);
    void united();
    /// All faults are over for good: from some time later on nobody who runs stays accused.
    void healed();
    /// Bytes are corrupted in flight. There is no checksum above TCP's, so nodes believe a corrupted message:
    /// only agreement at rest, limits and leaks are still checked. False once all nodes that may have
    /// believed one are gone: then everything is checked again.
    void corrupted(bool is_so);
    /// Heartbeats were and will be regular, or absent for more than ten seconds, and all nodes monitor each
    /// other: deaths must be noticed as fast as regular heartbeats allow, not merely some time.
    void regular_heartbeats(bool is_so);
    /// From now on the exiting tasks (protocol.md §11.1) of each started node take up to that long.
    void slow_exits(Duration longest);
    /// An operator downs this node, which is no violation.
    void condemned(std::size_t node);
    /// While set, no node may be marked unreachable.
    void expect_reachable(bool is_so);
    /// Enables two-survivors. It holds for resolvers that vote, unless an operator downs a running node.
    void expect_one_survivor();
    /// Enables loser-outlives-margin.
    void expect_removal_margin();
    /// Enables second-cluster.
    void expect_one_bootstrap();
    /// Enables clusters-not-merged. It holds if all nodes have the same seeds.
    void expect_merge();
    /// Enables tell-lost and session-ended. Call it before the first tell(). Every node must deliver to the
    /// sink of make_sink().
    void expect_sessions();
    /// For programs that run a node on a loop that outlasts it, and so have to cancel their own work. The
    /// World then destroys the program and the node while the loops still have their work. A timer or
    /// coroutine that is left in a process that has stopped in order is a leak.
    void expect_idle_ends();
    bool expects_idle_ends() const noexcept;

    // --- an application's tells, with numbers by which the checker knows them again
    /// For WorldOptions::make_sink: checks the tells that reach that node.
    std::shared_ptr<RemoteMessageSink> make_sink(std::size_t node);
    /// From now on applications keep each payload for up to that long.
    void slow_sinks(Duration longest);
    /// A tell of `bytes` bytes (at least 64) from a running node.
    TellResult tell(std::size_t from, std::size_t to, std::size_t bytes = 64);

    // --- at the end
    /// To be called when everything has healed and settled: all running nodes agree, nothing changes any
    /// more, tells arrive. Runs the World for some seconds.
    void at_rest();
    /// To be called when everything was stopped: no association, timer, coroutine or buffer is left.
    void at_end();

    /// Reports a violation found elsewhere: thrown after the current step, or by the next check.
    void report(std::string invariant, std::string detail);
    /// States and tells checked.
    std::uint64_t checks() const noexcept;
    std::uint64_t tells_delivered() const noexcept;

private:
    struct State;
    std::unique_ptr<State> state_;
};

} // namespace muster::sim
