// SPDX-License-Identifier: Apache-2.0
#include "own_side.hpp"

#include "sharding/protocol/ids.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

std::uint64_t id_in_record(const UniqueAddress& node) noexcept {
    return static_cast<std::uint64_t>(id_of(node));
}

/// Both sides may have admitted a joiner, and a Down member may go on as a side of its own.
bool belongs_to_one_side(const Member& member) noexcept {
    return member.status() != MemberStatus::Joining && member.status() != MemberStatus::Down;
}

bool names_a_member(const BeatRecord& row, const Gossip& gossip) {
    return std::ranges::any_of(gossip.members(), [&row](const Member& member) {
        const std::uint64_t id = id_in_record(member.unique_address());
        return (id == row.writer || std::ranges::find(row.members, id) != row.members.end()) &&
               belongs_to_one_side(member);
    });
}

/// If the writer has gone on as a second side, that side has had no time to outlive this one.
bool was_just_removed(std::uint64_t writer, const Gossip& gossip, WallTime now) {
    const WallTime earliest{now.ms - std::chrono::milliseconds{rival_silence_max}.count()};
    const WallTime latest = now + rival_silence_max; // the leader's clock may be ahead
    return std::ranges::any_of(gossip.tombstones(), [=](const Tombstone& tombstone) {
        return id_in_record(tombstone.node) == writer && tombstone.removed_at > earliest &&
               tombstone.removed_at < latest;
    });
}

} // namespace

std::vector<std::uint64_t> OwnSide::members_to_name(const Gossip& gossip, const UniqueAddress& self) {
    std::vector<std::uint64_t> named{id_in_record(self)};
    const Member* const own = gossip.find(self);
    if (!own) return named;
    for (const Member& member : gossip.members()) {
        if (named.size() == named_members_max) break;
        // An unreachable member may have removed this one. Both sides have the members of other data centers.
        if (&member != own && belongs_to_one_side(member) && member.data_center() == own->data_center() &&
            gossip.reachability().is_reachable(member.unique_address()))
            named.push_back(id_in_record(member.unique_address()));
    }
    return named;
}

bool OwnSide::on_read(const BeatRecord& row, std::uint64_t version, const Gossip& gossip, WallTime now) {
    const bool is_own = has_written(row, version, gossip, now);
    last_ = Read{version, !is_own};
    return is_own;
}

bool OwnSide::has_written(const BeatRecord& row, std::uint64_t version, const Gossip& gossip,
                          WallTime now) const {
    // A host of 0.12.0 names no writer when it takes a generation. If it has outlived this side, its own
    // beats come before that record: this host has either read one of them, or missed them.
    if (row.writer == 0) return last_ && !last_->is_of_other_side && version <= last_->version + 1;
    if (names_a_member(row, gossip)) return true;
    // A beat of 0.12.0 names only its writer, and no beat names a host that has joined since. Otherwise the
    // time is not used, because the clock of a frozen machine may have stopped.
    return (row.members.empty() || !last_) && was_just_removed(row.writer, gossip, now);
}

} // namespace muster::sharding
