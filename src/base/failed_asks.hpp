// SPDX-License-Identifier: Apache-2.0
#pragma once
/// FailedAsks: counts the application's failed plain asks by cause, and names their recipients in the log and
/// for management.
///
/// A recipient keeps its place in the table until none of its asks has failed for `kept_for`. So the table,
/// the log and the series of /metrics stay bounded however many recipients fail. It needs no timer.
#include "recent.hpp"
#include <muster/actor_address.hpp>
#include <muster/log.hpp>
#include <mutex>
#include <vector>

namespace muster::detail {

/// Thread-safe; time is passed in.
class FailedAsks {
public:
    /// Further recipients are counted together, as "others".
    static constexpr std::size_t recipients_max = 16;
    static constexpr std::chrono::minutes kept_for{2};
    /// A recipient's first failure is logged as information. Failures from so much later on are warnings.
    static constexpr std::chrono::seconds warn_after{1};
    static constexpr std::chrono::seconds warning_interval{10};

    /// Its texts are UTF-8.
    struct Recipient {
        std::string node;      ///< host and port, or "others"
        std::string path;      ///< empty for the others
        std::size_t place = 0; ///< in the table
        std::uint64_t total = 0;
        std::uint64_t recent = 0; ///< within recent_span()
        std::string example;      ///< of an error, with its recipient
    };

    /// Whether an ask that has failed so concerns the operator, and not only its caller.
    static bool is_problem(const Error& why) noexcept {
        return why != Errc::application && why != Errc::cancelled;
    }

    void note(const ActorAddress& to, const Error& why, Instant now, Metrics& metrics, Logger& log);
    /// Those with the most recent failures come first.
    std::vector<Recipient> read(Instant now);

private:
    struct Entry {
        Address node;
        std::string path;
        FailureTally failures;
        Instant kept_until = Instant::min();
        Instant next_record_at = Instant::min();
        std::uint64_t unlogged = 0;
    };
    Entry& entry_for(const Address& node, const std::string& path, Instant now);

    std::mutex mutex_;
    std::vector<Entry> entries_; ///< empty until the first failure; the last one is for the others
};

} // namespace muster::detail
