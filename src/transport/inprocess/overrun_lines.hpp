// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OverrunLines: the in-process tells that wait because a mailbox of their receiver has used up its reserve.
///
/// Such a mailbox would drop further tells. Each has a line here, with the paths that were seen to lead to
/// it. An awaited tell to one of those paths waits until the mailbox has made up for its overrun. A plain
/// tell waits only to stay behind a waiting tell of its own node. If the mailbox makes no progress for
/// stall_timeout, the awaited tells fail, so that handlers which await each other go on.
#include "base/awaited_delivery.hpp"
#include <chrono>
#include <cstddef>
#include <memory>
#include <muster/time.hpp>
#include <muster/transport/transport.hpp>
#include <muster/unique_function.hpp>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace muster::transport {

/// It does no I/O, calls nothing that it keeps, and is not thread-safe.
class OverrunLines {
public:
    static constexpr std::chrono::seconds stall_timeout{5};
    /// The tells of a line also fail once the first has waited this long, whatever the progress.
    static constexpr std::chrono::seconds wait_max{30};
    /// After a timeout, awaited tells fail for this long instead of waiting. Otherwise handlers that await
    /// each other would need a stall_timeout for each tell.
    static constexpr std::chrono::seconds refusal_time{1};
    /// Of one line. Beyond either an awaited tell fails, and a plain tell goes on to the full mailbox.
    static constexpr std::size_t tells_max = 65'536;
    static constexpr std::size_t bytes_max = std::size_t{64} << 20;
    /// Of one line. Beyond it the line is for all paths with their common prefix.
    static constexpr std::size_t paths_max = 256;
    /// Further mailboxes share the last line.
    static constexpr std::size_t lines_max = 256;

    using Overrun = std::shared_ptr<const muster::detail::MailboxOverrun>;
    struct Entry {
        const void* sender = nullptr; ///< only compared
        std::size_t bytes = 0;
        UniqueFunction<void()> delivery;
        UniqueFunction<void(TellResult)> done; ///< empty for a plain tell
        TellResult outcome = TellResult::Queued;
    };
    /// Tells that wait no longer, in order. The caller delivers those whose outcome is Queued.
    using Settled = std::vector<Entry>;

    /// A tell to `path` has caused `overrun`.
    void add_overrun(std::string_view path, Overrun overrun);
    /// True if `tell` waits, and was moved from. Otherwise its outcome is set.
    bool try_keep(std::string_view path, Entry& tell, Instant now);

    /// The caller measures these, and passes each result to update().
    std::vector<Overrun> overruns() const;
    Settled update(const Overrun& overrun, std::size_t bytes_left, Instant now);

    bool has_tells_of(const void* sender) const;
    /// For the end of a sender, or with null of the receiver: awaited tells fail, and plain ones go on.
    Settled withdraw(const void* sender);

private:
    struct Line {
        bool serves(std::string_view path) const;
        Settled take_all(TellResult outcome_of_awaited);

        Overrun overrun;
        std::size_t bytes_left = 0; ///< at the last update()
        std::set<std::string, std::less<>> paths;
        std::string common_prefix;

        std::vector<Entry> tells;
        std::set<const void*> senders; ///< of `tells`
        std::size_t bytes = 0;
        Instant waits_since{}; ///< these two count while tells wait
        Instant progress_at{};
        Instant refuses_until = Instant::min();
    };

    std::vector<std::unique_ptr<Line>> lines_;
};

} // namespace muster::transport
