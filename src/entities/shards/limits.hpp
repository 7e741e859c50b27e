// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The limits and intervals of sharding that depend on each other. The others stand where they are used.
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace muster::sharding::limits {

// --- the channel between two participants

inline constexpr std::size_t segment_bytes_max = std::size_t{32} << 10;
/// For all messages but states, which have a HandoverWindow.
inline constexpr std::size_t channel_window_bytes = std::size_t{256} << 10;
/// Above the SurveyReply of a host with ShardGroup::count_max shards.
inline constexpr std::size_t message_bytes_max = std::size_t{4} << 20;
/// Without an acknowledged byte. The time doubles with each stall in a row.
inline constexpr std::chrono::seconds stall_after_min{1};
inline constexpr std::chrono::seconds stall_after_max{8};
/// An acknowledgement waits this long for a message that can carry it.
inline constexpr std::chrono::milliseconds acknowledge_after{50};
/// The highest ShardGroupOptions::state_bytes_max.
inline constexpr std::size_t state_bytes_max = std::size_t{1} << 30;
/// A host accepts a state up to this size if it can allocate it.
inline constexpr std::uint64_t offer_bytes_max = std::uint64_t{1} << 46;
/// Of a state in one message.
inline constexpr std::size_t part_bytes_max = std::size_t{64} << 10;
inline constexpr std::size_t routes_per_message = 4096;
inline constexpr std::size_t encoded_route_bytes_max = 65;

static_assert(segment_bytes_max <= channel_window_bytes / 4, "a quarter of a window is acknowledged at once");
static_assert(part_bytes_max < message_bytes_max &&
                  routes_per_message * encoded_route_bytes_max < message_bytes_max,
              "a longer message breaks the channel");
static_assert(acknowledge_after < stall_after_min && stall_after_min <= stall_after_max,
              "a delayed acknowledgement is no stall");

// --- moves

/// Few shards pause at once, so that each pauses briefly.
inline constexpr std::size_t moves_at_once = 8;
/// Fewer do if they have more keys than this together.
inline constexpr std::size_t paused_keys = 8192;
inline constexpr std::chrono::milliseconds hail_timeout{500};
/// Without an acknowledged byte.
inline constexpr std::chrono::seconds offer_timeout{1};
/// A leaver that has no host for a state waits this long for a member that may be about to start the group,
/// or to leave as well.
inline constexpr std::chrono::seconds successor_wait{3};
/// A stall of this node counts against a target for two of these at most.
inline constexpr std::chrono::milliseconds watch_interval{100};
/// A move that takes longer no longer holds the others back.
inline constexpr std::chrono::seconds suggestion_timeout{30};
/// A sender that misses the farewell learns the routes from the heirs. Only its asks may fail.
inline constexpr std::chrono::seconds farewell_timeout{2};

static_assert(2 * watch_interval + acknowledge_after < hail_timeout && hail_timeout <= offer_timeout,
              "a stall of this node alone aborts no move");
static_assert(hail_timeout + offer_timeout < suggestion_timeout,
              "the owner gives a move up before the advisor");
static_assert(stall_after_min + 2 * acknowledge_after < farewell_timeout, "a lost farewell is sent again");

// --- routed messages

/// The most unconfirmed messages to one shard. From either limit on, tell() answers Full.
inline constexpr std::size_t window_messages = 4096;
inline constexpr std::size_t window_bytes = std::size_t{8} << 20;
/// Of the unconfirmed messages to all shards. Beyond it a shard's window shrinks to two receipts' worth.
inline constexpr std::size_t unconfirmed_bytes_max = std::size_t{64} << 20;
inline constexpr std::size_t messages_per_receipt = window_messages / 8;
inline constexpr std::size_t bytes_per_receipt_max = std::size_t{64} << 10;
/// What an ask counts at least in the reserve on top of a window, so that this also limits their number.
inline constexpr std::size_t reserved_ask_bytes_min = window_bytes / window_messages;
/// Beyond it a host drops the messages to a shard.
inline constexpr std::size_t shard_mailbox_bytes_max = std::size_t{1} << 30U;

static_assert(2 * messages_per_receipt <= window_messages && 2 * bytes_per_receipt_max <= window_bytes,
              "a full window has a receipt under way");
static_assert(2 * window_bytes <= unconfirmed_bytes_max, "one shard can fill its window");
static_assert(100 * window_bytes < shard_mailbox_bytes_max,
              "a hundred senders with full windows lose nothing");

// --- the letters that wait for a key of Actors

/// From either on, the senders are told to wait.
inline constexpr std::size_t busy_letters = 4096;
inline constexpr std::size_t busy_bytes = std::size_t{4} << 20;
/// Of the letters and suspended turns of a type on one loop. From the first on, tells stay in their senders'
/// windows and no ask waits. From the second on, no ask runs.
inline constexpr std::size_t loop_full_bytes = std::size_t{512} << 20;
inline constexpr std::size_t loop_bytes_max = std::size_t{640} << 20;
/// What a suspended turn counts, beside its message.
inline constexpr std::size_t turn_bytes = 1024;
inline constexpr std::uint64_t letters_per_notice = 256;

static_assert(busy_bytes + 60 * window_bytes < loop_full_bytes && loop_full_bytes < loop_bytes_max,
              "sixty senders that flood one key hold back no other key");
static_assert(letters_per_notice < window_messages, "a lost notice is repeated within a window");

} // namespace muster::sharding::limits
