// SPDX-License-Identifier: Apache-2.0
#include "letters.hpp"

#include "base/prefetch.hpp"
#include "mailbox.hpp"
#include "wire/ask_path.hpp"
#include "wire/recipient_gate.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace muster::detail::mail {
namespace {

static_assert(sizeof(Letter) + sizeof(Letter::AskPlace) + sizeof(AskTime) + Letter::shared_payload_bytes <=
              wire::HeldRecipients::overhead_bytes);

constexpr std::size_t first_block_bytes = 512;
constexpr std::size_t idle_block_bytes_max = 2048;

/// Empty if the number belongs to neither path.
std::optional<Letter::AskPlace> ask_place_of(const ReceivedTell& tell) noexcept {
    const std::string_view sender = tell.sender_path.value_or(std::string_view{});
    const auto offset_in = [&](std::string_view text) {
        return static_cast<std::size_t>(tell.ask.digits - text.data());
    };
    if (wire::ends_with_number(sender, tell.ask))
        return {{tell.ask.value, tell.target_path.size() + tell.manifest.size() + offset_in(sender)}};
    if (wire::ends_with_number(tell.target_path, tell.ask))
        return {{tell.ask.value, offset_in(tell.target_path)}};
    return std::nullopt;
}

/// For paths and small payloads, a call of memcpy costs more than the bytes.
[[gnu::always_inline]] inline std::byte* write_part(std::byte* out, const void* part,
                                                    std::size_t size) noexcept {
    const auto* const from = static_cast<const std::byte*>(part);
    if (size >= 16 && size <= 128) {
        for (std::size_t at = 0; at < size - 16; at += 16) std::memcpy(out + at, from + at, 16);
        std::memcpy(out + size - 16, from + size - 16, 16);
    } else if (size >= 8 && size < 16) {
        std::memcpy(out, from, 8);
        std::memcpy(out + size - 8, from + size - 8, 8);
    } else if (size != 0) {
        std::memcpy(out, from, size);
    }
    return out + size;
}

/// A few hung recipients would otherwise keep so much of the lane's memory that it got no more credit.
bool must_copy(const Mailbox* mailbox, const Origin& origin) noexcept {
    return mailbox != nullptr && mailbox->holds_only_recipient(origin) &&
           !origin.recipient_gate->lends_large_payloads();
}

} // namespace

std::shared_ptr<const Origin> make_origin(std::optional<UniqueAddress> from,
                                          std::shared_ptr<DeliveryGate> gate,
                                          std::shared_ptr<Delivery::Port> port,
                                          std::shared_ptr<RunCount> runs) {
    auto origin = std::make_shared<Origin>();
    origin->from = std::move(from);
    origin->gate = std::move(gate);
    origin->recipient_gate = dynamic_cast<wire::RecipientGate*>(origin->gate.get());
    origin->port = std::move(port);
    origin->runs = std::move(runs);
    return origin;
}

std::shared_ptr<const Origin> origin_of(const ReceivedTell& tell, std::shared_ptr<Delivery::Port> port,
                                        std::shared_ptr<RunCount> runs) {
    return make_origin(tell.from ? std::optional{*tell.from} : std::nullopt, tell.gate ? *tell.gate : nullptr,
                       std::move(port), std::move(runs));
}

void Letter::release() noexcept {
    if (kind == Kind::Shared && payload_owner) std::exchange(payload_owner, nullptr)->release();
    if (kind == Kind::HoldsToken) delete std::exchange(token, nullptr);
}

// NOLINTNEXTLINE(*-avoid-c-arrays): uninitialised storage
Block::Block(std::size_t capacity)
    : bytes_(std::make_unique_for_overwrite<std::byte[]>(capacity)), capacity_(capacity) {}

[[gnu::always_inline]] inline void Block::keep(const Origin& origin, std::size_t offset) {
    if (!runs_.empty() && runs_.back().origin.get() == &origin) return;
    runs_.push_back({origin.shared_from_this(), offset});
    if (origin.runs) origin.runs->fetch_add(1, std::memory_order_relaxed);
    next_run_at_ = end_of_run(first_run_);
}

std::size_t Block::end_of_run(std::size_t run) const noexcept {
    return run + 1 < runs_.size() ? runs_[run + 1].begin : SIZE_MAX;
}

void Block::end_first_run() noexcept {
    const Origin& origin = *runs_[first_run_++].origin;
    if (origin.runs) origin.runs->fetch_sub(1, std::memory_order_release);
    next_run_at_ = end_of_run(first_run_);
}

void Block::end_passed_runs() noexcept {
    while (begin_ >= next_run_at_) end_first_run();
}

Letter& Block::add(Mailbox* mailbox, const ReceivedTell& tell, const Origin& origin) {
    keep(origin, end_);
    std::byte* const start = bytes_.get() + end_;
    auto* const letter = new (start) Letter;
    std::byte* out = start + sizeof(Letter);
    if (const auto ask = tell.ask.digits ? ask_place_of(tell) : std::nullopt) {
        letter->has_ask = true;
        out = write_part(out, &*ask, sizeof *ask);
    }
    if (tell.time) {
        letter->has_time = true;
        out = write_part(out, &tell.time, sizeof tell.time);
    }
    const bool shares = wire::is_worth_sharing(tell) && !must_copy(mailbox, origin);
    if (shares || tell.payload.size() > Letter::inline_bytes_max) [[unlikely]] {
        const Slice payload = shares ? wire::queued_payload(tell) : Slice::copy_of(tell.payload);
        const Letter::SharedPayload bytes = payload.bytes();
        payload.owner()->retain();
        letter->payload_owner = payload.owner();
        letter->kind = Letter::Kind::Shared;
        letter->inline_bytes = Letter::shared_payload_bytes;
        out = write_part(out, &bytes, Letter::shared_payload_bytes);
        shared_bytes_ += bytes.size();
    } else {
        letter->inline_bytes = static_cast<std::uint16_t>(tell.payload.size());
        out = write_part(out, tell.payload.data(), tell.payload.size());
    }
    const std::string_view sender = tell.sender_path.value_or(std::string_view{});
    letter->mailbox = mailbox;
    letter->origin = &origin;
    letter->target_bytes = static_cast<std::uint32_t>(tell.target_path.size());
    letter->manifest_bytes = static_cast<std::uint32_t>(tell.manifest.size());
    letter->sender_bytes = static_cast<std::uint32_t>(sender.size());
    letter->trace_bytes = static_cast<std::uint32_t>(tell.trace_context.size());
    letter->has_sender = tell.sender_path.has_value();
    out = write_part(out, tell.target_path.data(), tell.target_path.size());
    out = write_part(out, tell.manifest.data(), tell.manifest.size());
    out = write_part(out, sender.data(), sender.size());
    out = write_part(out, tell.trace_context.data(), tell.trace_context.size());
    letter->size = static_cast<std::uint32_t>(Letter::padded(static_cast<std::size_t>(out - start)));
    end_ += letter->size;
    prefetch_for_appending(letter + 1);
    prefetch_for_appending(out);
    return *letter;
}

void Block::add(Mailbox* mailbox, Token token) {
    auto* const letter = new (bytes_.get() + end_) Letter;
    letter->token = new Token{std::move(token)};
    letter->mailbox = mailbox;
    letter->size = sizeof(Letter);
    letter->kind = Letter::Kind::HoldsToken;
    end_ += sizeof(Letter);
}

Letter& Block::adopt(Letter& letter) {
    if (letter.origin) keep(*letter.origin, end_);
    std::memcpy(bytes_.get() + end_, static_cast<const void*>(&letter), letter.size);
    Letter& moved = at(end_);
    end_ += letter.size;
    letter.kind = Letter::Kind::Inline;
    return moved;
}

void Block::adopt(Block& other, std::size_t first) {
    for (std::size_t run = other.first_run_; run < other.runs_.size(); ++run)
        if (other.end_of_run(run) > first)
            keep(*other.runs_[run].origin, end_ + std::max(other.runs_[run].begin, first) - first);
    std::memcpy(bytes_.get() + end_, other.bytes_.get() + first, other.end_ - first);
    end_ += other.end_ - first;
    other.end_ = first;
    shared_bytes_ += std::exchange(other.shared_bytes_, 0);
}

void Block::clear() noexcept {
    while (!is_empty()) pop();
    while (first_run_ < runs_.size()) end_first_run();
    begin_ = end_ = shared_bytes_ = first_run_ = 0;
    runs_.clear();
}

Block& LetterQueue::back(std::size_t size) {
    if (!blocks_.empty() && blocks_.back().room() >= size) return blocks_.back();
    const std::size_t grown = blocks_.empty() ? first_block_bytes : 4 * blocks_.back().capacity();
    if (!blocks_.empty() && blocks_.back().is_empty()) blocks_.pop_back();
    return blocks_.emplace_back(std::max(size, std::min(grown, Block::full_size)));
}

void LetterQueue::pop() noexcept {
    Block& block = blocks_.front();
    const std::size_t size = block.front().size;
    block.pop();
    if (!block.is_empty()) return;
    const bool is_kept = blocks_.size() == 1 &&
                         block.capacity() <= std::clamp(2 * size, idle_block_bytes_max, Block::full_size / 2);
    if (is_kept)
        block.clear();
    else
        blocks_.pop_front();
}

void LetterQueue::split_off_front(LetterQueue& out) {
    if (is_empty()) return;
    Block& block = blocks_.front();
    const std::size_t second = block.begin() + block.front().size;
    out.blocks_.splice(out.blocks_.end(), blocks_, blocks_.begin());
    if (second < block.used()) blocks_.emplace_front(block.used() - second).adopt(block, second);
}

void LetterQueue::append(LetterQueue& other) noexcept {
    if (other.is_empty()) return;
    if (!blocks_.empty() && blocks_.back().is_empty()) blocks_.pop_back();
    blocks_.splice(blocks_.end(), other.blocks_);
}

} // namespace muster::detail::mail
