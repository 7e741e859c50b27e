// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tell that a peer sends in parts (wire.md, Tells in parts).
#include "block_pool.hpp"
#include "memory_budget.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/buffer.hpp>
#include <muster/time.hpp>
#include <muster/wire/tell.hpp>
#include <optional>
#include <string_view>
#include <vector>

namespace muster::transport {

/// Puts parts where they belong in one block, which the sink then gets as it is. A link
/// has one tell in parts at a time, so nobody holds memory while it waits for more.
///
/// The budget may have no room for a member's tell: then its parts are kept as they come, which the peer's
/// credit bounds, until settle() finds room. A stranger's is refused.
///
/// A tell that makes too little progress can be *set aside*: it keeps its block, but gives its reservation
/// back, and then waits for room like a new one. It is charged for what has arrived, because the rest of
/// that block goes back to the system.
class Assembly {
public:
    /// A tell may take so long for each of these as a frame may.
    static constexpr std::size_t bytes_per_timeout = 16 * 1024 * 1024;
    /// A tell has stalled if less than one of so many equal parts of it has arrived within stall_time.
    static constexpr std::uint64_t progress_parts = 16;
    static constexpr Duration stall_time = std::chrono::milliseconds{200};
    /// A tell that has waited for its block has only this long to show that its sender still sends, by more
    /// bytes than its credit was. Otherwise each wave of frozen senders would cost another stall_time.
    static constexpr Duration probation_time = stall_time / 4;
    static constexpr std::uint64_t probation_bytes = 1024 * 1024;
    /// A waiting lane looks for room twice in this time, perhaps on another loop.
    static constexpr Duration give_way_time = std::chrono::milliseconds{10};

    enum class Outcome : std::uint8_t {
        More,
        Complete, ///< take() it
        NoRoom,   ///< a stranger's, and the budget is in use
        Wrong,    ///< no honest peer sends that: wrong() says what
    };

    /// `pool`, if any, outlives this.
    Assembly(MemoryBudget& budget, std::uint64_t tell_bytes_max, BlockPool* pool = nullptr) noexcept
        : budget_(budget), pool_(pool), tell_bytes_max_(tell_bytes_max) {}
    ~Assembly() { forget(); }
    Assembly(const Assembly&) = delete;
    Assembly& operator=(const Assembly&) = delete;

    Outcome add(const wire::TellPartView& part, bool acquainted, Instant now);
    /// Looks for room again, if a tell waits for it.
    Outcome settle(bool acquainted);
    /// Gives the reservation of a stalled tell back, if `aside` has room for the bytes that have arrived.
    /// A tell that still trickles may use only half of `aside`, which must outlive this object. Returns
    /// whether it did.
    bool set_aside_if_stalled(MemoryBudget& aside, Instant now) noexcept;
    /// The body of the frame that came in parts. The budget is not charged for it any more.
    Slice take() noexcept;
    /// What has come of a tell is given up. Whether there was any.
    bool forget() noexcept;

    std::string_view wrong() const noexcept { return wrong_; }
    bool is_under_way() const noexcept { return total_ != 0; }
    bool waits_for_room() const noexcept { return total_ != 0 && (block_ == nullptr || aside_ != nullptr); }
    /// Whether it has just been set aside, and must not settle() yet. A tell that trickles would otherwise
    /// take its reservation back before the one that waits for it.
    bool gives_way(Instant now) const noexcept { return aside_ != nullptr && now < gives_way_until_; }
    std::uint64_t total_bytes() const noexcept { return total_; }
    /// Whether the tell under way takes too long. `excused`: this node keeps its peer waiting.
    bool is_late(Instant now, Duration timeout, bool excused) noexcept;

private:
    Outcome refuse(std::string_view why) noexcept;
    Outcome begin(const wire::TellPartView& part, bool acquainted, Instant now);
    bool make_block(bool acquainted);
    Buffer* take_block(bool acquainted);
    void put(std::span<const std::byte> bytes) noexcept;
    void put_early() noexcept;
    void give_back() noexcept;
    Outcome outcome() const noexcept {
        return block_ != nullptr && filled_ == total_ ? Outcome::Complete : Outcome::More;
    }

    MemoryBudget& budget_;
    BlockPool* const pool_;
    const std::uint64_t tell_bytes_max_;
    std::uint64_t number_ = 0; ///< of the last tell that began
    std::uint64_t total_ = 0;  ///< 0: none is under way
    std::uint64_t came_ = 0;
    std::uint64_t filled_ = 0;      ///< of the block
    std::size_t reserved_ = 0;      ///< of the budget, or of aside_
    MemoryBudget* aside_ = nullptr; ///< not null while the tell is set aside
    /// When came_ was progress_mark_. Empty after a wait for the block, which is not the sender's fault.
    std::optional<Instant> progressed_at_;
    std::uint64_t progress_mark_ = 0;
    Instant last_fragment_at_{};
    Instant gives_way_until_{};
    bool is_on_probation_ = false;
    Buffer* block_ = nullptr;
    std::vector<Slice> early_; ///< came before there was a block
    Instant since_{};          ///< came_ was looked_at_
    std::uint64_t looked_at_ = 0;
    std::string_view wrong_;
};

} // namespace muster::transport
