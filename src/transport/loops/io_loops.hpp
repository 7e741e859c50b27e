// SPDX-License-Identifier: Apache-2.0
#pragma once
/// IoLoops divides the peers of a TcpClusterTransport among I/O loops, so that a node's network work can use
/// several cores (io-loops.md).
///
/// Each loop has a LoopHub with the associations, links and sessions of its peers. The Hub on the node's loop
/// keeps the listener, and the tells that the node sends to itself. A *command* is a call of the node that is
/// posted to a loop, and a *report* goes the other way. Each keeps its order.
#include "loop_hub.hpp"
#include "net/loop_probe.hpp"
#include "peer_placement.hpp"
#include "transport/common/peer_loops.hpp"
#include <array>
#include <atomic>
#include <deque>
#include <set>

namespace muster::transport {

/// IoLoops belongs to the Hub on the node's loop. Use that loop's thread, unless a function is marked "any
/// thread".
class IoLoops final : public PeerLoops, public TransportControl {
public:
    /// Commands that wait for one loop. Beyond it, those that are best effort are dropped and counted.
    static constexpr std::size_t commands_max = 16'384;

    /// `home` is owned by a shared_ptr.
    IoLoops(Hub& home, std::vector<net::Runtime*> loops);
    virtual ~IoLoops();
    IoLoops(const IoLoops&) = delete;
    IoLoops& operator=(const IoLoops&) = delete;

    // --- any thread
    /// The Hub that serves `address`, which is the node's own if no loop does. Null after shutdown().
    Hub* hub_of(const Address& address);
    /// As AssociationTable::tell().
    std::optional<TellResult> tell(const ActorAddress& to, const Tell& tell);
    PeerTraffic traffic(const Address& peer);

    // --- as ClusterTransport
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink);
    void send(const Destination& to, const ClusterMessage& message);
    void quarantine(const UniqueAddress& node, bool harmless);
    void expect(const UniqueAddress& node);
    void prove(const UniqueAddress& node);
    void probe(const UniqueAddress& node);
    void renew_incarnation(Uid uid);
    void shutdown(Instant deadline, UniqueFunction<void()> done);
    /// As Hub::abandon(). Waits for the sink's calls on I/O loops. Each loop releases its part when it next
    /// runs, or when it is destroyed.
    void abandon();

    bool serves(const Address& address) const noexcept override;
    void hand_over(UniqueAddress peer, std::shared_ptr<net::Connection> connection, Slice received) override;
    net::Task<bool> answer_knock(wire::Token held, wire::Token challenge) override;

    void add_service(const wire::ServiceFrame& frame, FrameService& service) override;
    bool send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                    std::span<const std::byte> fields) override;
    void pause_senders(const wire::PauseRules& rules) override;
    void close_intake() override;
    void count_last_senders(const std::shared_ptr<std::atomic<std::size_t>>& count) override;
    void refuse_tells_to(const UniqueAddress& leaver) override;
    void stop_intake() override;
    void mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) override;
    void keep_silent_connections(std::span<const UniqueAddress> monitors) override {
        home_.silent().keep(monitors);
    }
    std::optional<Errc> shortage() override { return home_.shortage(); }
    std::shared_ptr<wire::ExcessBudget> excess_budget() const override { return home_.budgets->excess; }
    void set_own_side(const OwnSide& side) override { home_.budgets->side.set(side); }
    std::span<net::Runtime* const> loops() const noexcept override { return runtimes_; }
    bool owes_reply(std::size_t loop) const override { return probes_.at(loop).is_pending(); }
    void when_settled(UniqueFunction<void()> action) override;
    void after_replies(const Address& peer, UniqueFunction<void()> action) override {
        node_.detours.after_replies(peer, std::move(action));
    }

private:
    struct Loop {
        std::shared_ptr<LoopHub> hub; ///< null after abandon()
        std::shared_ptr<std::atomic<std::size_t>> commands = std::make_shared<std::atomic<std::size_t>>(0);
    };
    struct Waiter {
        std::uint64_t after = 0; ///< it waits for the commands with lower numbers
        UniqueFunction<void()> action;
    };

    template <class Command>
    void post(std::size_t loop, Command command);
    template <class Command>
    bool post_if_room(std::size_t loop, Command command);
    template <class Command>
    void post_for(const Destination& peer, Command command);
    template <class Command, class Then>
    void post_and_settle(std::size_t loop, Command command, Then then);
    void run_waiters();
    void confirm_detoured(std::size_t loop);
    net::Task<void> move_connection(std::shared_ptr<Context> keep, UniqueAddress peer,
                                    std::shared_ptr<net::Connection> connection, Slice received);
    PeerCache::Listener peer_cache_listener();
    void on_probe_timer();
    void on_probe_reply();
    void refuse_tells();
    void on_loop_ended();
    void finish();
    void stop_reporting();

    Hub& home_;
    const std::vector<net::Runtime*> runtimes_;
    Counter& commands_dropped_;
    const std::shared_ptr<RuntimeGate> sink_calls_; ///< of a sink that accepts calls on I/O loops
    PeerPlacement placement_;
    /// By ActorNode::serial: the loop whose AssociationCache may know that node.
    std::array<std::atomic<std::uint8_t>, 1024> hints_{};
    std::atomic<bool> is_closed_{false};
    std::vector<Loop> loops_;
    NodeSide node_;
    std::vector<net::LoopProbe> probes_; ///< by loop
    DeadlineTimer probe_timer_;
    Duration probe_interval_{};
    Instant probed_at_{};

    std::uint64_t next_command_ = 0;
    std::set<std::uint64_t> unsettled_; ///< the numbers of the commands that when_settled() waits for
    std::deque<Waiter> waiters_;

    // The shutdown.
    std::size_t loops_ended_ = 0;
    bool has_home_ended_ = false;
    UniqueFunction<void()> on_finished_;
    DeadlineTimer shutdown_timer_;
};

} // namespace muster::transport
