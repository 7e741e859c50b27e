// SPDX-License-Identifier: Apache-2.0
#include "call.hpp"

#include "call_chain.hpp"
#include "entities/runtime/common/encoded.hpp"
#include "entities/shards/group/message_subject.hpp"
#include "turn_owner.hpp"

namespace muster {
namespace sharding {
namespace {

thread_local const Call* current_call = nullptr;

Error unencodable_reply(const Error& cause) {
    return {cause.code, {}, "the reply cannot be encoded: " + cause.message()};
}

} // namespace

EntityLetter Incoming::keep() const {
    return {.manifest = std::string{manifest},
            .payload = std::string{payload},
            .chain = std::string{chain},
            .trace_context = std::string{trace_context},
            .asker = return_address(),
            .time = time};
}

ReturnAddress Incoming::return_address() const {
    if (ask) return ReturnAddress::of(*ask);
    return asker ? *asker : ReturnAddress{};
}

Call::Scope::Scope(const Call* call) noexcept : outer_(std::exchange(current_call, call)) {}

Call::Scope::~Scope() { current_call = outer_; }

const Call* Call::current() noexcept { return current_call; }

void Call::reply(detail::Encodable value) {
    if (!has_asker()) [[likely]]
        return;
    release_outputs();
    if (checker) [[unlikely]]
        if (const auto kept = checker->check_change(); !kept)
            return report(Trouble::TurnFailed, kept.error());
    const Encoded encoded{value};
    if (const auto& error = encoded.error()) return report(Trouble::TurnFailed, unencodable_reply(*error));
    if (transaction) return transaction->set_outcome(encoded.text());
    const auto send = [&encoded](const Delivery& ask) { ask.reply(encoded.tell(reply_manifest)); };
    if (message_.ask)
        send(*std::exchange(message_.ask, nullptr));
    else if (message_.asker->peer)
        std::exchange(message_.asker, nullptr)->as_delivery(context_->node, context_->message_path, send);
    else
        defer().reply(encoded.tell(reply_manifest));
}

void Call::fail(const Error& why) {
    if (!has_asker()) context_->report(Trouble::TurnFailed, key_, message_.manifest, why);
    fail_asker(why);
}

void Call::reject(const Error& why) {
    if (why == Errc::mismatch) return report(Trouble::Rejected, why);
    report(
        Trouble::Rejected,
        {why.code, {}, "message " + quoted_key(message_.manifest) + " cannot be decoded: " + why.message()});
}

Responder Call::defer() {
    if (const Delivery* const ask = std::exchange(message_.ask, nullptr)) return ask->responder();
    return message_.asker ? context_->responder(*std::exchange(message_.asker, nullptr)) : Responder{};
}

void Call::report(Trouble trouble, const Error& why) {
    context_->report(trouble, key_, message_.manifest, why);
    fail_asker(why);
}

void Call::interrupt(const Error& why) {
    if (!refusal_) defer().fail(interruption_by(why));
    report(Trouble::TurnAbandoned, why);
}

void Call::fail_asker(const Error& why) {
    release_outputs();
    if (!refusal_) refusal_ = std::make_unique<Error>(why);
    if (transaction) return transaction->set_outcome(why);
    defer().fail(for_asker(why));
}

void Call::hold(Transaction::Output output) const {
    if (transaction) return transaction->hold(std::move(output));
    held_.push_back(std::move(output));
}

void Call::release_held_outputs() const {
    const result<void> kept = checker->check_change();
    const std::optional<Error> failure = kept ? std::nullopt : std::optional{kept.error()};
    const Scope outside{nullptr}; // otherwise an output would be held again
    for (Transaction::Output& output : std::exchange(held_, {})) output(failure ? &*failure : nullptr);
}

void Call::append_ask_trailer(fmt::memory_buffer& out, const Call* call, std::chrono::milliseconds timeout,
                              std::string_view idempotency_key) {
    if (!call) return append_chain(out, {}, 0, {}, {}, timeout, idempotency_key);
    append_chain(out, call->message_.chain, call->id_, call->context_->options.name, call->key_, timeout,
                 idempotency_key);
}

} // namespace sharding

void detail::reply_later(Responder& responder, Encodable value) {
    if (!responder) return;
    if (const sharding::Call* const call = sharding::Call::current(); call && call->checker) [[unlikely]] {
        call->release_outputs();
        if (const auto kept = call->checker->check_change(); !kept)
            return fail_later(responder, kept.error());
    }
    const sharding::Encoded encoded{value};
    if (const auto& error = encoded.error()) return responder.fail(sharding::unencodable_reply(*error));
    responder.reply(encoded.tell(sharding::reply_manifest));
}

void detail::fail_later(Responder& responder, const Error& why) {
    if (const sharding::Call* const call = sharding::Call::current(); call && responder)
        call->release_outputs();
    responder.fail(sharding::for_asker(why));
}

} // namespace muster
