// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Received tells in a form that can cross to another thread.
#include <cstdint>
#include <memory>
#include <muster/wire/tell.hpp>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace muster::transport {

/// Tells of one sender, in order. It copies their texts, and keeps their payloads as a sink would, so the
/// transport's limits for kept payloads apply. One thread at a time.
class TellParcel {
public:
    explicit TellParcel(UniqueAddress from) noexcept : from_(std::move(from)) {}

    const UniqueAddress& from() const noexcept { return from_; }
    /// Returns by how much bytes() has grown, which is above 0.
    std::size_t add(const ReceivedTell& tell);
    std::size_t bytes() const noexcept { return bytes_; }

    /// How many tells read() has not given yet.
    std::size_t unread() const noexcept { return items_.size() - read_; }
    /// Fills the front of `out` with the next tells, and returns that part. The views are valid while the
    /// parcel is neither changed nor moved.
    std::span<ReceivedTell> read(std::span<ReceivedTell> out, const std::shared_ptr<DeliveryGate>& gate);
    /// Passes over the unread tells, and returns their number.
    std::size_t skip_rest() noexcept { return items_.size() - std::exchange(read_, items_.size()); }

private:
    /// Its texts follow each other in texts_, in the order of these fields.
    struct Item {
        Slice payload;
        std::size_t texts_at = 0;
        std::size_t target_bytes = 0;
        std::size_t manifest_bytes = 0;
        std::optional<std::size_t> sender_bytes;
        std::size_t trace_bytes = 0;
        std::optional<std::size_t> ask_digits_at; ///< from texts_at
        std::uint64_t ask_number = 0;
        muster::detail::AskTime time{};
    };

    UniqueAddress from_;
    std::vector<Item> items_;
    std::string texts_;
    std::size_t bytes_ = 0;
    std::size_t read_ = 0;
};

} // namespace muster::transport
