// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the links of one transport share: limits, counters, memory, turns of the loop, and who this node is.
#include "base/split_mix64.hpp"
#include "counters.hpp"
#include "good_endpoints.hpp"
#include "guard.hpp"
#include "lifeline.hpp"
#include "net/pipe.hpp"
#include "net/runtime_gate.hpp"
#include "net/turn_queue.hpp"
#include "node_budgets.hpp"
#include "own_identity.hpp"
#include "peer_loops.hpp"
#include "reporter.hpp"
#include "retained.hpp"
#include "service_table.hpp"
#include "transport/link/answer_route.hpp"
#include "transport/link/frame_reader.hpp"
#include "transport/link/link.hpp"
#include "transport/link/memory_budget.hpp"
#include "transport/link/quarantine_list.hpp"
#include "transport/session/session_account.hpp"
#include "wire/envelope.hpp"
#include "wire/pause_rules.hpp"
#include <cstdint>
#include <map>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <muster/transport/tcp.hpp>
#include <muster/unique_function.hpp>
#include <optional>
#include <span>
#include <utility>

namespace muster::transport {

/// The kernel's queue of unsent bytes is kept short, whoever opened the connection: a heartbeat waits for
/// what is in it.
inline constexpr std::uint32_t notsent_lowat = 128 * 1024;
/// An express tell waits for that queue too. So a connection starts with this limit, which follows the
/// SendQuantum up to the one above.
inline constexpr std::uint32_t notsent_lowat_min = 16 * 1024;

/// Aborts a connection at a deadline unless it is destroyed before. Runtime's thread.
class AbortAt {
public:
    AbortAt(net::Runtime& runtime, Instant deadline, std::shared_ptr<net::Connection> connection);
    ~AbortAt();
    AbortAt(const AbortAt&) = delete;
    AbortAt& operator=(const AbortAt&) = delete;
    bool expired() const noexcept { return expired_; }

private:
    net::Runtime& runtime_;
    net::TimerId timer_;
    bool expired_ = false;
};

/// Calls `fire` at a deadline that may change. Runtime's thread; it may be destroyed after its Runtime.
class DeadlineTimer {
public:
    DeadlineTimer(net::Runtime& runtime, UniqueFunction<void()> fire)
        : runtime_(runtime), runtime_gate_(lifetime_gate(runtime)), fire_(std::move(fire)) {}
    ~DeadlineTimer() {
        if (is_set()) runtime_gate_->pass([this](net::Runtime&) { set(std::nullopt); });
    }
    DeadlineTimer(const DeadlineTimer&) = delete;
    DeadlineTimer& operator=(const DeadlineTimer&) = delete;
    void set(const std::optional<Instant>& when);
    bool is_set() const noexcept { return when_.has_value(); }

private:
    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> runtime_gate_;
    UniqueFunction<void()> fire_;
    std::optional<Instant> when_;
    net::TimerId timer_ = net::TimerId::None;
};

/// The loop's turns, which links share (protocol.md §16, TurnBudget). Runtime's thread.
class Turns {
public:
    /// How many connections may keep the beginning of a frame in their receive buffer.
    static constexpr std::size_t partial_holds_max = 4;

    Turns(net::Runtime& runtime, Counters& counters) noexcept : runtime_(runtime), counters_(counters) {}

    /// A link that has used up its turn waits for the next one: after timers and the other sockets.
    net::Task<void> next();
    /// How many links wait for the next turn.
    std::size_t waiting() const noexcept { return waiting_; }

    /// Lives while a connection waits for more bytes. The beginning of a frame may stay in its receive
    /// buffer, which saves copying large frames. Only partial_holds_max connections may do so, since peers
    /// that stop in the middle of a frame must not take all receive buffers.
    class PartialHold {
    public:
        PartialHold(Turns& turns, FrameReader& reader);
        ~PartialHold() { turns_.partial_holds_ -= held_ ? 1 : 0; }
        PartialHold(const PartialHold&) = delete;
        PartialHold& operator=(const PartialHold&) = delete;

    private:
        Turns& turns_;
        bool held_;
    };

private:
    net::Runtime& runtime_;
    Counters& counters_;
    std::size_t waiting_ = 0;
    std::size_t partial_holds_ = 0;
};

/// Runtime's thread, unless its type says otherwise.
struct Context : std::enable_shared_from_this<Context> {
    Context(net::Runtime& runtime, TcpTransportOptions options, std::unique_ptr<Guard> guard,
            UniqueAddress self);
    /// For an I/O loop of the transport whose part on the node's loop is `node`.
    Context(net::Runtime& io_loop, const Context& node);
    Context(const Context&) = delete;
    Context& operator=(const Context&) = delete;

    Logger& log() noexcept { return runtime.log(); }
    Instant now() const noexcept { return runtime.monotonic_now(); }
    /// A short wait before this node reacts to silence, stretched while it is late itself (protocol.md
    /// §12.9).
    Duration stretched(Duration wait) const noexcept { return wait * reporter.patience(); }
    /// The same for a timeout of seconds, which at most doubles.
    Duration extended(Duration timeout) const noexcept {
        return reporter.patience() > 1 ? 2 * timeout : timeout;
    }
    /// Whether all coroutines have been cancelled, so that they end whatever the peers do.
    bool cancelled() const noexcept { return tasks.stopping(); }
    Quarantined quarantine_of(const UniqueAddress& node) { return quarantine_list.find(node, now()); }
    /// Whether an association with this address may exist. Any thread.
    bool can_be_peer(const Address& address) const noexcept;
    /// Whether accepted TLS handshakes of this node wait for their turn.
    bool has_waiting_handshakes() const noexcept {
        return node_has_waiting_handshakes || handshake_turns->waiting() != 0;
    }
    /// Whether the tells of peers on this lane are still delivered.
    bool takes(wire::Lane lane) const noexcept { return !is_intake_stopped || lane != wire::Lane::Ordinary; }
    /// The sink has had `tells`. Those that it put on a detour are counted at the end of that.
    void count_delivered(std::size_t tells) noexcept {
        counters.tells_delivered.add(tells - std::min(tells, std::exchange(tells_detoured, 0)));
    }
    /// The connection as the application wraps it (TcpTransportOptions::decorate_connection), with TLS around
    /// that. nullptr: the application refuses it, which is counted and logged.
    std::unique_ptr<net::Connection> decorated(std::unique_ptr<net::Connection> connection,
                                               net::ConnectionRole role);

    /// Counts and logs why a dialled connection came to nothing before Hello, or behind it.
    void refused_by_tls(const Error& error, LogPeer peer, LogLevel level);
    /// The level at which to write `record`. Every member tells a removed node of its quarantine, on every
    /// connection, so only one such notice a minute is a warning, whichever loop gets it. A seed under an
    /// alias is dialled again and again, so only the first refusal of each alias is a warning.
    LogLevel level_of(const action::Log& record);
    /// To be called when something starts that has deadlines, which `sweep` checks.
    void arm_sweep();
    /// Tells the node, later in this loop iteration.
    void report(SessionEnd end);
    /// Of the session to `peer`. Null: there is none.
    std::shared_ptr<SessionAccount> account_of(const Address& peer) const;

    net::Runtime& runtime;
    /// Guards `runtime` and `counters` in destructors, because an in-process transport may outlive them.
    const std::shared_ptr<RuntimeGate> runtime_gate = lifetime_gate(runtime);
    const TcpTransportOptions options;
    const LinkLimits link_limits;
    Counters counters;
    OwnIdentity identity;
    Reporter reporter;
    ServiceTable service_table;
    const std::unique_ptr<Guard> guard; ///< null: there is no TLS
    /// All nodes of the loop dial one after the other, also without TLS.
    const std::shared_ptr<net::TurnQueue> handshake_turns;
    const std::shared_ptr<Lifeline> lifeline;
    const std::shared_ptr<NodeBudgets> budgets;
    const std::shared_ptr<RetainedBytes> retained = budgets->retained;
    const std::shared_ptr<std::atomic<std::uint64_t>> links_begun; ///< numbers the links of all loops
    net::TaskGroup tasks;
    Turns turns;
    /// Lets each gossip that arrives share memory with the one before, whichever peer sent that, and to
    /// whichever node of this loop.
    wire::Interner& interner;
    MemoryBudget& assembly = budgets->assembly;
    MemoryBudget& texts = budgets->texts;
    MemoryBudget& text_credits = budgets->text_credits;
    StrangerDials stranger_dials;
    QuarantineList quarantine_list;
    GoodEndpoints good_endpoints;
    /// At most one for each association, which owns it. The sweep erases those that have expired.
    std::map<Address, std::weak_ptr<SessionAccount>> accounts;
    SplitMix64 random; ///< for jitter
    /// Null: peers are reached through the Runtime's sockets. Set before any use, and read by any thread.
    std::shared_ptr<net::Pipes> pipes;
    std::shared_ptr<RemoteMessageSink> sink;
    std::size_t message_bytes = 0;            ///< of the frame that a link is decoding
    std::size_t tells_detoured = 0;           ///< in the sink's present call
    PeerLoops* peer_loops = nullptr;          ///< only on the node's loop, and only if there are I/O loops
    bool node_has_waiting_handshakes = false; ///< only on an I/O loop
    bool is_delivery_paused = false;          ///< only on an I/O loop, whose node does not run
    bool is_intake_stopped = false;           ///< see TransportControl
    wire::PauseRules leave_pauses;            ///< see TransportControl::pause_senders()
    std::optional<Instant> closing_since;     ///< see TransportControl::close_intake()
    bool started = false;
    bool stopping = false;    ///< shuts down in order, or is abandoned
    Instant flush_deadline{}; ///< while stopping: until when confirmations are awaited
    UniqueFunction<void()> sweep;
    DeadlineTimer sweep_timer{runtime, [this] {
                                  const auto keep = shared_from_this();
                                  sweep();
                              }};

private:
    Context(net::Runtime& runtime, TcpTransportOptions options, std::unique_ptr<Guard> guard,
            UniqueAddress self, const Context* node);
};

/// Counts and logs the exception that a sink threw over `tells`. To be called inside the catch block.
void sink_failed(Context& context, std::span<const ReceivedTell> tells, LogPeer peer);

inline net::Close how_of(const action::CloseStream& close) noexcept {
    return close.how == action::CloseStream::How::Graceful ? net::Close::Graceful : net::Close::Abort;
}

/// Carries out what the values of link/ ask of their node. `PeerText` names the peer for log records.
template <class PeerText>
struct NodeCarrier {
    Context& context;
    PeerText peer_text;

    void operator()(action::Count& a) const { context.counters.of(a.what).add(); }
    void operator()(action::Log& a) const {
        context.log().write(context.level_of(a), a.code, peer_text(), std::move(a.fields));
    }
    void operator()(action::Report& a) const { context.reporter.report(event::LinkChanged{a.peer, a.event}); }
    void operator()(action::ReportQuarantinedBy& a) const {
        context.reporter.report(event::QuarantinedBy{a.peer});
    }
    void operator()(action::ReportAddressDenied& a) const {
        context.reporter.report(event::HandshakeFailed{std::move(a.peer), std::move(a.detail)});
    }
    void operator()(action::ReportQuarantineClaimed& a) const {
        context.reporter.report(event::QuarantineClaimed{a.peer});
    }
    void operator()(action::ReportSide& a) const {
        context.reporter.report(event::SideReported{a.peer, std::move(a.report)});
    }
};

} // namespace muster::transport
