// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Responder and Answer: the two ends of a reply.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <muster/actor_address.hpp>
#include <muster/buffer.hpp>
#include <muster/error.hpp>
#include <optional>
#include <string>

namespace muster {

struct Tell;
enum class TellResult : std::uint8_t;

/// Replies to one ask after its handler has returned. Movable; it may outlive the node. Any thread, also
/// several at once: the first reply(), fail() or release() counts, and leaves it empty.
///
/// If it is destroyed or assigned to before that, the ask fails with Errc::closed, and is counted
/// (node.replies.abandoned).
class Responder {
public:
    struct State; ///< internal

    Responder() noexcept = default;
    Responder(Responder&& other) noexcept : state_(other.state_.exchange(nullptr)) {}
    Responder& operator=(Responder&& other) noexcept {
        if (State* const before = state_.exchange(other.state_.exchange(nullptr))) abandon(before);
        return *this;
    }
    ~Responder() {
        if (State* const state = state_.load(std::memory_order_acquire)) abandon(state);
    }

    /// As Delivery::reply, but a reply that waits for room does not pause the asking node. NoRoute if this
    /// is empty or the node has ended.
    TellResult reply(const Tell& answer);
    /// As Delivery::fail. Nothing if this is empty.
    void fail(const Error& why);
    /// Leaves the ask pending, and returns where its reply goes, as Delivery::sender(). Nobody if this is
    /// empty.
    ActorAddress release();
    /// As Delivery::time_left. Absent if this is empty. Unlike the other functions, it must not run while
    /// another thread empties this Responder.
    std::optional<std::chrono::milliseconds> time_left() const;
    /// Whether it has yet to reply. The asker may have timed out meanwhile.
    explicit operator bool() const noexcept { return state_.load(std::memory_order_acquire) != nullptr; }

private:
    explicit Responder(State* state) noexcept : state_(state) {}
    static void abandon(State* state) noexcept;

    std::atomic<State*> state_{nullptr}; ///< owned
};

/// The answer to a question.
struct Answer {
    std::string manifest;
    Slice payload; ///< shares the memory that it arrived in
    UniqueAddress from;
    std::uint8_t relay = 0; ///< set by muster
};

} // namespace muster
