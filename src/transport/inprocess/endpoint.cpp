// SPDX-License-Identifier: Apache-2.0
#include "endpoint.hpp"

#include "base/awaited_delivery.hpp"
#include "base/incarnation_path.hpp"
#include "base/what_of.hpp"
#include "wire/ask_path.hpp"
#include "wire/service_path.hpp"
#include <chrono>
#include <exception>
#include <muster/wire/frame.hpp>
#include <string>
#include <utility>
#include <variant>

namespace muster::transport {
namespace {

/// The same as the default in TcpTransportOptions.
constexpr std::chrono::hours in_process_quarantine{24};
/// Waiting tells poll, because a mailbox does not report when it has room again.
constexpr std::chrono::milliseconds overrun_poll_interval{1};

/// Heartbeats and votes overtake queued tells. Gossip does not, so a leaver's tells arrive before the
/// leaver's removal.
bool overtakes_tells(const ClusterMessage& message) noexcept {
    return std::holds_alternative<Beat>(message) || std::holds_alternative<Heartbeat>(message) ||
           std::holds_alternative<HeartbeatReply>(message) || std::holds_alternative<SilenceCheck>(message) ||
           std::holds_alternative<SilenceVote>(message) || std::holds_alternative<VoteRequest>(message) ||
           std::holds_alternative<VoteReply>(message);
}

const char* metric_of_outcome(TellResult outcome) noexcept {
    if (outcome == TellResult::Queued) return "transport.tells.sent";
    if (outcome == TellResult::Full) return "transport.tells.refused.full";
    if (outcome == TellResult::TooLarge) return "transport.tells.refused.too_large";
    return "transport.tells.refused.no_route";
}

} // namespace

InProcessEndpoint::InProcessEndpoint(net::Runtime& runtime, UniqueAddress self)
    : heartbeats_(HeartbeatBypass::of(runtime)), runtime_(&runtime), self_(std::move(self)) {}

// --- for its own transport

void InProcessEndpoint::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    handler_ = &handler;
    sink_ = std::move(sink);
    const std::scoped_lock lock{mutex_};
    has_started_ = true;
    for (auto& task : std::exchange(before_start_, {})) enqueue(task);
}

void InProcessEndpoint::use_shapes(std::shared_ptr<wire::ShapeDirectory> shapes) {
    const std::scoped_lock lock{mutex_};
    shapes_ = std::move(shapes);
}

std::shared_ptr<wire::ShapeDirectory> InProcessEndpoint::shapes() const {
    const std::scoped_lock lock{mutex_};
    return shapes_;
}

bool InProcessEndpoint::has_started() const {
    const std::scoped_lock lock{mutex_};
    return has_started_;
}

void InProcessEndpoint::shutdown(UniqueFunction<void()> done) {
    std::unique_lock lock{mutex_};
    is_closing_ = true;
    settle(lines_.withdraw(nullptr), lock);
    post([self = shared_from_this(), done = std::move(done)]() mutable {
        self->handler_ = nullptr;
        self->sink_.reset();
        done();
    });
}

void InProcessEndpoint::detach() {
    std::unique_lock lock{mutex_};
    runtime_ = nullptr;
    is_closing_ = true;
    handler_ = nullptr;
    const auto sink = std::exchange(sink_, nullptr);
    before_start_.clear();
    settle(lines_.withdraw(nullptr), lock);
}

void InProcessEndpoint::renew_incarnation(Uid uid) {
    const std::scoped_lock lock{mutex_};
    self_ = {self_.address(), uid};
}

void InProcessEndpoint::quarantine(const UniqueAddress& other, bool harmless) {
    const std::scoped_lock lock{mutex_};
    quarantined_.add(other, runtime_->monotonic_now() + in_process_quarantine, harmless);
}

void InProcessEndpoint::begin_refusing_peers() noexcept {
    refuses_peers_ = true;
    open_intake_.reset();
}

bool InProcessEndpoint::has_delivered_tells_of_peers() {
    update_lines(); // a sender's loop may be stuck
    return intake_.expired();
}

UniqueAddress InProcessEndpoint::address() const {
    const std::scoped_lock lock{mutex_};
    return self_;
}

bool InProcessEndpoint::has_quarantined(const UniqueAddress& other) {
    const std::scoped_lock lock{mutex_};
    return runtime_ != nullptr && quarantined_.find(other, runtime_->monotonic_now()) != Quarantined::No;
}

void InProcessEndpoint::count(const char* metric) {
    const std::scoped_lock lock{mutex_};
    if (runtime_ != nullptr) runtime_->metrics().counter(metric).add();
}

void InProcessEndpoint::finish_tell(TellResult outcome, Done done) {
    count(metric_of_outcome(outcome));
    if (done) post([done = std::move(done), outcome]() mutable { done(outcome); });
}

bool InProcessEndpoint::post(UniqueFunction<void()> action) {
    const std::scoped_lock lock{mutex_};
    if (runtime_ != nullptr) runtime_->post(std::move(action));
    return runtime_ != nullptr;
}

std::optional<Instant> InProcessEndpoint::now() const {
    const std::scoped_lock lock{mutex_};
    return runtime_ != nullptr ? std::optional{runtime_->monotonic_now()} : std::nullopt;
}

// --- what arrives

template <class Deliver>
UniqueFunction<void()> InProcessEndpoint::in_turn(const char* dropped, Deliver deliver) {
    return [self = shared_from_this(), dropped, deliver = std::move(deliver)] {
        if (self->handler_ != nullptr)
            deliver();
        else if (dropped != nullptr)
            self->count(dropped);
    };
}

bool InProcessEndpoint::enqueue(UniqueFunction<void()>& task) {
    if (runtime_ == nullptr) return false;
    if (has_started_)
        runtime_->post(std::move(task));
    else
        before_start_.push_back(std::move(task));
    return true;
}

bool InProcessEndpoint::lock_and_enqueue(UniqueFunction<void()> task) {
    const std::scoped_lock lock{mutex_};
    return enqueue(task);
}

bool InProcessEndpoint::accept_message(const UniqueAddress& from, std::optional<Uid> to,
                                       const ClusterMessage& message) {
    static constexpr const char* dropped = "transport.messages.dropped.shutdown";
    auto deliver = [this, from, to, message] {
        if (to && *to != self_.uid()) return count("transport.messages.dropped.other_incarnation");
        if (has_quarantined(from)) return count("transport.messages.dropped.quarantined");
        handler_->on_message(from, message, runtime_->monotonic_now());
    };
    UniqueFunction<void()> task = in_turn(dropped, std::move(deliver));
    const std::scoped_lock lock{mutex_};
    if (runtime_ == nullptr || !has_started_ || !overtakes_tells(message)) return enqueue(task);
    heartbeats_->post(std::move(task));
    return true;
}

void InProcessEndpoint::accept_refusal(const Address& by) {
    lock_and_enqueue(in_turn(nullptr, [this, by] { handler_->on_connect_refused(by); }));
}

void InProcessEndpoint::accept_quarantine(const UniqueAddress& by, const UniqueAddress& of) {
    lock_and_enqueue(in_turn(nullptr, [this, by, of] {
        if (self_ == of) handler_->on_quarantined_by(by);
    }));
}

/// Converts a time of the sender to this node's clock.
muster::detail::AskTime InProcessEndpoint::to_local(const muster::detail::AskTime& time,
                                                    const InProcessEndpoint& from) const {
    if (!time) return {};
    const std::optional<Instant> there = from.now();
    const std::optional<Instant> here = now();
    if (!there || !here) return {};
    return {*here + (time.deadline - *there), time.timeout};
}

TellResult InProcessEndpoint::accept_tell(InProcessEndpoint& from, const Tell& tell, Done done) {
    const bool is_refusable = !tell.reply && is_refused_by_leaver(wire::handler_path_of(tell.target_path));
    // First, so that a leave waits for each tell that it has not refused.
    const bool needs_intake = is_refusable && &from != this;
    std::shared_ptr<void> intake = needs_intake ? intake_.lock() : nullptr;
    if ((needs_intake && !intake) || (is_refusable && refuses(from))) [[unlikely]] {
        from.finish_tell(TellResult::NoRoute, std::move(done));
        return TellResult::NoRoute;
    }

    const bool is_awaited = static_cast<bool>(done);
    // `kept` gets memory of its own when the closure is moved.
    auto deliver = [this, kept = KeptTell{tell}, sender = from.address(), time = to_local(tell.time, from),
                    is_awaited, declared = from.shapes(), intake = std::move(intake)] {
        heartbeats_->run_waiting();
        if (declared && declared->log_bytes() != 0) copy_shapes(sender, *declared);
        if (is_awaited)
            deliver_awaited(kept.view(), sender, time);
        else
            deliver_tell(kept.view(), sender, time);
        heartbeats_->end_long_iteration();
    };
    const std::size_t bytes = wire::tell_frame_bytes(tell);
    OverrunLines::Entry entry{&from, bytes, in_turn("transport.tells.dropped.shutdown", std::move(deliver)),
                              Done{}};
    if (is_awaited) {
        entry.done = [sender = from.shared_from_this(), call = std::move(done)](TellResult told) mutable {
            sender->finish_tell(told, std::move(call));
        };
        update_lines();
    }

    std::unique_lock lock{mutex_};
    if (is_closing_) entry.outcome = TellResult::NoRoute;
    const bool waits = !is_closing_ && lines_.try_keep(wire::handler_path_of(tell.target_path), entry,
                                                       runtime_->monotonic_now());
    const TellResult outcome = waits ? TellResult::Queued : entry.outcome;
    if (!waits && outcome == TellResult::Queued) enqueue(entry.delivery);
    const bool begins_polling = waits && polling_.insert(&from).second;
    lock.unlock();

    if (begins_polling)
        from.post(
            [self = shared_from_this(), sender = from.shared_from_this()] { self->poll_lines(sender); });
    if (!is_awaited)
        from.finish_tell(outcome, {});
    else if (!waits)
        entry.done(outcome);
    return outcome;
}

void InProcessEndpoint::copy_shapes(const UniqueAddress& from, const wire::ShapeDirectory& theirs) const {
    const std::shared_ptr<wire::ShapeDirectory> ours = shapes();
    if (!ours || ours.get() == &theirs) return;
    constexpr std::size_t step_bytes = std::size_t{64} << 10; // receive() is slow for longer parts
    // The nodes of one process share their types, so their logs stay far below the limit of the memory.
    for (std::size_t known = 0; (known = ours->received_bytes(from)) < theirs.log_bytes();)
        if (!ours->receive(from, known, theirs.log_from(known, step_bytes), true)) return;
}

void InProcessEndpoint::deliver_tell(const Tell& tell, const UniqueAddress& from,
                                     muster::detail::AskTime time) {
    if (has_quarantined(from)) return count("transport.tells.dropped.quarantined");
    if (!sink_) return count("transport.tells.dropped.no_sink");
    const ReceivedTell received{.target_path = tell.target_path,
                                .manifest = tell.manifest,
                                .sender_path = tell.sender_path,
                                .payload = tell.payload,
                                .payload_owner = tell.payload_owner,
                                .from = &from,
                                .trace_context = tell.trace_context,
                                .time = time};
    // The sink may destroy the transport.
    const std::shared_ptr<RemoteMessageSink> sink = sink_;
    Logger& log = runtime_->log();
    try {
        sink->deliver_batch({&received, 1});
        count("transport.tells.delivered");
    } catch (...) {
        count("transport.tells.dropped.sink_failed");
        log.error("transport.sink.failed", {},
                  {{"target", std::string{tell.target_path}}, {"error", what_of(std::current_exception())}});
    }
}

// --- tells that wait for a mailbox

void InProcessEndpoint::deliver_awaited(const Tell& tell, const UniqueAddress& from,
                                        muster::detail::AskTime time) {
    muster::detail::AwaitedDelivery awaited;
    deliver_tell(tell, from, time);
    if (!awaited.overrun()) return;
    const std::scoped_lock lock{mutex_};
    lines_.add_overrun(wire::handler_path_of(tell.target_path), awaited.overrun());
}

/// Posts the tells under the lock, so that no later tell overtakes them, and releases the lock.
void InProcessEndpoint::settle(OverrunLines::Settled tells, std::unique_lock<std::mutex>& lock) {
    for (OverrunLines::Entry& tell : tells)
        if (tell.outcome == TellResult::Queued) enqueue(tell.delivery);
    lock.unlock();
    for (OverrunLines::Entry& tell : tells)
        if (tell.done) tell.done(tell.outcome);
}

void InProcessEndpoint::update_lines() {
    std::unique_lock lock{mutex_};
    const std::vector<OverrunLines::Overrun> overruns = lines_.overruns();
    lock.unlock();
    for (const OverrunLines::Overrun& overrun : overruns) {
        const std::size_t bytes_left = overrun->bytes_left();
        lock.lock();
        if (is_closing_) return;
        settle(lines_.update(overrun, bytes_left, runtime_->monotonic_now()), lock);
    }
}

/// Runs on the sender's thread, so that a wait also ends if this node's loop is stuck.
void InProcessEndpoint::poll_lines(const std::shared_ptr<InProcessEndpoint>& sender) {
    update_lines();
    {
        const std::scoped_lock lock{mutex_};
        if (!lines_.has_tells_of(sender.get())) {
            polling_.erase(sender.get());
            return;
        }
    }
    const std::scoped_lock lock{sender->mutex_};
    if (net::Runtime* const runtime = sender->runtime_)
        runtime->schedule(runtime->monotonic_now() + overrun_poll_interval,
                          [self = shared_from_this(), sender] { self->poll_lines(sender); });
}

void InProcessEndpoint::withdraw_tells_of(const InProcessEndpoint& sender) {
    std::unique_lock lock{mutex_};
    polling_.erase(&sender);
    settle(lines_.withdraw(&sender), lock);
}

} // namespace muster::transport
