// SPDX-License-Identifier: Apache-2.0
#include "defined_texts.hpp"

#include "base/prefetch.hpp"
#include <algorithm>

namespace muster::transport {
namespace {

/// About 5000 recipients. Credit then doubles with each round trip for as long as the sender uses it up.
constexpr std::size_t text_credit_first = 512 * 1024;

} // namespace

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
    changed += text.size() + overhead_bytes + places * sizeof(void*);
    if (before) changed -= before->text.size() + overhead_bytes;
    // Only growth needs room, or a full budget would refuse a change of nothing.
    if (charge_of(after) <= charge_of(bytes_))
        budget_.give_back(charge_of(bytes_) - charge_of(after));
    else if (!budget_.take(charge_of(after) - charge_of(bytes_), acquainted))
        return Outcome::NoRoom;
    bytes_ = after;
    if (places) texts_.resize(std::size_t{number} + 1);
    if (!before) texts_[number] = std::make_unique<DefinedText>();
    DefinedText& defined = *texts_[number];
    defined.text.assign(text);
    defined.target_tag = defined.manifest_tag = defined.sender_tag = 0;
    defined.may_send.reset();
    return Outcome::Taken;
}

void DefinedTexts::prefetch(std::span<const std::uint32_t> numbers) const noexcept {
    for (const std::uint32_t number : numbers) {
        const DefinedText* const text = find(number);
        if (!text) continue;
        prefetch_line(text); // it may lie in two cache lines
        prefetch_line(reinterpret_cast<const char*>(text) + sizeof(DefinedText) - 1);
    }
}

} // namespace muster::transport
