// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The flow control between a publishing and a subscribing node. No I/O and no clock.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::topics {

/// The 32-bit FNV-1a hash of a name. Topics with one key share their window.
enum class TopicKey : std::uint32_t {};
TopicKey key_of(std::string_view topic) noexcept;

/// The receipt of a mark: all earlier messages have reached the subscribers or their mailboxes.
struct HeldTopics {
    static constexpr std::size_t held_max = 500;

    bool holds_all = false;       ///< the shared mailbox is full, or more than held_max topics are held
    std::vector<TopicKey> held{}; ///< topics with a full mailbox, in ascending order

    std::string encode() const;
    /// Nothing for malformed bytes.
    static std::optional<HeldTopics> decode(std::string_view bytes);
    bool operator==(const HeldTopics&) const = default;
};

/// What a publisher has outstanding at one node. A mark follows the messages on their lane, so its receipt
/// also settles those that were lost with a session. One mark is in flight at a time.
///
/// While a topic has no room, a mark is in flight or mark_delay() asks for one.
class Window {
public:
    static constexpr std::chrono::milliseconds retry_delay{100};
    /// Covers a lost resume.
    static constexpr std::chrono::milliseconds poll_delay{1000};

    /// `bytes` limits each topic, and all messages without a receipt. Held topics stop when they have four
    /// times as much together. One message may exceed a limit.
    explicit Window(std::size_t bytes) noexcept : bytes_(bytes) {}

    bool has_room(TopicKey topic) const;
    /// What the topic has outstanding.
    std::size_t bytes_of(TopicKey topic) const {
        const auto found = shares_.find(topic);
        return found == shares_.end() ? 0 : found->second.unmarked + found->second.marked;
    }
    void charge(TopicKey topic, std::size_t bytes);

    /// When the next mark is due; nothing while none is needed.
    std::optional<std::chrono::milliseconds> mark_delay() const noexcept;
    void on_mark_sent();
    void on_receipt(const HeldTopics& receipt);
    void on_mark_failed() noexcept;
    /// The node says that a mailbox has room again.
    void on_resume() noexcept { is_resumed_ = true; }

private:
    struct Share {
        std::size_t unmarked = 0;
        std::size_t marked = 0;
        bool is_held = false;
    };

    std::size_t bytes_;
    std::map<TopicKey, Share> shares_; ///< none is empty
    std::size_t unmarked_ = 0;
    std::size_t unconfirmed_ = 0; ///< marked, and without a receipt
    std::size_t held_ = 0;        ///< as of the last receipt
    bool holds_all_ = false;
    bool is_marking_ = false;
    bool is_resumed_ = false;
};

} // namespace muster::topics
