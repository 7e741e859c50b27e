// SPDX-License-Identifier: Apache-2.0
#include "defined_texts.hpp"

#include <algorithm>

namespace muster::transport {
namespace {

/// About 5000 recipients. Credit then doubles with each round trip for as long as the sender uses it up.
constexpr std::size_t text_credit_first = 512 * 1024;

/// A block grows in steps of so many words, so that a text of similar length reuses it.
constexpr std::size_t text_step_words = 4;

std::size_t text_words(std::size_t bytes) noexcept {
    constexpr std::size_t step = text_step_words * sizeof(std::uint64_t);
    return (bytes + step - 1) / step * text_step_words;
}

} // namespace

void DefinedText::assign(std::string_view text) {
    if (!block_ || text_words(text.size()) != text_words(size_))
        block_ = std::make_unique<std::uint64_t[]>(tags + text_words(text.size()));
    std::ranges::copy(text, reinterpret_cast<char*>(block_.get() + tags));
    size_ = static_cast<std::uint16_t>(text.size());
    *target_tag() = *manifest_tag() = *sender_tag() = 0;
    may_send_ = Verdict::Unknown;
    is_ask_front_ = wire::path_of(text) == wire::ask_path_front;
}

DefinedTexts::~DefinedTexts() {
    budget_.give_back(charge_of(bytes_));
    if (credits_) credits_->give_back(credit_);
}

void DefinedTexts::extend_credit() noexcept {
    if (!credits_ || texts_.size() < wire::interned_texts_max) return;
    const std::size_t wanted = std::min(2 * bytes_.wide + text_credit_first, credits_->share(true) / 2);
    if (wanted <= credit_ || !credits_->take(wanted - credit_, true)) return;
    const std::size_t charged = charge_of(bytes_);
    credit_ = wanted;
    budget_.give_back(charged - charge_of(bytes_));
}

DefinedTexts::Outcome DefinedTexts::define(std::uint32_t number, std::string_view text, bool acquainted) {
    if (number >= numbers_max()) return Outcome::NumberTooHigh;
    if (text.size() > wire::interned_text_bytes_max) return Outcome::TextTooLong;
    const std::size_t places = number < texts_.size() ? 0 : std::size_t{number} + 1 - texts_.size();
    const DefinedText* const before = find(number);
    Bytes after = bytes_;
    std::size_t& changed = number < wire::interned_texts_max ? after.narrow : after.wide;
    changed += text.size() + overhead_bytes + places * sizeof(DefinedText);
    if (before) changed -= before->view().size() + overhead_bytes;
    // Only growth needs room, or a full budget would refuse a change of nothing.
    if (charge_of(after) <= charge_of(bytes_))
        budget_.give_back(charge_of(bytes_) - charge_of(after));
    else if (!budget_.take(charge_of(after) - charge_of(bytes_), acquainted))
        return Outcome::NoRoom;
    bytes_ = after;
    if (places) texts_.resize(std::size_t{number} + 1);
    places_ = static_cast<std::uint32_t>(texts_.size());
    texts_[number].assign(text);
    return Outcome::Taken;
}

} // namespace muster::transport
