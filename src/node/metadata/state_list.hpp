// SPDX-License-Identifier: Apache-2.0
#pragma once
/// States of members on their way to the application, which gets each as a MetadataChanged. The states of one
/// loop iteration share a few blocks of text, so an update needs no allocation of its own.
#include <algorithm>
#include <memory>
#include <muster/address.hpp>
#include <span>
#include <string_view>
#include <vector>

namespace muster::metadata {

struct MemberState {
    UniqueAddress member;
    std::string_view state; ///< see pairs.hpp
};

class StateList {
public:
    StateList() = default;
    StateList(StateList&&) noexcept = default;
    StateList& operator=(StateList&&) noexcept = default;

    /// Copies `state`.
    void push(const UniqueAddress& member, std::string_view state) {
        if (states_.empty()) states_.reserve(states_min);
        if (blocks_.empty() || state.size() > blocks_.back().capacity() - blocks_.back().size())
            blocks_.emplace_back().reserve(
                std::max(state.size(), states_.empty() ? first_block_bytes : block_bytes));

        std::vector<char>& block = blocks_.back();
        const auto copy = block.insert(block.end(), state.begin(), state.end());
        states_.push_back({member, {std::to_address(copy), state.size()}});
    }
    void erase_if(const auto& is_erased) { std::erase_if(states_, is_erased); }

    /// In the order of push().
    std::span<const MemberState> all() const noexcept { return states_; }

private:
    /// Most lists are short, and malloc is quickest up to 1 KiB.
    static constexpr std::size_t states_min = 32;
    static constexpr std::size_t first_block_bytes = 1024;
    static constexpr std::size_t block_bytes = std::size_t{16} * 1024;

    std::vector<MemberState> states_;
    std::vector<std::vector<char>> blocks_; ///< none grows beyond its capacity, so the text never moves
};

} // namespace muster::metadata
