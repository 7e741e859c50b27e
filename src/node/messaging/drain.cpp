// SPDX-License-Identifier: Apache-2.0
#include "drain.hpp"

#include "base/setting_limits.hpp"
#include "handler_mailbox.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

/// A Responder ends on any thread and without notice, which keeps a reply cheap.
constexpr std::chrono::milliseconds drain_poll_interval{2};

/// Keeps a token until its ask has ended, in whichever way.
class TokenAsker final : public detail::Completable<result<Answer>> {
public:
    explicit TokenAsker(mail::Token token) noexcept : token_(std::move(token)) {}
    void complete(result<Answer> /*answer*/) override {
        if (!is_over_.exchange(true)) token_.reset();
    }
    bool is_over() const noexcept override { return is_over_; }

private:
    mail::Token token_;
    std::atomic<bool> is_over_{false};
};

} // namespace

void Drain::start(Instant deadline, UniqueFunction<void()> done) {
    if (is_over_) return;
    done_ = std::move(done);
    began_at_ = runtime_.monotonic_now();
    deadline_ = std::min(deadline_, deadline);
    await_deadline();
    begin_round();
}

void Drain::await_workers(UniqueFunction<void()> done) {
    done_ = std::move(done);
    began_at_ = runtime_.monotonic_now();
    messaging_.drain_workers([handled = token_for(&Drain::finish)] {});
}

void Drain::end_by(Instant deadline) {
    if (is_over_ || deadline >= deadline_) return;
    deadline_ = deadline;
    if (began_at_) await_deadline();
}

void Drain::give_up_at(Instant time) {
    if (began_at_ && !is_over_) keep_until(time, token_for(&Drain::finish));
}

void Drain::await_deadline() {
    const mail::Token late = token_for(&Drain::finish);
    keep_until(deadline_, late);
    if (intake_ == Intake::Open) return;
    messaging_.drain_workers([late] {});
    keep_until(deadline_, token_for(&Drain::end_calls)); // a suspended call could hold `late` for ever
}

void Drain::end_calls() {
    if (cancelled_tells_) return;
    cancelled_tells_ = 0;
    port_.handlers.lock()->mailboxes_with_calls.for_each([this](const mail::Mailbox& mailbox) {
        if (mailbox.call_counts()) *cancelled_tells_ += mailbox.unfinished();
    });
    messaging_.end_calls();
}

void Drain::keep_until(Instant time, const mail::Token& token) {
    const Duration left = std::max(time - runtime_.monotonic_now(), Duration{});
    port_.loops.front()->call_after(std::chrono::ceil<std::chrono::milliseconds>(left), [token] {}).detach();
}

mail::Token Drain::token_for(Step step) {
    return mail::make_token([gate = port_.node.gate, weak = weak_from_this(), step] {
        gate->pass([&](net::Runtime& runtime) {
            runtime.post([weak, step] {
                if (const auto self = weak.lock(); self && !self->is_over_) ((*self).*step)();
            });
        });
    });
}

bool Drain::is_round_due() {
    if (intake_ == Intake::Open)
        return port_.mailbox_pauses.still_open() == 0 && port_.handler_responders.advance();
    closed_before_round_ = port_.responders.closed() + port_.mailbox_pauses.closed();
    if (opened() == closed_before_round_) return true;
    rounds_left_ = rounds;
    return false;
}

void Drain::begin_round() {
    LoopMessaging& loop = *port_.loops.front();
    if (!is_round_due())
        return loop.call_after(drain_poll_interval, [token = token_for(&Drain::begin_round)] {}).detach();

    const mail::Token handled = token_for(&Drain::pass_own_tells);
    messaging_.drain_workers([handled] {});
    loop.inbox()->from_loop().add(nullptr, handled);
    pass_mailboxes(Walk::OnExecutors, handled, MailboxList::walk_start);
    pass_mailboxes(Walk::WithCalls, handled, MailboxList::walk_start);
}

/// One step of the walk per loop iteration.
void Drain::pass_mailboxes(Walk walk, const mail::Token& token, std::size_t position) {
    const std::shared_ptr<const NodeHandlers> handlers = port_.handlers.lock();
    if (walk == Walk::OnExecutors) {
        for (const auto& mailbox : handlers->mailboxes_on_executors.step(position))
            mailbox->keep_while_busy(token);
    } else {
        for (const auto& mailbox : handlers->mailboxes_with_calls.step(position))
            static_cast<HandlerMailbox&>(*mailbox).keep_behind_calls(token);
    }
    if (position == 0) return;
    runtime_.schedule(runtime_.monotonic_now(), [weak = weak_from_this(), walk, token, position] {
        if (const auto self = weak.lock(); self && !self->is_over_)
            self->pass_mailboxes(walk, token, position);
    });
}

/// The transport carries no token, but an ask to this node waits behind the tells to it.
void Drain::pass_own_tells() {
    const UniqueAddress self = port_.node.transport->self();
    if (port_.node.transport->traffic(self.address()).waiting_bytes == 0) return end_round();
    messaging_.ask(ActorAddress::of(self.address(), version_path).value(), {}, setting_duration_max,
                   std::make_shared<TokenAsker>(token_for(&Drain::end_round)), Messaging::Send::WhenRoom);
}

void Drain::end_round() {
    rounds_left_ = intake_ == Intake::Open || opened() == closed_before_round_ ? rounds_left_ - 1 : rounds;
    if (rounds_left_ != 0) return begin_round();
    finish();
}

void Drain::finish() {
    is_over_ = true;
    std::exchange(done_, {})();
}

std::size_t Drain::unfinished_tells() const {
    std::size_t tells = cancelled_tells_.value_or(0);
    port_.handlers.lock()->for_each_mailbox([&](const mail::Mailbox& mailbox) {
        if (!cancelled_tells_ || !mailbox.call_counts()) tells += mailbox.unfinished();
    });
    return tells;
}

void Drain::stop() {
    is_over_ = true;
    done_ = {};
    const std::size_t tells = unfinished_tells();
    const std::uint64_t responders = port_.responders.still_open();
    if (tells == 0 && responders == 0) return;

    runtime_.metrics().counter("node.drain.unfinished.tells").add(tells);
    runtime_.metrics().counter("node.drain.unfinished.responders").add(responders);
    runtime_.log().warning(
        "node.drain.incomplete", {},
        {{"tells", std::to_string(tells)},
         {"responders", std::to_string(responders)},
         {"advice",
          "the node stops sending before this work is done; the shutdown phase "
          "before-actor-system-terminate, quarantine-removed-after and exit-deadline limit the wait"}});
}

} // namespace muster
