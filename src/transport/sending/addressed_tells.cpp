// SPDX-License-Identifier: Apache-2.0
#include "addressed_tells.hpp"

#include "base/actor_access.hpp"
#include "base/small_memory.hpp"
#include "wire/ask_path.hpp"
#include <muster/wire/frame.hpp>
#include <utility>

namespace muster::transport {

/// False if `text` is not the view of an address.
bool AddressedTells::hold(std::string_view text, std::string_view held_before) {
    if (text.data() == held_before.data() && text.size() == held_before.size()) return !text.empty();
    ActorAddress owner = muster::detail::ActorAccess::owner_of(text);
    if (owner.is_nobody()) return false;
    held_.push_back(std::move(owner));
    return true;
}

std::string_view AddressedTells::copy(std::string_view text) noexcept {
    std::byte* const out = chunk_->data() + used_;
    copy_small(out, std::as_bytes(std::span{text}));
    used_ += text.size();
    return {reinterpret_cast<const char*>(out), text.size()};
}

bool AddressedTells::add(const Tell& tell) {
    static constexpr Tell none{};
    const Tell& last = is_empty() ? none : tells_.back();
    if (!hold(tell.target_path, last.target_path)) return false;
    const bool has_last_manifest = same_text(tell.manifest, last.manifest);
    const bool copies_sender = tell.sender_path && !hold(*tell.sender_path, last.sender_path.value_or(""));
    if ((!has_last_manifest && !wire::is_utf8(tell.manifest)) ||
        (copies_sender && !wire::is_utf8(*tell.sender_path)))
        return false;
    if (!chunk_) chunk_ = outbox_.chunks()->take();
    if (chunk_->size() < bytes_max + frame_bytes_max) return false;

    const std::string_view payload = copy(Slice{tell.payload}.text());
    Tell kept{.target_path = tell.target_path,
              .manifest = has_last_manifest ? last.manifest : copy(tell.manifest),
              .payload = std::as_bytes(std::span{payload}),
              .sender_path = copies_sender ? copy(*tell.sender_path) : tell.sender_path,
              .time = tell.time};
    if (copies_sender && wire::ends_with_number(*tell.sender_path, tell.ask))
        kept.ask = {kept.sender_path->data() + (tell.ask.digits - tell.sender_path->data()), tell.ask.value};
    tells_.push_back(kept);
    return true;
}

AddressedTells::HandedOver AddressedTells::hand_over() {
    const Outbox::Puts puts =
        is_empty() ? Outbox::Puts{} : outbox_.put_interned(std::span{tells_}.subspan(handed_over_));
    outcome_.wakes = outcome_.wakes || puts.wake;
    // Those that have found no room, or a peer that takes no numbers, go as plain frames.
    for (handed_over_ += puts.tells; handed_over_ != tells_.size(); ++handed_over_) {
        const Outbox::Put put = outbox_.put_beyond_limit(tells_[handed_over_]);
        outcome_.wakes = outcome_.wakes || put == Outbox::Put::Wake;
        if (put == Outbox::Put::Closed) ++outcome_.lost;
    }
    tells_.clear();
    held_.clear();
    used_ = handed_over_ = 0;
    return std::exchange(outcome_, {});
}

void AddressedTells::release() noexcept {
    if (chunk_) std::exchange(chunk_, nullptr)->release();
}

} // namespace muster::transport
