// SPDX-License-Identifier: Apache-2.0
#include "encoded_ask.hpp"

#include "entities/runtime/turns/call_chain.hpp"
#include "entities/shards/group/large_payload.hpp"
#include "entities/shards/group/message_subject.hpp"

namespace muster::sharding {

EncodedAsk::EncodedAsk(const detail::ActorLink& link, std::string_view key,
                       const detail::ActorMessage& message, std::chrono::milliseconds timeout,
                       detail::ActorLink::Purpose purpose)
    : sender_(link.sender), manifest_(message.manifest), timeout_(timeout), trace_at_(key.size()),
      interleaves_(message.interleaves), has_idempotency_key_(!link.idempotency_key.empty()) {
    const auto trace = trace_context_for(link);
    payload_at_ = key.size() + trace.size();
    bytes_.resize(payload_at_);
    wire::put_bytes(wire::put_bytes(reinterpret_cast<std::byte*>(bytes_.data()), key), trace);
    if (auto ok = encode_request(bytes_, large_, link, key, message, timeout_, purpose); !ok)
        error_ = std::make_unique<Error>(std::move(ok).error());
}

EncodedAsk::EncodedAsk(const EncodedAsk& other)
    : sender_(other.sender_), error_(other.error_ ? std::make_unique<Error>(*other.error_) : nullptr),
      manifest_(other.manifest_), timeout_(other.timeout_), trace_at_(other.trace_at_),
      payload_at_(other.payload_at_), interleaves_(other.interleaves_),
      has_idempotency_key_(other.has_idempotency_key_),
      large_(other.large_.empty() ? Slice{} : copy_with_margins(other.key(), other.large_.bytes())) {
    bytes_.append(other.bytes_.begin(), other.bytes_.end());
}

std::unique_ptr<Error> EncodedAsk::take_refusal() {
    if (!error_ && sender_->paused_keys().refuses(key(), interleaves_)) [[unlikely]]
        error_ = std::make_unique<Error>(sender_->refuse_busy(key()));
    if (error_ && sender_) [[unlikely]]
        sender_->group().meter().note_failed_ask(*error_);
    return std::move(error_);
}

void EncodedAsk::send(const NodeInternals::Asker& asker) {
    const auto bytes = std::as_bytes(std::span{bytes_.data(), bytes_.size()});
    const Slice large = std::move(large_); // not kept until the reply
    Tell ask{.manifest = manifest_,
             .payload = bytes.subspan(payload_at_),
             .trace_context = bytes.first(payload_at_).subspan(trace_at_)};
    const Margins margins = use_large_payload(ask, large);
    Router& router = sender_->group().router();
    const std::size_t to = shard();
    const auto retrying = has_idempotency_key_ ? router.with_retries(to, asker, rewrite_for_retry) : nullptr;
    router.ask(to, key(), ask, timeout_, retrying ? retrying : asker, Router::Urgency::Ordinary, margins);
}

Error undecodable_reply(std::string_view type, std::string_view key, Error why) {
    why.advice = "its reply cannot be decoded: " + why.message();
    why.subject = fmt::format("key {} of {}", quoted_key(key), type);
    return why;
}

} // namespace muster::sharding
