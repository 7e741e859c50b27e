// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Claims of epochs, and the takeover barrier on top of them, for both sides (protocol.md §23.3).
#include "ledger.hpp"
#include <list>
#include <set>

namespace muster::ownership {

/// A value; time is passed in. Senders are members.
class Claims {
public:
    /// The leases that a takeover has to outlast, if not those of all removed members.
    struct Scope {
        std::vector<UniqueAddress> holders; ///< they reply, or their removal moves `removed_by`
        Instant removed_by{};
        Instant leases_end = Instant::max(); ///< of those removals, once all members have replied
    };
    struct Call {
        std::uint64_t id = 0;
        std::uint64_t floor = 0;
        bool takes_over = false; ///< waits for the leases of removed members
        Instant not_before = Instant::min();
        std::optional<Scope> scope{};
        /// While it waits for a removal margin: the View::digest() at which the members were first asked.
        std::optional<std::uint64_t> margin_members{};
    };
    struct Progress {
        std::uint64_t call = 0;
        std::uint64_t epoch = 0; ///< 0: the call waits for `remaining`
        Duration remaining{};
    };

    void add(Call call) { calls_.push_back(std::move(call)); }
    void cancel(std::uint64_t call);
    void note_epoch(std::uint64_t epoch) noexcept { epoch_max_ = std::max(epoch_max_, epoch); }
    /// A wait may have become shorter.
    void on_released() noexcept;
    void on_members_changed(bool has_removals, const View& view, Ledger& ledger, Instant now, Outbox& out);
    void on_claim(const UniqueAddress& from, const Message& claim, const View& view, Ledger& ledger,
                  Instant now, Outbox& out);
    void on_answer(const UniqueAddress& from, const Message& answer);
    /// Starts, repeats and ends rounds. Call it after every input, until it returns nothing.
    std::optional<Progress> advance(const View& view, Ledger& ledger, const Now& now, Outbox& out);

    std::uint64_t epoch_max() const noexcept { return epoch_max_; }
    /// When advance() has work without another input; Instant::max() if never.
    Instant due(const View& view) const noexcept;

private:
    /// One attempt of one call.
    struct Round {
        std::uint64_t call = 0;
        std::uint64_t epoch = 0;
        std::uint64_t members = 0;       ///< the digest in the latest Claim; 0 unless the call takes over
        std::uint64_t first_members = 0; ///< the digest at its start
        Instant repeat_at = Instant::min();
        unsigned sends = 0;
        bool is_refused = false;
        bool is_past_leases = false;       ///< those of the call's scope had run out before it began
        std::optional<Instant> retry_at{}; ///< after a refusal
        std::set<UniqueAddress> missing{};
        std::vector<UniqueAddress> answered{};
        std::map<Hash128, FormerLease> formers{};

        void add(std::span<const FormerLease> leases);
    };
    /// The latest claim of another member that this node has accepted.
    struct Accepted {
        std::uint64_t epoch = 0;
        std::uint64_t members = 0; ///< not 0: the answer waits for this digest
        bool asks_newcomers = false;
    };
    void start_round(const Call& call, std::uint64_t spread, const View& view, WallTime now);
    void recheck_margins(const View& view);
    void hasten_call_past_leases(const View& view, Ledger& ledger, const Now& now);
    static bool has_enough_answers(const Round& round, const Call& call, const View& view);
    void answer_waiting(const View& view, Ledger& ledger, Instant now, Outbox& out);

    std::uint64_t epoch_max_ = 0;
    unsigned refusals_ = 0; ///< of rounds in a row
    std::list<Call> calls_;
    std::optional<Round> round_;
    std::map<UniqueAddress, Accepted> accepted_;
};

} // namespace muster::ownership
