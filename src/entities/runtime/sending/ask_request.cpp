// SPDX-License-Identifier: Apache-2.0
/// The library's part of an async_ask to an entity.
#include "encoded_ask.hpp"
#include "entities/runtime/turns/call.hpp"
#include "entities/shards/group/message_subject.hpp"
#include "entities/shards/group/named_ask.hpp"
#include <new>

namespace muster::detail {

Error ActorAsker::note_failure(Error why) const {
    if (type_size_ == 0 || is_over()) return why;
    sharding::name_recipient(why, type(), shard_, key());
    if (const auto group = std::static_pointer_cast<ShardGroup::Impl>(group_.lock()))
        group->meter().note_failed_ask(why);
    return why;
}

Error ActorAsker::bad_reply(Error why) const {
    return sharding::undecodable_reply(type(), key(), std::move(why));
}

AskRequest::AskRequest(const ActorLink& link, std::string_view key, const ActorMessage& message,
                       std::chrono::milliseconds timeout, bool is_awaited)
    : is_awaited_(is_awaited) {
    static_assert(sizeof(sharding::EncodedAsk) <= sizeof memory_);
    const auto purpose = is_awaited ? ActorLink::Purpose::AwaitedAsk : ActorLink::Purpose::Ask;
    ::new (memory_.data()) sharding::EncodedAsk(link, key, message, timeout, purpose);
}

AskRequest::AskRequest(const AskRequest& other) : is_awaited_(other.is_awaited_) {
    ::new (memory_.data()) sharding::EncodedAsk(other.ask());
}

AskRequest::AskRequest(AskRequest&& other) noexcept : is_awaited_(other.is_awaited_) {
    ::new (memory_.data()) sharding::EncodedAsk(std::move(other.ask()));
}

AskRequest& AskRequest::operator=(AskRequest other) noexcept {
    std::destroy_at(&ask());
    ::new (memory_.data()) sharding::EncodedAsk(std::move(other.ask()));
    is_awaited_ = other.is_awaited_;
    return *this;
}

AskRequest::~AskRequest() { std::destroy_at(&ask()); }

sharding::EncodedAsk& AskRequest::ask() noexcept {
    return *std::launder(reinterpret_cast<sharding::EncodedAsk*>(memory_.data()));
}

const sharding::EncodedAsk& AskRequest::ask() const noexcept {
    return *std::launder(reinterpret_cast<const sharding::EncodedAsk*>(memory_.data()));
}

void AskRequest::start(std::shared_ptr<ActorAsker> asker) && {
    if (is_awaited_) sharding::release_before_awaiting();
    const sharding::Call* const call = is_awaited_ ? nullptr : sharding::holding_call();
    if (call && ask().is_valid())
        return call->hold(
            [held = std::move(*this), waiting = std::move(asker)](const Error* failure) mutable {
                if (failure) return waiting->complete(*failure);
                std::move(held).start(std::move(waiting));
            });
    if (const auto refusal = ask().take_refusal()) [[unlikely]]
        return asker->complete(std::move(*refusal));

    // One byte more than is shown tells an error that the key was cut.
    constexpr std::size_t key_bytes = sharding::key_bytes_shown + 1;
    char* const names = asker->names_.data();
    const sharding::ActorSender& sender = ask().sender();
    asker->type_size_ = sender.group().options().name.copy(names, asker->names_.size() - key_bytes);
    asker->key_size_ = ask().key().copy(names + asker->type_size_, key_bytes);
    asker->shard_ = ask().shard();
    asker->group_ = sender.weak_group();
    ask().send(std::move(asker));
}

} // namespace muster::detail
