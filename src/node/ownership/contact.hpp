// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The holder's side of the contact rule (protocol.md §23.5).
///
/// A lease is valid only while some elector has granted a request of the last *contact time*. Otherwise it
/// has *lapsed*. The holder announces that time in its requests, so a takeover, which asks every elector,
/// need not wait for the whole lease. A holder whose grants are slow *waives* the rule: it announces no time,
/// and is waited for in full. So an overload adds no messages, and slow links stop no work. A node that
/// stops waives it too, because the other members may stop first.
#include "message.hpp"
#include "view.hpp"

namespace muster::ownership {

/// A value; time is passed in. `lease_until` is the end of the lease, whatever the contact.
class Contact {
public:
    /// `length` is the contact time, and is shorter than any lease. Zero: the rule never applies.
    explicit Contact(Duration length) noexcept : length_(length) {}

    /// The members to ask first, because their connections are open.
    void set_neighbours(const std::vector<UniqueAddress>& neighbours) { neighbours_ = neighbours; }
    /// It counts for the requests after `now`.
    void waive_for_good(Instant now) noexcept;
    /// `view` has a new version of the electorate.
    void on_electorate(const View& view, Instant now);
    /// For a grant of any kind, once `lease_until` includes it.
    void on_grant(const UniqueAddress& from, Instant asked_at, Duration length, Instant lease_until,
                  const View& view, Instant now);
    void on_time(Instant lease_until, const View& view, Instant now, Outbox& out);

    /// Whether a grant of this length answers a request of on_time().
    bool is_answer(Duration length) const noexcept { return length == length_; }
    /// The Message::contact of a request for a lease.
    Duration announced() const noexcept { return waived_at_ == Instant::max() ? length_ : Duration{}; }
    /// When the lease lapses; Instant::max() if it needs no contact.
    Instant until() const noexcept { return is_needed_ ? until_ : Instant::max(); }
    /// When on_time() has work; Instant::max() if never.
    Instant due(Instant lease_until) const noexcept;

private:
    /// The age at which a contact is renewed. No member that takes longer to answer can keep up the contact.
    Duration renewal_age() const noexcept { return length_ * 2 / 5; }
    void note_round_trip(Duration round_trip, Instant now) noexcept;
    const UniqueAddress* next_candidate(const View& view);

    Duration length_;
    bool is_needed_ = false;
    Instant until_ = Instant::min();
    Instant answered_ = Instant::min(); ///< the time of the latest request that was granted
    Duration round_trip_{};             ///< of the first grant for that request
    Instant waived_at_ = Instant::max();
    Instant waived_until_ = Instant::min(); ///< the first prompt grant after it ends the waiver
    Instant retry_at_ = Instant::min();
    std::vector<UniqueAddress> neighbours_;
    std::optional<UniqueAddress> last_answerer_;
    std::size_t turn_ = 0; ///< the candidates that were tried since the last answer
};

} // namespace muster::ownership
