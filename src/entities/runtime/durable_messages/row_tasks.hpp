// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Work on the rows of a key that runs no handler. The coroutines throw ErrorException. No commit of the key
/// may be under way, and no turn may begin one meanwhile.
#include "entities/runtime/store_access/row.hpp"
#include "send_queue.hpp"
#include <functional>

namespace muster::sharding {

/// How such a task writes. A commit raises the row's version, which would outrank a manual save that is under
/// way.
enum class RowWrites : std::uint8_t { InOneCommit, OneByOne };

/// Its last attempt has failed, or its entity did not start for it.
bool has_failed(const StoredMessage& message) noexcept;

/// An operator's decision about reminders or sends of one key.
struct Resolution {
    enum class Action : std::uint8_t {
        Retry,
        Discard,
        RetryFailing, ///< of many messages, which may be gone
    };
    static constexpr std::size_t names_max = 1024;

    Action action = Action::Retry;
    std::vector<std::string> names{}; ///< of their rows; one, except for RetryFailing
    bool is_forced = false;           ///< also for a message that is not failing
    /// Gets the manifests of the messages that it has changed. Errors: not_found, invalid_argument for the
    /// discard of one that is not failing, or that of the store.
    std::function<void(const result<std::vector<std::string>>&)> done{};
};

/// Calls `visit` for the reminders that are due by then, page by page, until it returns false. It only reads,
/// so turns may run meanwhile.
boost::asio::awaitable<void> visit_reminders(Row& row, WallTime due_by,
                                             std::function<bool(ReminderMessage)> visit);

boost::asio::awaitable<void> write_rows(Row& row, RowWrites writes, std::vector<ReminderChange> changes,
                                        WallTime now);

/// Calls `resolution.done` only on success.
boost::asio::awaitable<void> resolve(EntityPort& entity, Row& row, RowWrites writes, Resolution resolution);

/// The entity has failed to start. So the store offers its due reminders and its senders' first sends again
/// only after a pause, which grows as that after a failed attempt does. With `senders`, it reads no other.
boost::asio::awaitable<void> postpone_stored_messages(EntityPort& entity, Row& row, Error why,
                                                      std::optional<SenderSet> senders);

} // namespace muster::sharding
