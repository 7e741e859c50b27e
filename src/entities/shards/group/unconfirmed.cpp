// SPDX-License-Identifier: Apache-2.0
#include "unconfirmed.hpp"

#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include "base/prefetch.hpp"
#include <algorithm>

namespace muster::sharding {

[[gnu::always_inline]] inline std::byte* Unconfirmed::add_record(const Tell& tell, Envelope& envelope,
                                                                 std::size_t body_bytes) {
    static_assert(trace_context_bytes_max <= UINT8_MAX);
    const std::string_view sender = tell.sender_path.value_or(std::string_view{});
    const Header header{.ask = tell.ask.value,
                        .sent_at = envelope.sent_at,
                        .manifest = static_cast<std::uint32_t>(tell.manifest.size()),
                        .sender = static_cast<std::uint32_t>(sender.size()),
                        .body = static_cast<std::uint32_t>(body_bytes),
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
    return wire::put_bytes(out, tell.trace_context);
}

std::span<const std::byte> Unconfirmed::add(const Tell& tell, Envelope& envelope) {
    const std::size_t bytes = envelope.bytes();
    std::byte* const out = add_record(tell, envelope, bytes);
    envelope.write(out);
    prefetch_for_appending(out);
    prefetch_for_appending(out + bytes);
    return {out, bytes};
}

std::span<const std::byte> Unconfirmed::add_shared(const Tell& tell, Envelope& envelope, const Slice& large) {
    MUSTER_ENSURE(large.size() == envelope.payload.size() && has_room_for_margins(envelope.key, large),
                  "a shared payload has margins");
    const std::byte* const begin = large.data() - envelope.key.size() - Envelope::header_bytes;
    const Reference reference{.buffer = large.owner(),
                              .offset = static_cast<std::uint32_t>(begin - large.owner()->data()),
                              .bytes = static_cast<std::uint32_t>(envelope.bytes())};
    std::memcpy(add_record(tell, envelope, sizeof reference), &reference, sizeof reference);
    reference.buffer->retain();
    shared_bytes_ += reference.bytes - sizeof reference;
    envelope.write_around_payload(reference.buffer->data() + reference.offset);
    return reference.envelope();
}

[[gnu::noinline]] void Unconfirmed::release(Records records, std::size_t count) noexcept {
    for (; count != 0 && shared_bytes_ != 0; --count) {
        const Header header = header_of(records);
        if (header.is_shared()) {
            const Reference reference = reference_of(records.first(header.bytes()));
            shared_bytes_ -= reference.bytes - sizeof reference;
            reference.buffer->release();
        }
        records = records.subspan(header.bytes());
    }
}

void Unconfirmed::make_room(std::size_t needed) {
    const Slice kept = block_.sub(begin_, end_ - begin_);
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
    release(records().last(newest_record_bytes()), 1);
    end_ = last_begin_;
    --size_;
}

void Unconfirmed::confirm(std::uint64_t sequence) noexcept {
    MUSTER_ENSURE(sequence <= last(), "only a message that has a number is confirmed");
    if (shared_bytes_ != 0 && sequence > confirmed_) [[unlikely]]
        release(records(), sequence - confirmed_);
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
    std::span<const std::byte> envelope{trace + header.trace, header.body};
    if (header.is_shared()) [[unlikely]]
        envelope = reference_of(records.first(header.bytes())).envelope();
    records = records.subspan(header.bytes());
    return {.manifest = {manifest, header.manifest},
            .payload = envelope,
            .sender_path =
                header.has_sender ? std::optional{std::string_view{sender, header.sender}} : std::nullopt,
            .trace_context = {trace, header.trace},
            .ask = {header.ask != 0 ? sender + header.digits_at : nullptr, header.ask}};
}

void Unconfirmed::check() const noexcept {
    MUSTER_ENSURE(begin_ <= end_ && end_ <= block_.size(), "the records lie in the block");
    Records rest = records();
    std::size_t sum = 0;
    for (std::size_t at = 0; at < std::min(size_, checked_items_max); ++at) {
        MUSTER_ENSURE(rest.size() >= sizeof(Header) && rest.size() >= header_of(rest).bytes(),
                      "each message of the window has a record");
        const Header header = header_of(rest);
        const std::span<const std::byte> bytes = pop(rest).payload;
        const std::optional<Envelope> envelope = Envelope::read(bytes);
        MUSTER_ENSURE(envelope && envelope->sequence == confirmed_ + at + 1, "the numbers have no gap");
        sum += header.bytes() - header.body + bytes.size();
    }
    MUSTER_ENSURE(size_ > checked_items_max ? sum < bytes() : sum == bytes(),
                  "the window's bytes are the sum of its messages");
}

} // namespace muster::sharding
