// SPDX-License-Identifier: Apache-2.0
#include "tell_parcel.hpp"

#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <functional>

namespace muster::transport {
namespace {

std::optional<std::size_t> offset_in_text(std::string_view text, const char* position) noexcept {
    const std::less<> is_before;
    if (position == nullptr || is_before(position, text.data()) ||
        !is_before(position, std::to_address(text.end())))
        return std::nullopt;
    return static_cast<std::size_t>(position - text.data());
}

} // namespace

std::size_t TellParcel::add(const ReceivedTell& tell) {
    Item item{.payload = wire::queued_payload(tell),
              .texts_at = texts_.size(),
              .target_bytes = tell.target_path.size(),
              .manifest_bytes = tell.manifest.size(),
              .sender_bytes = std::nullopt,
              .trace_bytes = tell.trace_context.size(),
              .ask_digits_at = offset_in_text(tell.target_path, tell.ask.digits),
              .ask_number = tell.ask.value,
              .time = tell.time};
    texts_.append(tell.target_path).append(tell.manifest);
    if (tell.sender_path) {
        if (const auto digits_at = offset_in_text(*tell.sender_path, tell.ask.digits))
            item.ask_digits_at = texts_.size() - item.texts_at + *digits_at;
        item.sender_bytes = tell.sender_path->size();
        texts_.append(*tell.sender_path);
    }
    for (const std::byte byte : tell.trace_context) texts_.push_back(static_cast<char>(byte));

    const std::size_t added = sizeof(Item) + (texts_.size() - item.texts_at) + tell.payload.size();
    items_.push_back(std::move(item));
    bytes_ += added;
    return added;
}

std::span<ReceivedTell> TellParcel::read(std::span<ReceivedTell> out,
                                         const std::shared_ptr<DeliveryGate>& gate) {
    out = out.first(std::min(out.size(), unread()));
    for (ReceivedTell& tell : out) {
        const Item& item = items_[read_++];
        std::string_view rest = std::string_view{texts_}.substr(item.texts_at);
        const auto take = [&rest](std::size_t bytes) {
            const std::string_view text = rest.substr(0, bytes);
            rest.remove_prefix(bytes);
            return text;
        };

        tell = {.payload = item.payload.bytes(),
                .payload_owner = item.payload.owner(),
                .from = &from_,
                .gate = &gate,
                .time = item.time};
        if (item.ask_digits_at) tell.ask = {&rest[*item.ask_digits_at], item.ask_number};
        tell.target_path = take(item.target_bytes);
        tell.manifest = take(item.manifest_bytes);
        if (item.sender_bytes) tell.sender_path = take(*item.sender_bytes);
        tell.trace_context = std::as_bytes(std::span{rest.data(), item.trace_bytes});
    }
    return out;
}

} // namespace muster::transport
