// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OverrunLines queues the in-process tells to mailboxes that have used up their reserve. Such a mailbox
/// would drop further tells, and the in-process transport has no lane that the mailbox could pause.
///
/// Each such mailbox has a *line*: a queue, and the paths that were seen to lead to the mailbox. An awaited
/// tell to one of those paths waits until the mailbox has worked off its *overrun*, the bytes beyond the
/// reserve. A plain tell waits only to stay behind a waiting tell from the same node. If the mailbox makes no
/// progress for stall_timeout, the awaited tells fail, so that handlers which await each other go on.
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

/// The class does no I/O, never calls the callbacks that it stores, and is not thread-safe.
class OverrunLines {
public:
    static constexpr std::chrono::seconds stall_timeout{5};
    /// The tells of a line also fail once the first has waited this long, whatever the progress.
    static constexpr std::chrono::seconds wait_max{30};
    /// After a timeout, awaited tells fail for this long instead of waiting. Otherwise handlers that await
    /// each other would need a stall_timeout for each tell.
    static constexpr std::chrono::seconds refusal_time{1};
    /// The limits of one line. Beyond either limit an awaited tell fails, and a plain tell goes on to the
    /// full mailbox.
    static constexpr std::size_t tells_max = 65'536;
    static constexpr std::size_t bytes_max = std::size_t{64} << 20;
    /// The most paths of one line. From this number on, the line serves all paths with their common prefix.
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

    /// The caller measures the bytes left of each overrun, and passes each result to update().
    std::vector<Overrun> overruns() const;
    Settled update(const Overrun& overrun, std::size_t bytes_left, Instant now);

    bool has_tells_of(const void* sender) const;
    /// Call this when `sender` ends, or with null when the receiver ends. Awaited tells fail, and plain tells
    /// go on.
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
