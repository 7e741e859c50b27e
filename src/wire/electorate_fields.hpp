// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of SbrElectorateInfo, which ends a VoteRequest or VoteReply (wire.md, The electorate).
#include "cluster/protocol/electorate.hpp"
#include "cluster/state/gossip_check.hpp"
#include <algorithm>
#include <functional>
#include <muster/wire/frame_table.hpp>
#include <utility>

namespace muster::wire::detail {

template <class Range, class Projection = std::identity>
bool is_strictly_ascending(const Range& items, Projection key = {}) {
    return std::ranges::adjacent_find(items, std::ranges::greater_equal{}, key) == items.end();
}

template <class Fields>
void fields(Fields& f, Like<ElectorateId> auto& id) {
    f("version", id.version)("digest", id.digest);
    f.check(id.version <= SbrElectorate::version_max, "the version of an electorate is at most 2^62");
}

template <class Fields>
void fields(Fields& f, Like<ElectorateEntry> auto& entry) {
    f("node", entry.node)("status", entry.status)("up_number", entry.up_number)("roles", entry.roles);
    f.check(entry.status <= ElectorStatus::Incompatible, "this is no status of an elector");
    f.check(std::cmp_less_equal(entry.up_number, up_number_max), "an up number is at most 2^30");
}

template <class Fields>
void fields(Fields& f, Like<SbrDecree> auto& decree) {
    f("author", decree.author)("is_in_force", decree.is_in_force);
    f("entries", decree.entries)("erased", decree.erased);
    f.check(is_strictly_ascending(decree.entries, &ElectorateEntry::node) &&
                is_strictly_ascending(decree.erased),
            "the members of a decree must be in order");
}

template <class Fields>
void fields(Fields& f, Like<SbrElectorate> auto& electorate) {
    f("id", electorate.id)("is_in_force", electorate.is_in_force)("entries", electorate.entries);
    f.check(is_strictly_ascending(electorate.entries, &ElectorateEntry::node),
            "the members of an electorate must be in order");
}

template <class Fields>
void fields(Fields& f, Like<SbrElectorateInfo> auto& info) {
    f("id", info.id)("decree", info.decree)("snapshot", info.snapshot)("is_heard", info.is_heard);
    f("margin_left_ms", info.margin_left_ms)("refusing", info.refusing);
    if (info.unknown_to_silent != 0)
        f("answer_ages", info.answer_ages);
    else
        f.if_present("answer_ages", info.answer_ages);
    f.if_set("unknown_to_silent", info.unknown_to_silent);
}

} // namespace muster::wire::detail
