// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The texts that a peer has given numbers on one connection (wire.md, Interned tells).
#include "memory_budget.hpp"
#include "small_text.hpp"
#include "wire/compact_tell.hpp"
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/wire/tell.hpp>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace muster::transport {

struct DefinedText {
    // Of the sink (ReceivedTell), one for each thing that the text can be to a tell: what the sink remembers
    // of a path must not come back as what it remembers of a manifest.
    std::uint64_t target_tag = 0;
    std::uint64_t manifest_tag = 0;
    std::uint64_t sender_tag = 0;
    std::optional<bool> may_send; ///< whether the peer may name it as a sender, once that was asked
    SmallText<36> text;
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
    /// Null when it was never defined. Its content is valid until the number is defined anew.
    DefinedText* find(std::uint32_t number) const noexcept {
        return number < texts_.size() ? texts_[number].get() : nullptr;
    }
    /// Whether there are too many to stay in the first-level cache beside a stream of tells.
    bool are_many() const noexcept { return texts_.size() > 256; }
    /// Starts to load the texts of these numbers, defined or not.
    void prefetch(std::span<const std::uint32_t> numbers) const noexcept;

    /// What a text is charged with beside its bytes and its place.
    static constexpr std::size_t overhead_bytes = wire::text_overhead_bytes - sizeof(void*);
    static_assert(sizeof(DefinedText) <= overhead_bytes);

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
    std::size_t credit_ = 0;                          // taken from credits_
    std::vector<std::unique_ptr<DefinedText>> texts_; // by number
};

} // namespace muster::transport
