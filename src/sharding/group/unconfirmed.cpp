// SPDX-License-Identifier: Apache-2.0
#include "unconfirmed.hpp"

#include "base/prefetch.hpp"
#include <algorithm>
#include <muster/ensure.hpp>

namespace muster::sharding {

std::span<const std::byte> Unconfirmed::add(const Tell& tell, Envelope& envelope) {
    static_assert(trace_context_bytes_max <= UINT8_MAX);
    const std::string_view sender = tell.sender_path.value_or(std::string_view{});
    const Header header{.ask = tell.ask.value,
                        .sent_at = envelope.sent_at,
                        .manifest = static_cast<std::uint32_t>(tell.manifest.size()),
                        .sender = static_cast<std::uint32_t>(sender.size()),
                        .envelope = static_cast<std::uint32_t>(envelope.bytes()),
                        .digits_at =
                            static_cast<std::uint16_t>(tell.ask.digits ? tell.ask.digits - sender.data() : 0),
                        .trace = static_cast<std::uint8_t>(tell.trace_context.size()),
                        .has_sender = tell.sender_path.has_value()};
    if (header.bytes() > block_.size() - end_) [[unlikely]]
        make_room(header.bytes());
    envelope.sequence = confirmed_ + ++size_;
    last_begin_ = std::exchange(end_, end_ + header.bytes());
    std::byte* out = block_.owner()->data() + last_begin_;
    std::memcpy(out, &header, sizeof header);
    out = wire::put_bytes(wire::put_bytes(out + sizeof header, tell.manifest), sender);
    out = wire::put_bytes(out, tell.trace_context);
    envelope.write(out);
    prefetch_for_appending(out);
    prefetch_for_appending(out + header.envelope);
    return {out, header.envelope};
}

void Unconfirmed::make_room(std::size_t needed) {
    const Slice kept = block_.sub(begin_, bytes());
    if (const std::size_t size = 2 * kept.size() + needed; size > block_.size()) {
        Buffer* const larger = Buffer::allocate(size);
        block_ = Slice::adopt(larger, {larger->data(), size});
    }
    if (!kept.empty()) std::memmove(block_.owner()->data(), kept.data(), kept.size());
    begin_ = 0;
    end_ = kept.size();
}

void Unconfirmed::take_back() noexcept {
    MUSTER_ENSURE(size_ > 0 && begin_ <= last_begin_ && last_begin_ < end_, "take_back() follows an add()");
    end_ = last_begin_;
    --size_;
}

void Unconfirmed::confirm(std::uint64_t sequence) noexcept {
    MUSTER_ENSURE(sequence <= last(), "only a message that has a number is confirmed");
    if (sequence == last()) {
        confirmed_ = sequence;
        begin_ = end_ = size_ = 0;
    }
    for (; confirmed_ < sequence; ++confirmed_, --size_) {
        begin_ += oldest().size();
        prefetch_line(block_.data() +
                      std::min(end_, begin_ + 8 * oldest().size())); // records are often alike
    }
    MUSTER_ENSURE(begin_ <= end_ && (size_ == 0) == (begin_ == end_), "the block holds size() records");
}

Tell Unconfirmed::pop(Records& records) noexcept {
    const Header header = header_of(records);
    const auto* const manifest = reinterpret_cast<const char*>(records.data()) + sizeof header;
    const char* const sender = manifest + header.manifest;
    const auto* const trace = reinterpret_cast<const std::byte*>(sender) + header.sender;
    records = records.subspan(header.bytes());
    return {.manifest = {manifest, header.manifest},
            .payload = {trace + header.trace, header.envelope},
            .sender_path =
                header.has_sender ? std::optional{std::string_view{sender, header.sender}} : std::nullopt,
            .trace_context = {trace, header.trace},
            .ask = {header.ask != 0 ? sender + header.digits_at : nullptr, header.ask}};
}

} // namespace muster::sharding
