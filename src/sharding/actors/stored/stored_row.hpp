// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The three things that a key stores beside its state, and their rows: a stored format
/// (internals/actors.md, Stored messages).
#include <chrono>
#include <muster/sharding/entity_store.hpp>
#include <variant>

namespace muster::sharding {

/// A message that stays in the store until its turn has succeeded.
struct StoredMessage {
    std::string name{}; ///< of its row
    std::string manifest{};
    std::string payload{};
    std::uint64_t attempts = 0; ///< that have not succeeded
    WallTime next_attempt_at{};
    /// The bytes of a row that this release cannot decode. It is kept as it is, and never runs.
    std::optional<std::string> unreadable{};
};

struct ReminderMessage : StoredMessage {
    WallTime scheduled_at{};            ///< its time before any attempt postponed it
    std::chrono::milliseconds period{}; ///< 0: a single one
};

struct SentMessage : StoredMessage {
    /// The same for all sends of one sender.
    std::string_view sender() const noexcept;
};

struct KeptReply {
    std::string name{};     ///< of its row
    std::string manifest{}; ///< of the ask
    std::string bytes{};
    WallTime kept_at{};
    WallTime expires_at{};
};

using StoredRow = std::variant<ReminderMessage, SentMessage, KeptReply>;

StoredRow parse_row(StoredReminder row);
ReminderChange row_of(const ReminderMessage& reminder);
/// For a row of the committing key. A sender adds the recipient.
ReminderChange row_of(const SentMessage& send);
ReminderChange row_of(const KeptReply& reply);
inline ReminderChange removal_of(std::string name) { return {.name = std::move(name)}; }

/// What logs and metrics call its turn.
std::string title_of(const ReminderMessage& reminder);
std::string title_of(const SentMessage& send);

/// The result of SentMessage::sender() for that entity.
std::string sender_name(std::string_view type, std::string_view key);
/// A row's version rises across its owners, so the names of a sender's sends sort in their order.
std::string send_name(std::string sender, std::uint64_t version, std::uint64_t index);
std::string reply_name(std::string_view idempotency_key);

} // namespace muster::sharding
