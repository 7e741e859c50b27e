// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells to ActorAddresses that one thread keeps, and puts into an Outbox together.
#include "outbox.hpp"
#include <muster/actor_address.hpp>
#include <vector>

namespace muster::transport {

/// It holds the addresses instead of copying their texts, so the Outbox still recognises them by their
/// pointers. Not thread-safe.
class AddressedTells {
public:
    static constexpr std::size_t tells_max = 128;
    /// Of one tell, as a plain frame.
    static constexpr std::size_t frame_bytes_max = 4096;

    /// `outbox` outlives it.
    explicit AddressedTells(Outbox& outbox) noexcept : outbox_(outbox) {}
    ~AddressedTells() { release(); }
    AddressedTells(const AddressedTells&) = delete;
    AddressedTells& operator=(const AddressedTells&) = delete;

    bool is_empty() const noexcept { return tells_.empty(); }
    bool is_full() const noexcept { return tells_.size() == tells_max || used_ >= bytes_max; }
    /// For a tell without a trace context, within frame_bytes_max. False if its target is not the view of an
    /// address, or another text is not UTF-8.
    bool add(const Tell& tell);

    struct HandedOver {
        bool wakes = false;   ///< the caller has to wake the writer
        std::size_t lost = 0; ///< because the Outbox is closed
    };
    /// Whether there is room or not: they were accepted before.
    HandedOver hand_over();
    /// Returns the memory. It must be empty.
    void release() noexcept;

private:
    static constexpr std::size_t bytes_max = std::size_t{24} << 10;

    bool hold(std::string_view text, std::string_view held_before);
    std::string_view copy(std::string_view text) noexcept;

    Outbox& outbox_;
    Buffer* chunk_ = nullptr; ///< has the payloads and the copied texts
    std::size_t used_ = 0;
    std::vector<Tell> tells_;
    std::vector<ActorAddress> held_;
    // How far a hand_over() has come, so that the next one continues if it runs out of memory.
    std::size_t handed_over_ = 0;
    HandedOver outcome_;
};

} // namespace muster::transport
