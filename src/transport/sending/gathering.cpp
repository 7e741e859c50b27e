// SPDX-License-Identifier: Apache-2.0
#include "gathering.hpp"

#include "base/ensure.hpp"
#include <muster/wire/frame.hpp>
#include <utility>

namespace muster::transport {

using Role = InternTable::Role;

void Gathering::begin(std::size_t payload_bytes) {
    MUSTER_ENSURE(tells_ == 0 && payload_bytes <= payload_bytes_max, "begin() is for a first, small tell");
    if (has_place(payload_bytes)) return;
    release();
    chunk_ = outbox_.chunks()->take();
}

void Gathering::release() noexcept {
    if (chunk_) std::exchange(chunk_, nullptr)->release();
    begin_ = end_ = 0;
}

/// Makes head_ that of `tell`. False when a text has no number.
bool Gathering::prepare(const Tell& tell, std::size_t payload_bytes) {
    const Last before = std::exchange(last_, {});
    const Known* const target = find(before.target, Role::Target, tell.target_path);
    const Known* const manifest = target ? find(before.manifest, Role::Manifest, tell.manifest) : nullptr;
    if (!manifest) return false;
    const Known* sender = nullptr;
    if (tell.sender_path && !(sender = find(before.sender, Role::Sender, *tell.sender_path))) return false;
    head_ = {target->number, manifest->number, sender ? std::optional{sender->number} : std::nullopt,
             payload_bytes};
    last_ = {target, manifest, sender, payload_bytes};
    return true;
}

const Gathering::Known* Gathering::look_up(Role role, std::string_view text) {
    auto found = by_text_.find(text);
    if (found == by_text_.end()) {
        if (known_.size() == wire::interned_texts_max) {
            if (tells_ != 0) return nullptr;
            forget_texts();
        }
        const std::optional<std::uint32_t> number = outbox_.interned(role, text);
        if (!number) return nullptr;
        known_.push_back({std::string{text}, *number});
        found = by_text_.emplace(known_.back().text, &known_.back()).first;
    }
    Known& known = *found->second;
    if (!known.used) {
        // A number that another text had meanwhile says nothing in these frames.
        if (numbers_.test(known.number)) return nullptr;
        used_.push_back({known.number, known.text});
        numbers_.set(known.number);
        known.used = true;
    }
    return &known;
}

Gathering::HandedOver Gathering::hand_over() {
    if (tells_ == 0) return {};
    const Slice frames{{chunk_->data() + begin_, end_ - begin_}, chunk_};
    std::optional<Outbox::Put> put = outbox_.put_gathered(frames, tells_, used_);
    const bool renumbered = !put;
    if (!put) put = outbox_.put_gathered(spelled_out(frames.bytes()), tells_, {});
    if (frames.size() <= Outbox::gathered_copied_max)
        end_ = begin_;
    else
        begin_ = end_;
    if (renumbered) {
        forget_texts();
    } else {
        for (const Outbox::NumberedText& entry : used_) {
            by_text_.find(entry.text)->second->used = false;
            numbers_.reset(entry.number);
        }
        used_.clear();
        last_ = {};
    }
    return {std::exchange(tells_, 0), *put};
}

/// As plain tells, which any peer takes.
Slice Gathering::spelled_out(std::span<const std::byte> frames) const {
    std::vector<std::string_view> texts(wire::interned_texts_max);
    for (const Outbox::NumberedText& entry : used_) texts[entry.number] = entry.text;
    const auto for_each = [&](auto visit) {
        for (std::span<const std::byte> rest = frames; !rest.empty();) {
            const std::size_t bytes = wire::frame_header_bytes + wire::get_frame_length(rest.data());
            wire::InternedTellView view;
            MUSTER_ENSURE(wire::parse_tell(
                              rest.subspan(wire::frame_header_bytes, bytes - wire::frame_header_bytes), view),
                          "a batched tell can be parsed");
            Tell tell{texts[view.target], texts[view.manifest], view.payload, std::nullopt};
            if (view.sender) tell.sender_path = texts[*view.sender];
            visit(tell);
            rest = rest.subspan(bytes);
        }
    };
    std::size_t size = 0;
    for_each([&](const Tell& tell) { size += wire::tell_frame_bytes(tell); });
    Buffer* const buffer = Buffer::allocate(size);
    std::byte* out = buffer->data();
    for_each([&](const Tell& tell) { out = wire::write_tell(out, tell, wire::tell_frame_bytes(tell)); });
    return Slice::adopt(buffer, {buffer->data(), size});
}

void Gathering::forget_texts() noexcept {
    by_text_.clear();
    known_.clear();
    used_.clear();
    numbers_.reset();
    last_ = {};
}

} // namespace muster::transport
