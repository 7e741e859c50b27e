// SPDX-License-Identifier: Apache-2.0
#include "call_letter.hpp"

#include "base/small_memory.hpp"
#include "wire/ask_path.hpp"
#include "wire/shared_payloads.hpp"
#include <utility>

namespace muster {
namespace {

/// Advances `out`.
template <class View>
[[gnu::always_inline]] inline View copy_part(std::byte*& out, View part) noexcept {
    const std::byte* const copied = std::exchange(out, copy_small(out, std::as_bytes(std::span{part})));
    return {reinterpret_cast<const typename View::value_type*>(copied), part.size()};
}

} // namespace

const ReceivedTell& CallLetter::copy(const ReceivedTell& tell, const mail::Origin& origin) {
    const bool shares =
        tell.payload.size() > mail::Letter::inline_bytes_max ||
        (tell.payload_owner != nullptr && tell.payload.size() >= wire::shared_payload_bytes_min);
    reserve((shares ? 0 : tell.payload.size()) + mail::Letter::text_bytes_of(tell), origin);
    std::byte* out = bytes_.data();
    if (shares) [[unlikely]] {
        shared_payload_ = tell.retain();
        needs_release_ = true;
    }
    tell_.payload = shares ? shared_payload_.bytes() : copy_part(out, tell.payload);
    tell_.payload_owner = shared_payload_.owner();
    copy_texts(tell, out);
    return tell_;
}

void CallLetter::keep() noexcept {
    if (borrowed_ != nullptr) {
        tell_.payload = {};
        tell_.payload_owner = nullptr;
        copy_texts(*borrowed_, bytes_.data());
    }
    if (!origin_->runs) return;
    origin_->runs->fetch_add(1, std::memory_order_relaxed);
    is_counted_ = needs_release_ = true;
}

void CallLetter::grow(std::size_t bytes, const mail::Origin& origin) {
    if (bytes_.size() < bytes) bytes_.resize(bytes);
    needs_release_ = bytes > kept_bytes_max;
    origin_ = origin.shared_from_this();
    tell_.from = origin.from ? &*origin.from : nullptr;
    tell_.gate = origin.gate ? &origin.gate : nullptr;
}

void CallLetter::copy_texts(const ReceivedTell& tell, std::byte* out) noexcept {
    tell_.target_path = copy_part(out, tell.target_path);
    tell_.manifest = copy_part(out, tell.manifest);
    tell_.sender_path = tell.sender_path ? std::optional{copy_part(out, *tell.sender_path)} : std::nullopt;
    tell_.trace_context = copy_part(out, tell.trace_context);
    tell_.time = tell.time;
    tell_.ask = {};
    if (tell.ask.digits == nullptr) return;
    const auto move_number = [&](std::string_view path, std::string_view copied) {
        if (wire::ends_with_number(path, tell.ask))
            tell_.ask = {copied.data() + (tell.ask.digits - path.data()), tell.ask.value};
    };
    move_number(tell.target_path, tell_.target_path);
    if (tell.sender_path && tell_.sender_path) move_number(*tell.sender_path, *tell_.sender_path);
}

void CallLetter::release() noexcept {
    needs_release_ = false;
    if (std::exchange(is_counted_, false)) origin_->runs->fetch_sub(1, std::memory_order_release);
    if (shared_payload_.owner() != nullptr) shared_payload_ = {};
    if (bytes_.size() > kept_bytes_max) std::vector<std::byte>{}.swap(bytes_);
}

} // namespace muster
