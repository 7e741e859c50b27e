// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Who may be downed, with a strategy that votes (protocol.md §15.5). The
/// stable timer and the instability guard both follow this rule.
///
/// An unreachable member is *heard* when it answers a poll or has seen the gossip. A reachability record is
/// *lasting* once it has stood for stable-after in total, since all members were last reachable. A *witness*
/// is an observer that is not Down, and is reachable or heard. The records of other observers may be stale,
/// and cost no member that answers.
#include "blame.hpp"
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace muster {

/// What speaks against the unreachable members at one moment. The lists are sorted.
struct DowningGrounds {
    std::vector<UniqueAddress> lost;  ///< silent for stable-after, or silent now and failing for that long
    std::vector<UniqueAddress> heard; ///< unreachable, but information still flows
    std::vector<UniqueAddress> undecided; ///< silent, or heard again, for too short a time
    /// The records of witnesses about members that are not silent, if one of them is lasting; without the new
    /// ones.
    std::vector<Suspicion> broken_links;
    bool has_new_links = false; ///< there are other such records

    /// Whether the stable timer may decide: no member is undecided, and new links come beside a broken one.
    bool are_complete() const noexcept {
        return undecided.empty() && (!has_new_links || !broken_links.empty());
    }
    /// Makes `heard` the members that `model` remembers as informed, so that a verdict takes the others for
    /// lost.
    void inform(SbrModel& model) const;
};

class FailureHistory {
public:
    struct Times {
        Instant now;
        Duration stable_after;
        Duration tick;
        /// Whether this node has polled all members for the detection time, so that silence needs no witness.
        bool has_polled_long = false;
    };

    /// With more records than this, the withdrawn ones are forgotten. That can only delay a decision.
    static constexpr std::size_t records_max = WithdrawnSuspicions::rows_max;
    /// A member is new for this long after it has become Up. A process that lives longer outlasts the time
    /// for which its predecessor's death may be a pause.
    static constexpr Duration new_for = std::chrono::seconds{3};

    /// To be called after each change of `model`.
    void observe(const SbrModel& model, Duration stable_after, Instant now);
    void on_heard(const UniqueAddress& member, Instant now);
    void on_up(const UniqueAddress& member, Instant now);

    /// Since when this node has seen `member` as unreachable; none if it is reachable, or only joiners accuse
    /// it (protocol.md §4.6).
    std::optional<Instant> unreachable_since(const UniqueAddress& member) const;
    /// Whether this node would lead but for members that became Up after it, during the present failures and
    /// less than `patience` ago. Their timers have started late, so in a crash loop they would never decide.
    bool is_first_witness(const SbrModel& model, Duration patience, Instant now) const;
    DowningGrounds grounds(const SbrModel& model, const Times& times) const;
    /// The records that are not taken for a pause, sorted. They have stood for `pause`, or their subject
    /// looks like a crash loop: it became Up during the failure of another member, and failed within twice
    /// that time.
    std::vector<Suspicion> records_beyond(Duration pause, Instant now) const;
    /// The unreachable electors in whose first `window` of absence more members became Up than others that
    /// failed at about that time have lost their vote. Sorted.
    std::vector<UniqueAddress> replaced_electors(const SbrModel& model, Duration window) const;
    /// Those that are new, or were when they lately failed. Sorted, and empty while all are reachable.
    std::vector<UniqueAddress> new_members(Instant now) const;

private:
    struct Absence {
        Instant since;
        std::optional<Instant> first_heard{};
        Instant last_heard{};
        std::optional<Instant> credible_since{}; ///< nothing while only joiners accuse it
    };
    enum class Contact : std::uint8_t { Silent, Uncertain, Heard };
    struct RecordAge {
        Duration earlier{};   ///< for which it stood before `changed`
        Instant changed{};    ///< when it was last written or withdrawn
        Duration last_span{}; ///< for which it stood before its last withdrawal
    };
    /// The standing records of witnesses about one member.
    struct Testimony {
        std::size_t witnesses = 0;
        bool is_lasting = false;
    };

    void observe_records(const Reachability& table, Duration remembered, Instant now);
    void forget_withdrawn();
    bool is_lasting(const Suspicion& standing, const Times& times) const;
    bool is_healing(const SbrModel& model, const Times& times) const;
    static Contact contact_with(const Absence& absence, std::optional<Instant> accused_again,
                                bool is_informed, const Times& times);
    static bool is_lost(const Absence& absence, Testimony testimony, const Times& times);

    std::map<UniqueAddress, Absence> absences_;  ///< of the unreachable members
    std::map<UniqueAddress, Instant> newcomers_; ///< when each became Up, while a member was unreachable
    std::deque<std::pair<Instant, UniqueAddress>> promotions_; ///< to Up; kept for three times new_for
    Reachability table_;
    std::vector<Suspicion> standing_; ///< the records of table_, sorted
    std::map<Suspicion, RecordAge> ages_;
};

/// The verdict of the instability guard: it downs the lost members, and the fewest that explain the broken
/// links, as far as a quorum remains. Otherwise it is Stay. `withdrawn` and `before` are as for verdict_of().
DowningVerdict verdict_sparing_quorum(const DowningStrategy& strategy, SbrModel model,
                                      const DowningGrounds& grounds, std::span<const Suspicion> withdrawn,
                                      std::span<const Suspicion> before);

} // namespace muster
