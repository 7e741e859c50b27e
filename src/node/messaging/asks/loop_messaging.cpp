// SPDX-License-Identifier: Apache-2.0
#include "loop_messaging.hpp"

#include "ask_port.hpp"
#include "net/time_budget.hpp"
#include "node/messaging/common/lasting_executor.hpp"
#include "node/messaging/common/via_path.hpp"
#include "wire/shared_payloads.hpp"
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <utility>

namespace muster {
namespace {

constexpr std::uint64_t ask_place_mask = (std::uint64_t{1} << LoopMessaging::loop_shift) - 1;
/// Answers pause no lane. More than these pile up only for a worker that is stuck.
constexpr mail::Limits answer_limits{
    .tells_max = 4 * Asks::asks_max, .bytes_max = std::size_t{1} << 30U, .rejects = true};

boost::asio::execution_context& context_of(const boost::asio::any_io_executor& executor) {
    return boost::asio::query(executor, boost::asio::execution::context);
}

} // namespace

class LoopMessaging::Answers final : public mail::Mailbox {
public:
    Answers(LoopMessaging& loop, const AskPort& port)
        : Mailbox("the completion of an ask", loop.inbox(), answer_limits), loop_(loop), port_(port) {}

private:
    bool handle(const ReceivedTell& tell, const mail::Origin&, const mail::Caller&) noexcept override {
        const auto number = wire::ask_number(port_.own_path(tell.target_path), tell.ask);
        // Applications keep answers, and a small one must not keep a whole receive buffer.
        ReceivedTell answer = tell;
        if (tell.payload.size() < wire::referred_payload_bytes_min) answer.payload_owner = nullptr;
        if (number) loop_.answer(*number, answer, port_);
        return true;
    }
    void drop(const ReceivedTell&, const mail::Origin&, mail::Drop) override {
        port_.node.gate->pass([&](net::Runtime&) { port_.mailboxes.full->add(); });
    }
    void on_lane_paused(const mail::Origin&) override {}

    // The Origin of each letter keeps both.
    LoopMessaging& loop_;
    const AskPort& port_;
};

LoopMessaging::LoopMessaging(net::Runtime& runtime, std::shared_ptr<RuntimeGate> node, std::size_t index,
                             std::uint64_t first_ask, Asks::FailureObserver observer,
                             std::shared_ptr<AskDiagnosis> diagnosis)
    : runtime_(runtime), gate_(index == 0 ? node : context_gate(runtime)), executor_(runtime.executor()),
      lasting_executor_(LastingExecutor{runtime}), context_(&context_of(executor_)),
      holds_(net::LoopHolds::of(context_of(executor_))), index_(index),
      inbox_(std::make_shared<mail::Inbox>(gate_, std::move(node))), futures_(gate_, context_, index),
      asks_(runtime.metrics(), first_ask, Asks::asks_max, std::move(observer), std::move(diagnosis)) {}

bool LoopMessaging::post(UniqueFunction<void()> action) const {
    return gate_->pass([&](net::Runtime& runtime) { runtime.post(std::move(action)); });
}

bool LoopMessaging::is_running_here() const {
    bool is_here = false;
    gate_->pass([&](const net::Runtime& runtime) { is_here = runtime.in_runtime_thread(); });
    return is_here;
}

// --- asks

void LoopMessaging::open_answers(const AskPort& port) {
    answers_ = mail::Mailbox::make<Answers>(*this, port);
}

std::optional<std::uint64_t> LoopMessaging::add_ask(const ActorAddress& to, const PublishedState& members,
                                                    Instant deadline, Asks::Asker& asker, Asks::Kind kind,
                                                    bool is_local, Asks::Receipt receipt) {
    const auto added =
        asks_.add(to, uids_.find(members, to), deadline, asker, kind, is_local, std::move(receipt));
    if (!added) return std::nullopt;
    if (is_local && index_ == 0) count_local_asks(); // the LoopMonitor does that for the others
    if (added->is_next)
        post([weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->expire_asks();
        });
    return added->number | std::uint64_t{index_} << loop_shift;
}

std::pair<Asks::Asker, Instant> LoopMessaging::withdraw_ask(std::uint64_t number) {
    return asks_.withdraw(number & ask_place_mask);
}

/// A node takes a new uid if its first attempt to join fails.
const UniqueAddress& LoopMessaging::self(const PublishedState& members) {
    if (const std::uint64_t version = members.version(); std::exchange(self_version_, version) != version)
        [[unlikely]] {
        const auto state = members.state();
        if (state->self != self_) self_ = {state->self.address(), state->self.uid()};
    }
    return self_;
}

void LoopMessaging::set_ticket(std::uint64_t number, const WaitTicket& ticket) {
    asks_.set_ticket(number & ask_place_mask, ticket);
}

bool LoopMessaging::is_ask_pending(std::uint64_t number) { return asks_.is_pending(number & ask_place_mask); }

void LoopMessaging::fail_ask(std::uint64_t number, Error why) {
    asks_.fail(number & ask_place_mask, std::move(why));
}

void LoopMessaging::answer(std::uint64_t number, const ReceivedTell& tell, const AskPort& port) {
    if (tell.from == &self_) return asks_.answer(number & ask_place_mask, tell, Asks::From::AnyNode);
    const bool is_forwarded = (number & forwarded_ask_bit) != 0 && tell.from && port.may_forward(*tell.from);
    const std::uint64_t own_bits =
        std::uint64_t{index_} << loop_shift | (is_forwarded ? forwarded_ask_bit : 0);
    asks_.answer(number ^ own_bits, tell, is_forwarded ? Asks::From::AnyNode : Asks::From::AskedNode,
                 [&] { return tell.from && port.may_forward(*tell.from); });
}

void LoopMessaging::fail_asks(std::function<void(Asks&)> fail) {
    if (asks_.waiting() == 0) return;
    const auto end_asks = [weak = weak_from_this(), fail = std::move(fail)] {
        const auto self = weak.lock();
        if (!self) return;
        fail(self->asks_);
        if (self->asks_.has_unreported_failures()) self->post([self] { self->expire_asks(); });
    };
    if (!answers_) return end_asks();
    answers_->put_token(mail::make_token(end_asks));
}

void LoopMessaging::expire_asks() {
    if (!is_stopped())
        ask_timer_.set(runtime_, asks_.expire(runtime_.monotonic_now()).value_or(Instant::max()),
                       weak_from_this(), &LoopMessaging::expire_asks);
}

// --- timers

Registration LoopMessaging::call_after(Duration delay, SyncFunction<void()> callback) {
    auto call = std::make_shared<LaterCall>(std::move(callback));
    post([weak = weak_from_this(), call, delay] {
        const auto self = weak.lock();
        if (!self || self->is_stopped()) return;
        self->later_calls_.add(self->runtime_.monotonic_now() + delay, call);
        if (!self->are_later_calls_paused_) self->make_later_calls();
    });
    return Registration{std::move(call)};
}

void LoopMessaging::keep_for(Duration time, mail::Token token) {
    if (is_stopped()) return;
    keep_timer_ = runtime_.schedule(runtime_.monotonic_now() + time, [kept = std::move(token)] {});
}

/// Makes those that are due, and sets the timer for the next one.
void LoopMessaging::make_later_calls() {
    const Instant now = runtime_.monotonic_now();
    for (net::TimeBudget budget{&runtime_}; !is_stopped();) {
        are_later_calls_paused_ = budget.is_over();
        const auto call = are_later_calls_paused_ ? nullptr : later_calls_.take_due(now);
        if (!call) {
            const Instant due = are_later_calls_paused_ ? runtime_.monotonic_now()
                                                        : later_calls_.next().value_or(Instant::max());
            return later_timer_.set(runtime_, due, weak_from_this(), &LoopMessaging::make_later_calls);
        }
        const auto span = blocking_watch_.time([] { return LogFields{{"during", "call_after"}}; });
        if (!call->is_over.exchange(true)) call->callback();
    }
}

void LoopMessaging::end_timers() {
    ask_timer_.cancel(runtime_);
    later_timer_.cancel(runtime_);
    later_calls_.clear();
    if (keep_timer_ != net::TimerId::None) runtime_.cancel(std::exchange(keep_timer_, net::TimerId::None));
}

void LoopMessaging::stop() {
    if (is_stopped_.exchange(true)) return;
    refuse_tells();
    asks_.close();
    if (index_ == 0) return end_timers();
    post([self = shared_from_this()] { self->end_timers(); });
}

} // namespace muster
