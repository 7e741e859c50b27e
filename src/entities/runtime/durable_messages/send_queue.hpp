// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendQueue orders the sends that wait for one key, oldest first. A backlog may exceed the memory, so the
/// queue holds only a bounded part. The class does no I/O: it says what to read, and is given the pages
/// (internals/actors.md, Stored messages).
#include "stored_row.hpp"
#include <functional>
#include <list>
#include <map>
#include <set>
#include <span>

namespace muster::sharding {

using SenderSet = std::set<std::string, std::less<>>;
using MessageFilter = std::function<bool(const StoredMessage&)>;

/// The store has each sender's sends in their order, and knows nothing of their age. So SendQueue first
/// *surveys* the first sends of all senders, and then merges the senders' queues by the age of their heads.
class SendQueue {
public:
    /// A survey ends after this many senders, whose queues take about 12 MB.
    static constexpr std::size_t senders_max = 32'768;
    // Beyond either, the queues with the youngest heads drop their rows, and read them again when it is their
    // turn.
    static constexpr std::size_t rows_max = 32'768;
    static constexpr std::size_t bytes_max = std::size_t{16} << 20;

    /// The survey begins above that sender.
    explicit SendQueue(std::string after_sender) : surveyed_to_(std::move(after_sender)) {}

    // Before the first read, for the writes that it may not reflect yet.
    /// This send has run, and so have the earlier ones of its sender.
    void skip_through(std::string_view name);
    /// Also later: none of this sender's sends runs.
    void block(std::string_view sender);

    /// After those, and in place of the survey: it reads only these senders.
    void restrict_to(const SenderSet& senders);

    /// Whether next() has to wait for a read.
    bool needs_read() const noexcept;
    void add_to(WaitingRowQuery& query);
    /// `rows` are the sends of the query's page. A head whose next attempt is after `now` blocks its sender.
    void take(const WaitingRowQuery& query, std::span<StoredReminder> rows, bool is_cut, WallTime now);

    /// Null if it needs a read, or is empty.
    const SentMessage* next() const noexcept;
    SentMessage pop();
    /// The oldest of the senders' first sends in memory that matches, or null. The survey may be incomplete.
    const SentMessage* find_head(const MessageFilter& matches) const;
    bool is_surveyed() const noexcept { return is_surveyed_; }
    bool is_empty() const noexcept { return is_surveyed_ && order_.empty(); }

    /// Empty unless the survey has ended at senders_max. Then a further queue must begin above this sender.
    const std::string& last_sender() const noexcept { return surveyed_to_; }
    const SenderSet& blocked_senders() const noexcept { return blocked_; }
    /// Of those senders. Absent unless it has read them all.
    std::optional<std::size_t> blocked_sends() const noexcept;
    std::uint64_t blocked_bytes() const noexcept { return blocked_bytes_; } ///< of those that it has read
    std::size_t buffered_bytes() const noexcept { return bytes_; }

private:
    struct SenderQueue {
        std::list<SentMessage> rows;
        std::string taken_to;    ///< the name of the last send that has left it
        WallTime age{};          ///< of its head, or else of that send
        std::uint32_t share = 1; ///< the rows of its last read
        std::uint32_t row_bytes = 0;
        bool has_more = true;
    };
    using SenderQueues = std::map<std::string, SenderQueue, std::less<>>;

    void block_queue(std::string_view sender);
    SenderQueues::iterator queue_of(std::string_view sender);
    /// How many sends of one sender have lately left in a row.
    std::size_t burst() const noexcept { return std::max(burst_, last_burst_); }
    std::uint32_t next_share(const SenderQueue& queue) const noexcept;
    void append(std::string_view sender, std::span<StoredReminder> rows, bool has_more, WallTime now);
    void reorder(SenderQueues::iterator queue, WallTime age);
    void remove(SenderQueues::iterator queue);
    void drop_rows(SenderQueue& queue) noexcept;
    void shed();

    std::string surveyed_to_;
    bool is_surveyed_ = false;
    std::size_t surveyed_senders_ = 0;
    std::map<std::string, std::string, std::less<>> skipped_to_; ///< by sender, until its queue exists
    SenderQueues queues_;
    std::set<std::pair<WallTime, std::string_view>> order_; ///< the age and the sender of each queue
    std::size_t rows_ = 0;
    std::size_t bytes_ = 0;
    std::string burst_sender_;
    std::size_t burst_ = 0;
    std::size_t last_burst_ = 1;
    SenderSet blocked_;
    std::size_t blocked_sends_ = 0;
    std::uint64_t blocked_bytes_ = 0;
    bool has_unread_blocked_sends_ = false;
};

} // namespace muster::sharding
