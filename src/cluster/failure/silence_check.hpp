// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Silence is confirmed before it is said (protocol.md §12.8, Confirmation). Values without clock or network.
#include <cstddef>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>
#include <vector>

namespace muster {

/// One monitor's question about one silent member, from asking the others to the verdict.
class SilenceInquiry {
public:
    /// `asked`: the other monitors that were asked, maybe none. They are waited for until `count_at`; at
    /// `alone_at` this node believes itself.
    SilenceInquiry(std::vector<UniqueAddress> asked, Instant count_at, Instant alone_at);

    /// The first vote of each that was asked counts.
    void vote(const UniqueAddress& from, bool heard);
    /// Whether the member counts as silent now: nobody could be asked; or somebody hears nothing either,
    /// nobody hears it, and all have voted or had their time; or this node has waited long enough for the
    /// others. `is_said`: another monitor calls it unreachable. That is a vote, and the member has as long to
    /// answer as the others, for whoever said so may be the sick one.
    bool is_confirmed(Instant now, bool is_said = false) const noexcept;
    /// When time alone may change that.
    Instant next(Instant now) const noexcept;
    /// Nothing is confirmed before `time`, whatever the votes. An earlier time than before has no effect.
    void hold_until(Instant time) noexcept;

private:
    std::vector<UniqueAddress> open_; ///< who has not voted
    Instant count_at_;
    Instant alone_at_;
    Instant held_until_ = Instant::min();
    std::size_t silent_ = 0;
    std::size_t heard_ = 0;
    bool nobody_asked_;
};

/// The votes that this node owes. It has asked the silent member itself, and tells as soon as something comes
/// from there, or when the time for it is over.
class OwedVotes {
public:
    struct Vote {
        UniqueAddress to;
        UniqueAddress subject;
        Instant due;
    };
    /// Beyond so many no question is taken: their askers go on without this vote.
    static constexpr std::size_t votes_max = 256;

    void owe(Vote vote);
    /// Something has come from `subject`: the votes about it, which are owed no more.
    std::vector<Vote> take(const UniqueAddress& subject);
    std::vector<Vote> take_due(Instant now);
    std::optional<Instant> next() const noexcept;
    /// This node has not listened itself, so it says nothing.
    void withhold() noexcept { votes_.clear(); }

private:
    template <class Condition>
    std::vector<Vote> take_if(Condition condition);
    std::vector<Vote> votes_;
};

} // namespace muster
