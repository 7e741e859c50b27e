// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Takes batches from the queue to the database, and decides what follows a failure.
#include "call_queue.hpp"
#include "database.hpp"

namespace muster::store {

/// One batch is under way at a time, and the calls that arrive meanwhile form the next. No call therefore
/// waits for a batch to fill. A batch with an unknown outcome is repeated: a write changes nothing twice, and
/// outcome_of() tells from the row what became of the first attempt.
class BatchRunner {
public:
    BatchRunner(CallQueue& queue, Database& database);
    /// Returns when the queue is closed.
    void run();

private:
    void run_round();
    void finish(Committed committed);
    /// False if the rest of the round must wait.
    bool recover(const Failure& failure, std::size_t calls_sent);
    void refuse_all(const Error& error);
    void defer_key_of(std::size_t call);

    CallQueue& queue_;
    Database& database_;
    const std::stop_token stop_;
    Jobs jobs_;     ///< of this round, not yet completed
    Jobs deferred_; ///< for the next round; each is older than the calls of its key in the queue
    /// Shrinks after a failure and doubles after a commit, which isolates a bad call in a few steps.
    std::size_t calls_max_ = batch_calls_max;
    int failures_in_a_row_ = 0;
};

} // namespace muster::store
