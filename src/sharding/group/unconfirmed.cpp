// SPDX-License-Identifier: Apache-2.0
#include "unconfirmed.hpp"

#include <algorithm>

namespace muster::sharding {

Unconfirmed::Header Unconfirmed::header_at(std::size_t offset) const noexcept {
    Header header;
    std::memcpy(&header, records_.data() + offset, sizeof header);
    return header;
}

std::span<const std::byte> Unconfirmed::add(const Tell& tell, Envelope& envelope,
                                            const std::shared_ptr<SentAsk>& ask) {
    const std::string_view sender = tell.sender_path.value_or(std::string_view{});
    const Header header{.manifest = static_cast<std::uint32_t>(tell.manifest.size()),
                        .sender = static_cast<std::uint32_t>(sender.size()),
                        .envelope = static_cast<std::uint32_t>(Envelope::overhead_bytes +
                                                               envelope.key.size() + envelope.payload.size()),
                        .trace = static_cast<std::uint16_t>(tell.trace_context.size()),
                        .has_sender = static_cast<std::uint16_t>(tell.sender_path.has_value())};
    // What may throw comes first, so that no record stays incomplete.
    if (const std::size_t needed = records_.size() + header.bytes(); needed > records_.capacity())
        records_.reserve(std::max(needed, 2 * records_.capacity()));
    envelope.sequence = last() + 1;
    if (ask) asks_.emplace_back(envelope.sequence, ask);
    ++size_;
    last_begin_ = records_.size();
    records_.append(reinterpret_cast<const char*>(&header), sizeof header).append(tell.manifest);
    if (!sender.empty()) records_.append(sender);
    if (header.trace != 0)
        records_.append(reinterpret_cast<const char*>(tell.trace_context.data()), header.trace);
    envelope.append_to(records_);
    return payload_of(records_).last(header.envelope);
}

void Unconfirmed::take_back() noexcept {
    if (!asks_.empty() && asks_.back().first == last()) asks_.pop_back();
    records_.resize(last_begin_);
    --size_;
}

void Unconfirmed::confirm(std::uint64_t sequence) {
    for (; confirmed_ < sequence; ++confirmed_, --size_) begin_ += header_at(begin_).bytes();
    asks_.erase(asks_.begin(),
                std::ranges::find_if(asks_, [sequence](const auto& ask) { return ask.first > sequence; }));
    if (size_ == 0) { // an idle shard keeps no memory
        std::string{}.swap(records_);
        decltype(asks_){}.swap(asks_);
        begin_ = 0;
    } else if (begin_ >= records_.size() / 2) {
        records_.erase(0, std::exchange(begin_, 0));
    }
}

void Unconfirmed::for_each(const Visitor& visit) const {
    auto ask = asks_.begin();
    for (std::size_t offset = begin_; offset < records_.size(); offset += header_at(offset).bytes()) {
        const Header header = header_at(offset);
        std::string_view rest = std::string_view{records_}.substr(offset + sizeof header);
        const auto take = [&rest](std::size_t bytes) {
            return std::exchange(rest, rest.substr(bytes)).substr(0, bytes);
        };
        Tell tell{.manifest = take(header.manifest)};
        if (header.has_sender != 0) tell.sender_path = take(header.sender);
        tell.trace_context = payload_of(take(header.trace));
        const Envelope envelope = Envelope::read(payload_of(take(header.envelope))).value();
        const bool is_ask = ask != asks_.end() && ask->first == envelope.sequence;
        const std::shared_ptr<SentAsk> sent = is_ask ? (ask++)->second.lock() : nullptr;
        if (sent || !is_ask) visit(tell, envelope, sent);
    }
}

} // namespace muster::sharding
