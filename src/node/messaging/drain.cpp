// SPDX-License-Identifier: Apache-2.0
#include "drain.hpp"

#include "base/setting_limits.hpp"
#include "handlers/handler_mailbox.hpp"
#include "wire/service_path.hpp"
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

/// The transport carries no token, but an ask to this node waits behind the tells to it.
void keep_behind_own_tells(const Messaging& messaging, mail::Token token) {
    ClusterTransport& transport = *messaging.port()->node.transport;
    const Address self = transport.self().address();
    if (transport.traffic(self).waiting_bytes == 0) return;
    messaging.ask(ActorAddress::of(self, version_path).value(), {}, setting_duration_max,
                  std::make_shared<TokenAsker>(std::move(token)), Messaging::Send::WhenRoom);
}

void Drain::start(UniqueFunction<void()> done) {
    done_ = std::move(done);
    begin_round();
}

mail::Token Drain::token_for(Step step) {
    return mail::make_token([gate = port_.node.gate, weak = weak_from_this(), step] {
        gate->pass([&](net::Runtime& runtime) {
            runtime.post([weak, step] {
                if (const auto self = weak.lock()) ((*self).*step)();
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
        if (const auto self = weak.lock()) self->pass_mailboxes(walk, token, position);
    });
}

void Drain::pass_own_tells() { keep_behind_own_tells(messaging_, token_for(&Drain::end_round)); }

void Drain::end_round() {
    rounds_left_ = intake_ == Intake::Open || opened() == closed_before_round_ ? rounds_left_ - 1 : rounds;
    if (rounds_left_ != 0) return begin_round();
    std::exchange(done_, {})();
}

} // namespace muster
