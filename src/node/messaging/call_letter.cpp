// SPDX-License-Identifier: Apache-2.0
#include "call_letter.hpp"

#include "wire/ask_path.hpp"
#include <cstring>
#include <utility>

namespace muster {

void CallLetter::assign(const ReceivedTell& tell, const mail::Origin& origin) {
    const bool shares = tell.payload_owner != nullptr || tell.payload.size() > mail::Letter::inline_bytes_max;
    const std::size_t bytes = (shares ? 0 : tell.payload.size()) + mail::Letter::text_bytes_of(tell);
    if (bytes_.size() < bytes) bytes_.resize(bytes);
    if (shares) shared_payload_ = tell.retain();
    origin_ = origin.shared_from_this();
    if (origin.runs) origin.runs->fetch_add(1, std::memory_order_relaxed);

    std::byte* out = bytes_.data();
    const auto copy = [&out](std::span<const std::byte> part) {
        if (!part.empty()) std::memcpy(out, part.data(), part.size());
        return std::span<const std::byte>{std::exchange(out, out + part.size()), part.size()};
    };
    const auto copy_text = [&copy](std::string_view text) {
        return std::string_view{reinterpret_cast<const char*>(copy(std::as_bytes(std::span{text})).data()),
                                text.size()};
    };
    const auto copy_path = [&](std::string_view path) {
        const std::string_view copied = copy_text(path);
        if (tell.ask.digits != nullptr && wire::ends_with_number(path, tell.ask))
            tell_.ask = {copied.data() + (tell.ask.digits - path.data()), tell.ask.value};
        return copied;
    };
    tell_.ask = {};
    tell_.payload = shares ? shared_payload_.bytes() : copy(tell.payload);
    tell_.payload_owner = shared_payload_.owner();
    tell_.target_path = copy_path(tell.target_path);
    tell_.manifest = copy_text(tell.manifest);
    tell_.sender_path = tell.sender_path ? std::optional{copy_path(*tell.sender_path)} : std::nullopt;
    tell_.trace_context = copy(tell.trace_context);
    tell_.from = origin.from ? &*origin.from : nullptr;
    tell_.gate = origin.gate ? &origin.gate : nullptr;
    tell_.time = tell.time;
}

void CallLetter::clear() noexcept {
    if (!origin_) return;
    if (origin_->runs) origin_->runs->fetch_sub(1, std::memory_order_release);
    origin_.reset();
    if (shared_payload_.owner() != nullptr) shared_payload_ = {};
    if (bytes_.size() > kept_bytes_max) std::vector<std::byte>{}.swap(bytes_);
}

} // namespace muster
