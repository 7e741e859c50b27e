// SPDX-License-Identifier: Apache-2.0
#include "history.hpp"

namespace muster::metadata {

void History::push(std::string_view pairs, Instant now) {
    steps_.push_back(
        {static_cast<std::uint32_t>(text_.size()), static_cast<std::uint32_t>(pairs.size()), now});
    text_.insert(text_.end(), pairs.begin(), pairs.end());
    while (size() > changes_max || bytes() > bytes_max) ++forgotten_;
    if (forgotten_ > changes_max / 2 || text_.size() > bytes_max + bytes_max / 2) erase_forgotten();
}

void History::forget_old(Instant now) {
    while (size() != 0 && now - steps_[forgotten_].applied_at > age_max) ++forgotten_;
    if (forgotten_ != 0) erase_forgotten();
}

void History::erase_forgotten() {
    if (size() == 0) {
        *this = {};
        return;
    }
    const std::uint32_t erased = steps_[forgotten_].offset;
    text_.erase(text_.begin(), text_.begin() + erased);
    steps_.erase(steps_.begin(), steps_.begin() + static_cast<std::ptrdiff_t>(forgotten_));
    forgotten_ = 0;
    for (Step& step : steps_) step.offset -= erased;

    // A member that has slowed down does not keep the memory of its burst.
    if (text_.size() < text_.capacity() / 8) text_.shrink_to_fit();
    if (steps_.size() < steps_.capacity() / 8) steps_.shrink_to_fit();
}

} // namespace muster::metadata
