// SPDX-License-Identifier: Apache-2.0
#pragma once
/// removal::Service drives a node's Resolver, which does no I/O itself. The service runs the resolver's
/// timers, sends its frames, and keeps the decisions that other threads read. The rules are in
/// cluster/removal.
#include "base/once_a_minute.hpp"
#include "cluster/core/operator_downs.hpp"
#include "cluster/removal/resolver.hpp"
#include "net/timer_slot.hpp"
#include "node/common/boot_clock.hpp"
#include "node/common/downing.hpp"
#include "transport/node_interface.hpp"
#include "vote_pacer.hpp"
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <muster/node/daemon.hpp>
#include <mutex>
#include <vector>

namespace muster::removal {

/// Use the service on the Runtime's thread, except where noted. Only the daemon owns the service, and the
/// daemon keeps the core alive.
class Service : public std::enable_shared_from_this<Service> {
public:
    /// Beyond it the oldest decision is forgotten.
    static constexpr std::size_t decisions_max = 100;

    struct Listener {
        /// Executes the effects of one input, behind those that wait already.
        std::function<void(Effects&)> on_effects;
        /// Called before the core follows the mandate.
        std::function<void(const LeaderMandate&)> on_mandate;
        /// Resolver::removals_settled_at() has moved.
        std::function<void(Instant)> on_margin;
        /// The core may monitor one more member.
        std::function<void()> on_monitoring;
    };

    Service(net::Runtime& runtime, ClusterTransport& transport, ClusterCore& core, const DaemonConfig& config,
            std::shared_ptr<NoteKeeper> notes, Listener listener);

    void attach(transport::TransportControl& control);
    /// Ends the shortage notices, and the requests that wait for their turn.
    void on_transport_closing() noexcept { is_transport_closing_ = true; }
    /// Cancels the timers, and drops the callbacks that wait.
    void stop();
    /// The transport is about to be destroyed.
    void close() noexcept { control_ = nullptr; }

    // --- inputs, as those of Resolver
    void start_margins(effect::Publish& published);
    void on_published(const effect::Publish& published);
    void update_departed() { resolver_.update_departed(); }
    void on_exit(const UniqueAddress& node);
    void on_new_incarnation(Uid former);
    void tick();
    void on_timer(TimerKey key);
    void on_message(const ClusterMessage& message);
    void on_quarantined_by(const UniqueAddress& peer);
    void on_lease(std::uint64_t generation, const LeaseAnswer& answer);
    void on_note_stored();
    /// Call this after each input of the core. Passes the core's OwnSide to the transport if that value has
    /// changed.
    void share_own_side();
    /// Once a second.
    void tick_shortages();
    /// Lets a few monitors notice the exit of this process (protocol.md §15.13). Call it once a second while
    /// the members have converged, so that a start or a failure causes no further handshakes.
    void tick_silent_connections();
    /// One step of the exchange between resolver, core and ownership lease, for which no effect may be
    /// waiting. False: nothing has changed.
    bool follow_electorate();

    // --- effects
    /// Only for a message that the Resolver owns.
    void carry_out(effect::Send& send);
    /// Call this before sending any other message. The vote requests that wait for the receiver of gossip or
    /// Converged go with it: that member wakes anyway, and its replies can share a packet.
    void send_votes_ahead_of(const ClusterMessage& message);
    void carry_out(const effect::Down& down);
    void carry_out(effect::Record& record);

    // --- for the application
    void down_by_operator(const Address& node);
    /// Ends the wait for the receipts of all members, or of those at one address.
    void apply_waiting_downs(const std::optional<Address>& only = {});
    std::optional<ForcedBootstrap> release_site(std::span<const Address> confirmed_off);
    bool is_downed_by_operator() const noexcept { return operator_downs_.includes_self(); }
    void on_removals_settled(UniqueFunction<void()> callback);
    /// Any thread. False once this node is Down or its membership has stopped, unless it was the last member.
    bool may_take_over() const noexcept { return may_take_over_; }
    void add_quorum_observer(std::shared_ptr<QuorumObserver> observer);
    void remove_quorum_observer(const std::shared_ptr<QuorumObserver>& observer);
    /// Any thread. Oldest first.
    std::vector<std::shared_ptr<const SbrDecisionRecord>> decisions() const;
    const Resolver& resolver() const noexcept { return resolver_; }

private:
    class Receiver final : public transport::FrameService {
    public:
        using Handler = void (Service::*)(const UniqueAddress&, std::span<const std::byte>);

        Receiver(Service& service, Handler handler) noexcept : service_(service), handler_(handler) {}
        void on_frame(const UniqueAddress& peer, std::span<const std::byte> fields) override {
            (service_.*handler_)(peer, fields);
        }

    private:
        Service& service_;
        Handler handler_;
    };

    template <class Input>
    void feed(const Input& input);
    void report_margin();
    void check_removals_settled();
    bool do_others_go_on_alone() const;
    void send_votes_when_due();
    bool is_or_was_just_member(const Address& node) const;
    bool may_send_receipt(const UniqueAddress& node) const;
    void apply_due_downs();
    void send_down_notices(std::span<const DownNotice> notices);
    void on_down_notice(const UniqueAddress& peer, std::span<const std::byte> fields);
    void send_shortage_notice(const ShortageNotice& notice);
    void on_shortage_notice(const UniqueAddress& peer, std::span<const std::byte> fields);

    net::Runtime& runtime_;
    const BootClock boot_clock_{runtime_};
    ClusterTransport& transport_;
    transport::TransportControl* control_ = nullptr; ///< null if the transport has none
    ClusterCore& core_;
    const Listener listener_;
    const std::shared_ptr<ProviderStrategy>
        provider_strategy_; ///< of DaemonConfig::downing_provider, or null
    Resolver resolver_;
    OperatorDowns operator_downs_;
    std::map<UniqueAddress, Instant> waiting_downs_; ///< with their deadlines; at most one for each member
    net::TimerSlot down_timer_;
    OnceAMinute unknown_down_warning_;
    std::optional<OwnSide> shared_side_; ///< as the transport has it
    Receiver down_notices_{*this, &Service::on_down_notice};
    Receiver shortage_notices_{*this, &Service::on_shortage_notice};
    bool is_transport_closing_ = false;
    bool is_stopped_ = false;
    bool has_other_members_ = false; ///< that are not Exiting, as of the last state before the core stopped
    std::atomic<bool> may_take_over_{true};

    VotePacer vote_pacer_;
    net::TimerSlot vote_timer_;

    Instant settled_at_ = Instant::min(); ///< as the listener has it
    std::vector<UniqueFunction<void()>> settle_waiters_;
    net::TimerSlot settle_timer_;

    mutable std::mutex decisions_mutex_;
    std::deque<std::shared_ptr<const SbrDecisionRecord>> decisions_; ///< written under the mutex
};

} // namespace muster::removal
