// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The latest changes of one member's metadata (protocol.md §25.1). A peer that lacks an older one gets a
/// snapshot. The changes share one block of text, and an empty history holds no memory.
#include <chrono>
#include <cstdint>
#include <muster/time.hpp>
#include <string_view>
#include <vector>

namespace muster::metadata {

class History {
public:
    /// Beyond these limits the oldest change is forgotten.
    static constexpr std::size_t changes_max = 1024;
    static constexpr std::size_t bytes_max = std::size_t{64} * 1024;
    static constexpr Duration age_max = std::chrono::seconds{1};

    void push(std::string_view pairs, Instant now);
    void forget_old(Instant now);

    /// The pairs of the first of the last `count` changes, valid until the history changes. Empty if it is
    /// forgotten or too old. `count` is at least 1.
    std::string_view first_of_last(std::uint64_t count, Instant now) const noexcept {
        if (count > size()) return {};
        const Step& step = steps_[steps_.size() - count];
        if (now - step.applied_at > age_max) return {};
        return {text_.data() + step.offset, step.bytes};
    }
    std::size_t size() const noexcept { return steps_.size() - forgotten_; }
    std::size_t bytes() const noexcept { return size() == 0 ? 0 : text_.size() - steps_[forgotten_].offset; }

private:
    struct Step {
        std::uint32_t offset; ///< in text_
        std::uint32_t bytes;
        Instant applied_at;
    };

    void erase_forgotten();

    std::vector<Step> steps_;
    std::vector<char> text_;
    std::size_t forgotten_ = 0; ///< the first steps, which are erased together
};

} // namespace muster::metadata
