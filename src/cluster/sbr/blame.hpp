// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which nodes to blame when nodes call each other unreachable although information still flows (muster's own
/// alternative to downing everybody under protocol.md §15.4 and §15.5). A row of the reachability table says
/// that something is wrong between two nodes, not with which. Many rows together show it: a node that loses
/// most of its packets calls everybody it watches unreachable and is called so by all its watchers. It is an
/// end of every row, while each other node is an end of one or two.
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/cluster/state/reachability.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace muster {

/// `observer` cannot reach `subject`, or could not.
struct Suspicion {
    UniqueAddress observer;
    UniqueAddress subject;
    auto operator<=>(const Suspicion&) const = default;
};

/// The negative rows of a table.
std::vector<Suspicion> suspicions_of(const Reachability& table);

/// A set of nodes that has an end of each suspicion, in UniqueAddress order. Greedy: takes again and again
/// the nodes with the most counterparts among the unexplained suspicions, all of them when several tie. So no
/// name decides, and equal suspicions give equal sets on every node. Of tied nodes it takes those that are
/// not in `seen_by` (in UniqueAddress order): they have not heard what the others know. And then those whose
/// address is one of `known` (sorted): that machine was to blame before. O(n log n) for n suspicions, and at
/// most one pass over the nodes for each node taken.
std::vector<UniqueAddress> most_suspected(std::span<const Suspicion> suspicions,
                                          std::span<const UniqueAddress> seen_by = {},
                                          std::span<const Address> known = {});

/// Suspicions that were withdrawn lately, or ended with the removal of a member; without them a flickering
/// suspicion would change the verdict from moment to moment. A value.
class WithdrawnSuspicions {
public:
    /// Records what is in `before` and not in `after` as withdrawn at `now`.
    void note(const Reachability& before, const Reachability& after, Instant now);
    /// Those that were withdrawn later than `when`, within remembered.
    std::vector<Suspicion> since(Instant when) const;
    std::size_t size() const noexcept { return at_.size(); }
    void clear() noexcept { at_.clear(); }

    /// The most suspicions that are kept; beyond it the oldest are dropped.
    static constexpr std::size_t rows_max = 65'536;
    static constexpr Duration remembered = std::chrono::minutes{5};

private:
    std::map<Suspicion, Instant> at_;
};

/// Whom the suspicions among the members speak against (protocol.md §15.4).
struct Blame {
    /// The members that still receive gossip but are to be downed: as few as have an end of every suspicion,
    /// or both ends of each if no majority would remain. In UniqueAddress order.
    std::vector<UniqueAddress> sick;
    /// Of whom nothing was heard since they were called unreachable. Whether they go or everybody else is
    /// the strategy's decision, as after a plain split. In UniqueAddress order.
    std::vector<UniqueAddress> lost;
    /// Whether those who certainly remain without both (joining and leaving ones are not certain) are more
    /// than half of all. That makes it safe to single out a few: the survivors of any two such decisions have
    /// a member in common, whose gossip brings both decisions to everybody.
    bool leaves_majority = false;
};

/// How the Joining and WeaklyUp members that are not lost count for Blame::leaves_majority.
enum class SbrJoiners : std::uint8_t {
    Against, ///< another side may have moved them to Up, and count them as its own
    Neutral, ///< for neither side, because a vote makes the decision safe (protocol.md §15.10)
    /// As Neutral, because a lease makes the decision safe. They also explain their own broken links, as with
    /// an electorate, and so do the newcomers.
    AtFault,
};

/// The unreachable members that may be downed and of whom nothing was heard in the stable time, in
/// UniqueAddress order.
std::vector<UniqueAddress> unheard(const SbrModel& model);

/// Explains each suspicion in `explain` by an end that is sick, lost, Down or removed. `lost`: who may be,
/// sorted; those are left out whom only sick or Down members call unreachable. `also`: further suspicions,
/// which need no explanation and help to find it. `before`: earlier ones, which decide between tied members.
/// `newcomers`: as StableView::newcomers(). Both lists are empty when Down members explain everything.
Blame blame(const SbrModel& model, std::vector<UniqueAddress> lost, std::span<const Suspicion> explain,
            std::span<const Suspicion> also = {}, std::span<const Suspicion> before = {},
            SbrJoiners joiners = SbrJoiners::Against, std::span<const UniqueAddress> newcomers = {});

/// What follows from `blame`: the strategy decides about the lost alone, as every other side will, and where
/// this side stays the sick go, too. `indirect`: the strategy's verdict on the whole model, which such
/// members made an indirect one.
DowningVerdict verdict_on(const DowningStrategy& strategy, const SbrModel& model, Blame blame,
                          DowningVerdict indirect);

/// Whether nobody shares any suspicion of model.self(), although others who could are reachable: either they
/// have not noticed yet, or this node is the one that hears nothing.
bool is_lone_accuser(const SbrModel& model);

/// Whether all suspicions are between the same two members, of whom nobody is cut off from what the others
/// know.
bool is_lone_pair(const SbrModel& model);

/// Which members are downed when nodes call each other unreachable while information still flows
/// (protocol.md §15.4), or when reachability keeps changing (§15.5).
enum class SbrIndirect : std::uint8_t {
    All,    ///< Pekko's rule, which a downing provider gets: both ends of each suspicion; if unstable, all
    Blamed, ///< the few members that explain all of it, if the others are certainly a majority
};

/// The strategy's verdict; with SbrIndirect::Blamed an indirect one becomes verdict_on(). `withdrawn`:
/// suspicions withdrawn since the unrest began; `before`: earlier ones. A verdict that needs the lease takes
/// SbrJoiners::AtFault in place of `joiners`.
DowningVerdict verdict_of(const DowningStrategy& strategy, const SbrModel& model, SbrIndirect indirect,
                          std::span<const Suspicion> withdrawn = {}, std::span<const Suspicion> before = {},
                          SbrJoiners joiners = SbrJoiners::Against,
                          std::span<const UniqueAddress> newcomers = {});

} // namespace muster
