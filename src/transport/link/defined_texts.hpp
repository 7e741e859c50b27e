// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The texts that a peer has given numbers on one connection (wire.md, Interned tells).
#include "base/prefetch.hpp"
#include "memory_budget.hpp"
#include "wire/compact_tell.hpp"
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/wire/tell.hpp>
#include <optional>
#include <string_view>
#include <vector>

namespace muster::transport {

/// An element of a flat table. A tell needs nothing else of it, unless the sink reads the text.
class DefinedText {
public:
    /// Resets the tags and `may_send`. Changes nothing if it throws.
    void assign(std::string_view text);
    bool is_defined() const noexcept { return block_ != nullptr; }
    std::string_view view() const noexcept {
        return {reinterpret_cast<const char*>(block_.get() + tags), size_};
    }
    /// Whether a number behind it makes the path of an ask.
    bool is_ask_front() const noexcept { return is_ask_front_; }

    // Of the sink (ReceivedTell), one for each thing that the text can be to a tell: what the sink remembers
    // of a path must not come back as what it remembers of a manifest.
    std::uint64_t* target_tag() noexcept { return &target_tag_; }
    std::uint64_t* manifest_tag() noexcept { return block_.get(); }
    std::uint64_t* sender_tag() noexcept { return block_.get() + 1; }

    /// Whether the peer may name it as a sender. `allows(text)` is asked once.
    template <class Allows>
    bool may_send(const Allows& allows) {
        if (may_send_ == Verdict::Yes) [[likely]]
            return true;
        if (may_send_ == Verdict::Unknown) may_send_ = allows(view()) ? Verdict::Yes : Verdict::No;
        return may_send_ == Verdict::Yes;
    }

private:
    enum class Verdict : std::uint8_t { Unknown, Yes, No };
    static constexpr std::size_t tags = 2;

    std::unique_ptr<std::uint64_t[]> block_; ///< two tags, then the text
    std::uint16_t size_ = 0;
    Verdict may_send_ = Verdict::Unknown;
    bool is_ask_front_ = false;
    std::uint64_t target_tag_ = 0;
};

/// Their memory counts against a budget of all links, except for wide numbers within the credit. Runtime's
/// thread.
class DefinedTexts {
public:
    enum class Outcome : std::uint8_t { Taken, NumberTooHigh, TextTooLong, NoRoom };

    explicit DefinedTexts(MemoryBudget& budget) noexcept : budget_(budget) {}
    ~DefinedTexts();
    DefinedTexts(const DefinedTexts&) = delete;
    DefinedTexts& operator=(const DefinedTexts&) = delete;

    /// Accepts wide numbers from now on. Their credit comes from `credits`, which outlives this.
    void widen(MemoryBudget& credits) noexcept { credits_ = &credits; }
    /// One more than the highest number that may be defined.
    std::uint32_t numbers_max() const noexcept {
        return credits_ ? wire::compact_texts_max : wire::interned_texts_max;
    }
    /// Keeps the credit ahead of its use, once the narrow numbers run out. One lane gets half of the budget
    /// at most.
    void extend_credit() noexcept;
    std::uint64_t credit() const noexcept { return credit_; }

    Outcome define(std::uint32_t number, std::string_view text, bool acquainted);
    Outcome define(const wire::Define& frame, bool acquainted) {
        return define(frame.number, frame.text, acquainted);
    }
    /// Null when it was never defined. Valid until the next define().
    DefinedText* find(std::uint32_t number) noexcept {
        return number < places_ && texts_[number].is_defined() ? &texts_[number] : nullptr;
    }
    const DefinedText* find(std::uint32_t number) const noexcept {
        return number < places_ && texts_[number].is_defined() ? &texts_[number] : nullptr;
    }
    /// Whether there are too many to stay in the nearer caches beside a stream of tells.
    bool are_many() const noexcept { return places_ > wire::interned_texts_max; }
    /// Starts to load the element of this number, defined or not.
    void prefetch(std::uint32_t number) const noexcept {
        if (number >= places_) return;
        prefetch_line(&texts_[number]); // it may lie in two cache lines
        prefetch_line(reinterpret_cast<const char*>(&texts_[number]) + sizeof(DefinedText) - 1);
    }

    /// What a text is charged with beside its bytes and its place.
    static constexpr std::size_t overhead_bytes = wire::text_overhead_bytes - sizeof(DefinedText);

private:
    struct Bytes {
        std::size_t narrow = 0;
        std::size_t wide = 0;
    };
    std::size_t charge_of(const Bytes& bytes) const noexcept {
        return bytes.narrow + (bytes.wide > credit_ ? bytes.wide - credit_ : 0);
    }

    MemoryBudget& budget_;
    MemoryBudget* credits_ = nullptr;
    Bytes bytes_;
    std::size_t credit_ = 0;         // taken from credits_
    std::vector<DefinedText> texts_; // by number
    std::uint32_t places_ = 0;       // texts_.size(), without a division
};

} // namespace muster::transport
