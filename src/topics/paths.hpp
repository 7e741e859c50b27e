// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Where the messages of topics go (wire.md, Topics).
#include "wire/service_path.hpp"
#include <algorithm>
#include <array>
#include <muster/sharding/topics.hpp>
#include <string_view>

namespace muster::topics {

/// With the topic's name: the path that subscribers see.
inline constexpr std::string_view plain_front = "/system/topic/";
/// With its name: what the log calls a Topics::SharedMailbox.
inline constexpr std::string_view shared_mailbox_front = "/system/topic-mailbox/";
/// With the recipient's uid and the plain path: a message for one incarnation.
inline constexpr std::string_view addressed_front = publication_path_front;
inline constexpr std::string_view flow_path = "/temp/ask/muster/topic-flow";
static_assert(addressed_front.starts_with(topic_service_path_front) &&
                  flow_path.starts_with(topic_service_path_front),
              "the transport keeps a mark behind the messages that it stands for");

inline constexpr std::string_view mark_manifest = "muster.topics.mark";
inline constexpr std::string_view receipt_manifest = "muster.topics.receipt";
inline constexpr std::string_view resume_manifest = "muster.topics.resume";

inline Error topics_stopped() { return {Errc::closed, "topics", "they were stopped"}; }

inline constexpr std::size_t uid_digits = 16;
using UidText = std::array<char, uid_digits>;

inline UidText text_of(Uid uid) noexcept {
    UidText text{};
    auto bits = static_cast<std::uint64_t>(uid.value);
    for (std::size_t i = uid_digits; i-- > 0; bits >>= 4U) text[i] = "0123456789abcdef"[bits & 15U];
    return text;
}

/// A message for the subscribers of a valid topic, without allocation.
class TopicTell {
public:
    TopicTell(std::string_view topic, const Tell& message) noexcept : tell_(message) {
        std::ranges::copy(addressed_front, path_.data());
        char* const name = std::ranges::copy(plain_front, path_.data() + plain_at).out;
        end_ = std::ranges::copy(topic, name).out;
    }
    TopicTell(const TopicTell&) = delete;
    TopicTell& operator=(const TopicTell&) = delete;

    /// Valid until the next call.
    const Tell& to(Uid uid) noexcept {
        std::ranges::copy(text_of(uid), path_.data() + addressed_front.size());
        tell_.target_path = {path_.data(), end_};
        return tell_;
    }

private:
    static constexpr std::size_t plain_at = addressed_front.size() + uid_digits;

    std::array<char, plain_at + plain_front.size() + Topics::name_bytes_max> path_;
    char* end_ = nullptr;
    Tell tell_;
};

} // namespace muster::topics
