// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Batch: what one turn has done, or several turns that commit together.
#include "sharding/actors/stored/send_wakes.hpp"
#include "sharding/actors/stored/stored_row.hpp"
#include "sharding/actors/turns/transaction.hpp"

namespace muster::sharding {

struct Batch {
    std::size_t rows() const noexcept { return own_rows.size() + sends.size(); }

    std::map<std::string, ReminderChange> own_rows; ///< by name
    /// The reminders that on_start has set, until they are compared with the stored ones.
    std::map<std::string, ReminderMessage> start_reminders;
    std::vector<SendWakes::Send> sends;
    std::vector<Transaction::Output> outputs;
    std::size_t bytes = 0;
    std::size_t tells = 0; ///< that it has handled
    bool has_state = false;
    bool erases = false;
};

} // namespace muster::sharding
