// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendIntake: what one key makes of its senders' Wakes. It decides whether their sends need a pass, and how
/// long the senders pause. It does no I/O (internals/actors.md, Carried sends).
#include "carried_sends.hpp"
#include "send_pressure.hpp"
#include "send_queue.hpp"

namespace muster::sharding {

class SendIntake {
public:
    /// With more failing senders than this, a pass reads only those that are named to it.
    static constexpr std::size_t surveyed_failing_senders_max = 64;

    struct Verdict {
        bool needs_pass = false;
        bool is_blocked = false; ///< all of its sends wait behind failing ones
        /// Those that a pass would have to read, besides the senders of carried sends. Empty while few fail.
        std::vector<std::string> senders{};
    };
    Verdict take(Wake wake);
    std::chrono::milliseconds pause(bool is_blocked) const noexcept { return pressure_.pause(is_blocked); }

    // --- passes

    /// A survey would mostly read sends that are not due.
    bool has_many_failing_senders() const noexcept { return failing_senders_ > surveyed_failing_senders_max; }
    void add_carried_senders(SenderSet& senders) const;
    /// The pass reads all sends that have been carried so far.
    void begin_pass() noexcept;
    /// The pass has taken this send from its queue.
    void note_read(const SentMessage& send, Instant now);
    /// `has_seen_all`: the pass has surveyed every sender. True if a further pass is needed.
    bool end_pass(const SendQueue& queue, bool has_seen_all);
    /// For a pass that has read only these senders. Returns those that a further pass must read, if one is
    /// needed.
    std::optional<SenderSet> end_restricted_pass(const SendQueue& queue, const SenderSet& senders);
    /// A read has failed, so carried sends cannot run until a pass has shown what waits before them.
    void fail_pass() noexcept;

    // --- carried sends, between passes

    std::size_t carried() const noexcept { return carried_.size(); }
    /// Null if there is none.
    const SentMessage* next_carried();
    SentMessage pop_carried() { return carried_.pop(); }

    // --- what waits

    void note_handled(const SentMessage& send) noexcept { pressure_.note_handled(send.row_bytes); }
    // These keep an estimate of the senders whose first sends fail.
    void note_failing_senders(std::size_t count) noexcept { failing_senders_ += count; }
    void note_recovered_sender() noexcept { failing_senders_ -= failing_senders_ > 0 ? 1 : 0; }
    void limit_failing_senders(std::size_t count) noexcept {
        failing_senders_ = std::min(failing_senders_, count);
    }
    /// No send is ready, and no pass is wanted.
    void note_drained(Instant now) noexcept;
    bool has_blocked_senders() const noexcept { return !blocked_.empty() || !knows_all_blocked_; }
    /// A sender that was blocked before this pass has sent during it. Only the end of the pass unblocks it.
    bool has_blocked_news() const noexcept { return has_blocked_news_; }
    SendLoad blocked_sends() const noexcept { return pressure_.blocked(); }
    void set_blocked_sends(SendLoad sends) noexcept { pressure_.set_blocked(sends); }
    /// It knows nothing that a new one would not.
    bool is_empty() const noexcept { return carried_.is_empty() && !has_blocked_senders(); }

private:
    bool note_announced(std::string_view sender, SendLoad sends);

    CarriedSends carried_;
    SendPressure pressure_;
    SenderSet blocked_; ///< as of the last pass
    std::size_t failing_senders_ = 0;
    bool knows_all_blocked_ = true;
    bool is_in_pass_ = false;
    bool has_blocked_news_ = false;    ///< one of `blocked_` has sent during this pass
    bool has_forgotten_reads_ = false; ///< of this pass
};

} // namespace muster::sharding
