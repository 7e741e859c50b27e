// SPDX-License-Identifier: Apache-2.0
#include "shared_channel.hpp"

#include "base/ensure.hpp"
#include <utility>

namespace muster::sharding {
namespace {

/// Nothing unless `bytes` holds whole messages, all of which are Receipts.
std::optional<std::vector<Receipt>> only_receipts_in(std::string_view bytes, std::uint32_t shards) {
    std::vector<Receipt> all;
    while (!bytes.empty()) {
        const std::optional<std::string_view> encoded = Channel::take_message(bytes);
        const std::optional<Message> message = encoded ? decode_message(*encoded, shards) : std::nullopt;
        const auto* const some = message ? std::get_if<Receipts>(&*message) : nullptr;
        if (some == nullptr) return std::nullopt;
        all.insert(all.end(), some->receipts.begin(), some->receipts.end());
    }
    return all;
}

} // namespace

// --- the owner

void SharedChannel::put(std::string_view message) {
    const std::scoped_lock lock{mutex_};
    channel_.put(message);
    written_by_owner_ = channel_.written();
    owner_flushes_at_ = soon;
}

void SharedChannel::end_batch() {
    const std::scoped_lock lock{mutex_};
    channel_.end_batch();
}

std::vector<std::string> SharedChannel::receive(const Segment& segment, Instant now) {
    const std::scoped_lock lock{mutex_};
    std::vector<std::string> messages = channel_.receive(segment, now);
    has_unhandled_ = has_unhandled_ || !messages.empty();
    owner_flushes_at_ = soon;
    return messages;
}

void SharedChannel::on_greeted(Instant now) {
    const std::scoped_lock lock{mutex_};
    channel_.on_greeted(now);
    owner_flushes_at_ = soon;
}

SharedChannel::Flushed SharedChannel::flush(unsigned patience, Instant now, const Send& send) {
    const std::scoped_lock lock{mutex_};
    MUSTER_ENSURE(!is_closed_, "only a participant has a channel");
    patience_ = patience;
    has_unhandled_ = false;
    flush_channel(now, send);
    owner_flushes_at_ = channel_.next_due();
    MUSTER_ENSURE(owner_flushes_at_ > now, "a flush leaves no work that is due");
    return {std::exchange(is_stalled_, false), owner_flushes_at_};
}

bool SharedChannel::has_room() const {
    const std::scoped_lock lock{mutex_};
    return channel_.has_room();
}

bool SharedChannel::is_idle() const {
    const std::scoped_lock lock{mutex_};
    return channel_.is_idle();
}

bool SharedChannel::has_stalled() const {
    const std::scoped_lock lock{mutex_};
    return channel_.has_stalled();
}

std::uint64_t SharedChannel::written() const {
    const std::scoped_lock lock{mutex_};
    return channel_.written();
}

std::uint64_t SharedChannel::acknowledged() const {
    const std::scoped_lock lock{mutex_};
    return channel_.acknowledged();
}

void SharedChannel::close() {
    const std::scoped_lock lock{mutex_};
    is_closed_ = true;
    channel_ = {};
}

void SharedChannel::flush_channel(Instant now, const Send& send) {
    const bool has_stalled = channel_.flush(patience_, now, [&](Segment segment) {
        segment.from_instance = own_instance_;
        segment.to_instance = peer_instance_;
        return send(encode(segment));
    });
    is_stalled_ = is_stalled_ || has_stalled;
}

// --- guests

SharedChannel::Visit SharedChannel::send_receipts(const Receipts& receipts, Instant now, const Send& send) {
    const std::string encoded = encode(Message{receipts});
    const std::scoped_lock lock{mutex_};
    if (is_closed_) return {};
    channel_.put(encoded);
    // The owner decides when its own messages leave, and these receipts follow them.
    if (channel_.sent() < written_by_owner_) return {.is_done = true};
    return {true, flush_as_guest(now, send)};
}

SharedChannel::Visit SharedChannel::take_receipts(const Segment& segment, std::uint32_t shards, Instant now,
                                                  const Send& send, std::vector<Receipt>& taken) {
    const bool is_current = segment.from_instance == peer_instance_ && segment.to_instance == own_instance_;
    if (!is_current || segment.is_goodbye || segment.bytes.empty()) return {};
    const auto receipts = only_receipts_in(segment.bytes, shards);
    if (!receipts) return {};

    const std::scoped_lock lock{mutex_};
    if (is_closed_ || has_unhandled_ || !channel_.expects_message_at(segment.offset)) return {};
    const bool had_room = channel_.has_room();
    const std::uint64_t acknowledged_before = channel_.acknowledged();
    channel_.receive(segment, now);
    taken.insert(taken.end(), receipts->begin(), receipts->end());

    // Moves and farewells wait for the acknowledgement of the owner's messages, and for room.
    const bool owner_has_waited = acknowledged_before < written_by_owner_ || !had_room;
    if (owner_has_waited) return {true, std::exchange(owner_flushes_at_, soon) != soon};
    return {true, flush_as_guest(now, send)};
}

bool SharedChannel::flush_as_guest(Instant now, const Send& send) {
    flush_channel(now, send);
    if (!is_stalled_ && channel_.next_due() >= owner_flushes_at_) return false;
    return std::exchange(owner_flushes_at_, soon) != soon;
}

} // namespace muster::sharding
