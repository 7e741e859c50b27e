// SPDX-License-Identifier: Apache-2.0
#include "local_tells.hpp"

#include "base/what_of.hpp"
#include "node/messaging/common/via_path.hpp"
#include "wire/ask_path.hpp"
#include "wire/recipient_gate.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>

namespace muster {
namespace {

constexpr std::size_t local_route_bytes_max = std::size_t{64} << 20;
/// An entry, and the mailbox that it may keep after its end.
constexpr std::size_t local_route_overhead_bytes = 512;
constexpr mail::Limits via_loop_limits{.bytes_max = std::size_t{8} << 20};

} // namespace

/// To the Dispatcher it is a lane of the transport: a full mailbox holds its gate.
class LocalTells::ViaLoop final : public mail::Mailbox {
public:
    explicit ViaLoop(const SendPort& port)
        : Mailbox("tells from a worker", port.loops.front()->inbox(), via_loop_limits), port_(port) {}

    std::shared_ptr<DeliveryGate> make_gate(std::weak_ptr<mail::BacklogMonitor> backlogs,
                                            std::shared_ptr<mail::RoomWaker> waker) {
        return std::make_shared<Gate>(std::static_pointer_cast<ViaLoop>(shared_from_this()),
                                      std::move(backlogs), std::move(waker));
    }

private:
    class Gate final : public wire::RecipientGate {
    public:
        Gate(std::weak_ptr<ViaLoop> lane, std::weak_ptr<mail::BacklogMonitor> backlogs,
             std::shared_ptr<mail::RoomWaker> waker) noexcept
            : lane_(std::move(lane)), backlogs_(std::move(backlogs)), waker_(std::move(waker)) {}
        std::shared_ptr<void> hold() override {
            const std::shared_ptr<ViaLoop> lane = lane_.lock();
            if (!lane) return nullptr;
            ++lane->holds_;
            return mail::make_token([lane] {
                if (--lane->holds_ == 0) lane->wake();
            });
        }

    private:
        void on_rules_changed() override {
            waker_->wake();
            const auto backlogs = backlogs_.lock();
            if (!backlogs || has_probe_.exchange(true)) return;
            backlogs->watch([this, weak = weak_from_this()] {
                const auto keep = weak.lock();
                return keep ? sample() : std::nullopt;
            });
        }
        /// Names the first of the paused recipients.
        std::optional<detail::Backlog> sample() {
            has_probe_ = false; // first, so that a pause after this sample adds a probe
            const auto paused = sweep(1);
            if (paused.empty() || has_probe_.exchange(true)) return std::nullopt;
            return detail::Backlog{.kind = detail::Backlog::Kind::Recipient,
                                   .name = paused.front().path + " from workers",
                                   .bytes = paused.front().excess};
        }

        const std::weak_ptr<ViaLoop> lane_; // its own letters keep the gate
        const std::weak_ptr<mail::BacklogMonitor> backlogs_;
        const std::shared_ptr<mail::RoomWaker> waker_;
        std::atomic<bool> has_probe_{false};
    };

    bool handle(const ReceivedTell& tell, const mail::Origin& origin, const mail::Caller&) noexcept override {
        if (holds_ != 0) return false;
        try {
            wire::RecipientGate& gate = *origin.recipient_gate;
            if (port_.excess_budget && !gate.can_hold_recipients())
                gate.set_local_budget(port_.excess_budget);
            gate.count_excess({&tell, 1});
            if (const auto handlers = port_.handlers.lock()) handlers->dispatch({&tell, 1});
        } catch (...) {
            port_.note_handler_failed(tell.target_path, what_of(std::current_exception()));
        }
        return true;
    }
    void drop(const ReceivedTell&, const mail::Origin&, mail::Drop) override {
        port_.node.gate->pass([&](net::Runtime&) { port_.mailboxes.stopped->add(); });
    }
    void on_lane_paused(const mail::Origin&) override {}

    const SendPort& port_; ///< kept by the Origin of each letter
    std::atomic<std::size_t> holds_{0};
};

LocalTells::LocalTells(std::shared_ptr<SendPort> port, std::shared_ptr<mail::RoomWaker> waker)
    : port_(std::move(port)), waker_(std::move(waker)), via_loop_(mail::Mailbox::make<ViaLoop>(*port_)),
      dispatched_(std::make_shared<std::atomic<std::uint64_t>>(0)), batches_(port_->loops.size()) {
    port_->feeders.add(via_loop_);
}

bool LocalTells::is_ordinary(const Tell& tell) const noexcept {
    return !tell.priority && !tell.reply && !awaits_answer(port_->own_path(tell.target_path));
}

/// A handler that was registered meanwhile must first get the tells that are still on their way to the loop.
inline bool LocalTells::is_direct(const Route& route) const noexcept {
    return route.mailbox && route.last_via_loop <= dispatched_->load(std::memory_order_acquire);
}

inline bool LocalTells::is_refused_for_leave(std::string_view path) const noexcept {
    return port_->refuses_own_tells.load(std::memory_order_relaxed) && is_refused_by_leaver(path);
}

/// It makes the tests of tell(). A leave, a new handler and the gate wake without being asked to.
bool LocalTells::has_room_or_wakes(const Tell& tell) {
    if (membership_version_ != port_->published.version()) update_origins();
    const std::string_view path = port_->own_path(tell.target_path);
    if (is_refused_for_leave(path)) return true;
    const Route route = route_to(path);
    // The second look-up is for a mailbox that has ended before its watch began.
    if (is_direct(route))
        return route.mailbox->has_room_or_wakes(waker_) || route_to(path).mailbox != route.mailbox;
    if (route.mailbox && std::exchange(awaited_via_loop_, sent_via_loop_) != sent_via_loop_) {
        flush(); // the token that makes the route direct comes first
        keep_until_dispatched(mail::make_token([waker = waker_] { waker->wake(); }));
        flush();
    }
    return !origin_via_loop_->recipient_gate->refuses(path) && via_loop_->has_room_or_wakes(waker_);
}

bool LocalTells::waits_for_node_loop(const Tell& tell) {
    const std::string_view path = port_->own_path(tell.target_path);
    return !is_direct(route_to(path)) && !origin_via_loop_->recipient_gate->refuses(path);
}

std::optional<TellResult> LocalTells::tell(const Tell& tell) {
    if (membership_version_ != port_->published.version()) [[unlikely]]
        update_origins();
    const std::string_view path = port_->own_path(tell.target_path);
    if (!is_ordinary(tell)) {
        const std::size_t loop = LoopMessaging::loop_of_ask(wire::ask_number(path).value_or(0));
        if (loop == 0 || loop >= port_->loops.size()) return std::nullopt;
        return offer(*port_->loops[loop]->answers(), batch_of(loop), tell, *origin_);
    }
    if (is_refused_for_leave(path)) [[unlikely]]
        return TellResult::NoRoute;
    Route& route = route_to(path);
    if (is_direct(route)) [[likely]]
        return offer(*route.mailbox, *route.batch, tell, *origin_);
    if (origin_via_loop_->recipient_gate->refuses(path)) [[unlikely]] {
        batch_of(0).flush(); // as in offer()
        return TellResult::Full;
    }
    const TellResult told = offer(*via_loop_, batch_of(0), tell, *origin_via_loop_);
    if (told == TellResult::Queued) route.last_via_loop = ++sent_via_loop_;
    return told;
}

TellResult LocalTells::offer(mail::Mailbox& mailbox, mail::LetterBatch& batch, const Tell& tell,
                             const mail::Origin& origin) {
    if (wire::tell_frame_bytes(tell) - wire::frame_header_bytes > port_->tell_bytes_max ||
        tell.trace_context.size() > trace_context_bytes_max) [[unlikely]]
        return TellResult::TooLarge;
    const ReceivedTell received{.target_path = tell.target_path,
                                .manifest = tell.manifest,
                                .sender_path = tell.sender_path,
                                .payload = tell.payload,
                                .payload_owner = tell.payload_owner,
                                .from = origin.from ? &*origin.from : nullptr,
                                .trace_context = tell.trace_context,
                                .time = tell.time};
    if (mailbox.offer(received, origin, batch)) [[likely]]
        return TellResult::Queued;
    if (&mailbox == via_loop_.get() && take_reserve(tell, port_->own_path(tell.target_path))) {
        mailbox.put_beyond_limit(received, origin, batch);
        return TellResult::Queued;
    }
    batch.flush(); // the caller may wait for room without returning to its loop
    return TellResult::Full;
}

bool LocalTells::take_reserve(const Tell& tell, std::string_view path) {
    if (!wire::is_ask(tell)) return false;
    const NamedParty recipient = party_named(path);
    const std::size_t bytes = mail::Mailbox::overhead_bytes + wire::tell_frame_bytes(tell);
    asks_via_loop_.release(dispatched_->load(std::memory_order_acquire));
    if (!asks_via_loop_.admits(recipient, bytes, reserve_beside(via_loop_limits.bytes_max))) return false;
    asks_via_loop_.add(recipient, bytes, sent_via_loop_ + 1);
    return true;
}

LocalTells::Route& LocalTells::route_to(std::string_view path) {
    const std::uint64_t handlers_added = port_->handlers_added.load(std::memory_order_acquire);
    auto found = routes_.find(path);
    if (found == routes_.end()) [[unlikely]] {
        if (route_bytes_ > local_route_bytes_max) {
            flush(); // the next tell to a path may go by the node's loop, and must not overtake
            routes_.clear();
            route_bytes_ = 0;
            forgotten_via_loop_ = sent_via_loop_;
        }
        route_bytes_ += local_route_overhead_bytes + path.size();
        found = routes_.emplace(path, Route{.last_via_loop = forgotten_via_loop_}).first;
    } else if (const Route& known = found->second;
               (known.is_exact || known.handlers_added == handlers_added) &&
               !(known.mailbox && known.mailbox->has_ended())) [[likely]] {
        return found->second;
    }
    const auto handlers = port_->handlers.lock();
    NodeHandlers::Recipient recipient = handlers ? handlers->recipient_of(path) : NodeHandlers::Recipient{};
    Route& route = found->second;
    route.batch = recipient.mailbox ? &batch_of(recipient.loop) : nullptr;
    route.mailbox = std::move(recipient.mailbox);
    route.is_exact = recipient.is_exact;
    route.handlers_added = handlers_added;
    return route;
}

mail::LetterBatch& LocalTells::batch_of(std::size_t loop) {
    if (!batches_[loop]) batches_[loop] = std::make_unique<mail::LetterBatch>(*port_->loops[loop]->inbox());
    return *batches_[loop];
}

/// A node takes a new uid if its first attempt to join fails.
void LocalTells::update_origins() {
    membership_version_ = port_->published.version();
    const UniqueAddress self = port_->published.state()->self;
    if (origin_ && origin_->from == self) return;
    origin_ = mail::make_origin(self, nullptr, port_->shared_from_this());
    origin_via_loop_ =
        mail::make_origin(self, via_loop_->make_gate(port_->backlogs, waker_), port_->shared_from_this());
}

void LocalTells::keep_until_dispatched(mail::Token token) {
    if (sent_via_loop_ > dispatched_->load(std::memory_order_acquire))
        via_loop_->put_token(std::move(token), &batch_of(0));
}

void LocalTells::flush() {
    if (std::exchange(marked_via_loop_, sent_via_loop_) != sent_via_loop_) {
        // The node's loop gathers, too. What it has dispatched is in the Inboxes only after its flush.
        auto confirm = [port = port_, dispatched = dispatched_, sent = sent_via_loop_] {
            port->node.gate->pass([&](net::Runtime& runtime) {
                if (!runtime.in_runtime_thread()) return;
                for (const auto& loop : port->loops) loop->inbox()->flush_from_loop();
                dispatched->store(sent, std::memory_order_release);
            });
        };
        via_loop_->put_token(mail::make_token(std::move(confirm)), &batch_of(0));
    }
    // The node's loop comes last: a token there may announce that the earlier tells were delivered.
    for (std::size_t loop = batches_.size(); loop-- > 0;)
        if (batches_[loop]) batches_[loop]->flush();
}

} // namespace muster
