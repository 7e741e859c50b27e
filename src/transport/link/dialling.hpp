// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When an address is dialled, and what is kept for it meanwhile (protocol.md §12.7, §16): the outbound
/// side's life across the connections to one address.
#include "action.hpp"
#include "base/split_mix64.hpp"
#include "link_end.hpp"
#include "resident.hpp"
#include <cstdint>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster::transport {

struct DiallingLimits {
    Duration backoff_min{};
    Duration backoff_max{};
    Duration unreachable_after{};  ///< tells to who does not answer for that long are dropped
    Duration waiting_for_answer{}; ///< tells without room wait no longer for somebody to answer
};

/// How to drive it. Whenever something is queued, or a wait is over, and nobody runs: begin(), then in a loop
/// next(), which says what to do. Dial: connect, then connected() and shake hands, or one of the failures.
/// After shaking hands established(), and when that link is over link_ended(); after a handshake that led to
/// none failed(). Wait: until next_attempt(), or something is said to this value. Rest: nothing is to be done
/// until the next begin(); rested(). There is never a second attempt beside one, nor beside a link.
///
/// Everything else may be said at any time. Time is a parameter, chance the source given at the beginning,
/// and what follows is appended to the actions.
class Dialling {
public:
    enum class State : std::uint8_t {
        Idle,        ///< nobody runs
        Connecting,  ///< to be dialled, or being
        Handshaking, ///< connected
        Active,      ///< a link is open
        Backoff,     ///< between attempts
    };
    enum class Step : std::uint8_t { Rest, Wait, Dial, Again };
    enum class Purpose : std::uint8_t {
        Other,
        Join,        ///< InitJoin
        SeedContact, ///< a member's routine probe of a seed that may be down for long
        SideProbe,   ///< a request for a side report, which may come only with a refusal (protocol.md §5.14)
    };
    /// The longest backoff while a seed is asked.
    static constexpr Duration seed_backoff_max = std::chrono::seconds{1};

    /// After a loss: attempts made even with nothing to send, and their distance (§12.7 wants two refusals at
    /// least 20 ms apart).
    static constexpr std::uint8_t evidence_probes = 3;
    static constexpr Duration evidence_probe_distance = std::chrono::milliseconds{25};
    /// Links of a peer that end young, before reconnecting waits.
    static constexpr std::uint32_t young_links_tolerated = 3;
    /// Nobody who is well ends a link for want of use sooner.
    static constexpr Duration unused_life_min = std::chrono::milliseconds{100};

    Dialling(const DiallingLimits& limits, SplitMix64& random) noexcept : limits_(limits), random_(random) {}

    // --- the loop
    /// False when somebody runs already.
    bool begin() noexcept;
    /// `queued`: there are tells or messages to write.
    Step next(bool queued, Instant now, DiallingActions& out);
    void connected() noexcept { state_ = State::Handshaking; }
    void resolve_failed(const Error& error, Instant now, DiallingActions& out);
    /// `refused`: by every address of the name.
    void connect_failed(const Error& error, bool refused, Instant now, DiallingActions& out);
    /// The attempt came to nothing. `for_good`: it would fail again in the same way, so nothing is kept for
    /// it.
    void failed(bool for_good, Instant now, DiallingActions& out);
    /// A handshake failed, but the name has further addresses: the next one is tried at once.
    void try_next_address(Instant now) noexcept;
    /// `peer` shook hands at the address.
    void established(const UniqueAddress& peer, Instant now, DiallingActions& out);
    /// `peer` has proven that it opened a connection, which is used from now on.
    void takes_over(const UniqueAddress& peer, Instant now, DiallingActions& out);
    /// The link is over. `lost`: how, when neither side said Goodbye.
    void link_ended(std::optional<LinkEnd> lost, Instant now) noexcept;
    /// The peer acknowledged tells on the link, so dialling again pays however short its life was.
    void link_worked() noexcept { young_links_ = 0; }
    /// The link is over since nobody used it.
    void link_unused(Instant now) noexcept;
    void rested(DiallingActions& out);

    // --- what becomes known about the address
    /// A handshake of this peer arrived from the other side, or it answered a question: it is alive, so a
    /// wait to reconnect is over.
    void seen_alive(const UniqueAddress& peer, Instant now, DiallingActions& out);
    /// If `node` is the incarnation there: nothing is kept for it until another one appears. Whether it is.
    bool quarantine(const UniqueAddress& node, DiallingActions& out);
    /// `node`, which is quarantined, answered at the address.
    void quarantined_answered(const UniqueAddress& node, DiallingActions& out);
    /// `node` is a new member: neither the quarantine nor the outage of a predecessor applies to it.
    void expect(const UniqueAddress& node, DiallingActions& out);
    /// A message was queued. For a seed this shortens the backoff.
    void queued(Purpose purpose) noexcept;
    /// The next attempt is for an answer to a stranger: it ends at `until`, and is not repeated.
    void dial_once(Instant until, DiallingActions& out);
    /// This node stops: what failed until now will not succeed in time, what is being tried may.
    /// `persists`: keeps dialling until the connection is refused; the caller has the deadline.
    void stop(DiallingActions& out, bool persists = false);

    // --- queries
    State state() const noexcept { return state_; }
    Resident& resident() noexcept { return resident_; }
    const Resident& resident() const noexcept { return resident_; }
    Instant next_attempt() const noexcept { return next_attempt_; }
    /// Debug for repeated failures of a routine contact.
    LogLevel level_of_failure() const noexcept {
        return is_routine() ? LogLevel::Debug : resident_.level_of_failure();
    }
    /// Whether the attempt is for an answer to a stranger.
    bool dials_once() const noexcept { return dial_once_until_.has_value(); }
    /// The deadline of an attempt, or of a part of it, that may take `timeout`.
    Instant deadline(Duration timeout, Instant now) const noexcept;
    /// The peer has not answered for as long as a tell may wait for room.
    bool unanswered(Instant now) const noexcept {
        return unanswered_since_ && now - *unanswered_since_ >= limits_.waiting_for_answer;
    }

private:
    enum class Failure : std::uint8_t { Other, Refused, ForGood };
    bool is_routine() const noexcept {
        return (purpose_ == Purpose::SeedContact || purpose_ == Purpose::SideProbe) && failures_ > 0;
    }
    LogLevel level_of_connect_failure(Instant now) noexcept;
    void ended(Duration life_min, Instant now) noexcept;
    void opened(const UniqueAddress& peer, LinkEvent as, Instant now, DiallingActions& out);
    /// The limits on how long tells wait for a connection count from the next attempt.
    void forget_outage() noexcept;
    void end_dial_once(DiallingActions& out);
    void met(const UniqueAddress& peer, DiallingActions& out);
    Duration backoff(std::uint32_t failures);
    Duration random_up_to(Duration bound);

    const DiallingLimits limits_;
    SplitMix64& random_;
    State state_ = State::Idle;
    bool stopped_ = false;
    bool persists_ = false;
    Purpose purpose_ = Purpose::Other; // of the last message
    Failure last_failure_ = Failure::Other;
    std::uint8_t probes_left_ = 0;
    Instant failed_at_{};
    Resident resident_;
    std::uint32_t failures_ = 0;             // attempts in a row
    std::uint32_t young_links_ = 0;          // in a row: a peer that takes connections and drops them
    std::optional<Instant> dial_once_until_; // set: the attempt is one of StrangerDials
    Instant established_{};
    Instant next_attempt_{};
    Instant next_warning_{};
    std::optional<Instant> failing_since_;
    std::optional<Instant> unanswered_since_; // the first attempt began
};

} // namespace muster::transport
