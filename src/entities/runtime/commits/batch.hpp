// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Batch: what one turn has done, or several turns that commit together.
#include "entities/runtime/durable_messages/pass.hpp"
#include "entities/runtime/durable_messages/send_wakes.hpp"
#include "entities/runtime/store_access/row.hpp"
#include "entities/runtime/turns/transaction.hpp"
#include "handled_tells.hpp"

namespace muster::sharding {

struct Batch {
    std::size_t rows() const noexcept { return own_rows.size() + consumed_sends.size() + sends.size(); }
    /// For a row of the key itself.
    void add(ReminderChange change);
    /// It undoes the changes of reminders so far, and empties the kept replies.
    void erase_all();
    /// Names the sends, and returns all changes but the state.
    CheckedTurnChanges prepare_commit(const EntityPort& entity, const Row& row);
    /// For a pass that begins before the commit has ended.
    void note_in(Pass& pass) const;

    std::map<std::string, ReminderChange> own_rows{}; ///< by name
    /// The reminders that on_start has set, until they are compared with the stored ones.
    std::map<std::string, ReminderMessage> start_reminders{};
    std::vector<ReminderChange> due_rows{}; ///< RowSaving::StartRows::due; a pass does not skip these
    std::vector<std::string> consumed_sends{};
    std::vector<std::string> archived_replies{};
    std::vector<SendWakes::Send> sends{};
    std::vector<Transaction::Output> outputs{};
    HandledTells tells{};
    std::size_t bytes = 0;
    std::size_t actions = 0; ///< the outputs that are no replies
    bool has_start = false;  ///< the turn of on_start
    bool has_state = false;
    bool erases = false;
    bool erases_all = false;
    bool is_speculative = false; ///< it has only the turns of carried sends
    bool is_refused = false;     ///< with CommitVerdict::SendsChanged
};

} // namespace muster::sharding
