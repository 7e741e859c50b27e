// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of cluster/protocol/bootstrap_messages.hpp.
#include "cluster/protocol/bootstrap_messages.hpp"
#include "electorate_fields.hpp"
#include "note_fields.hpp"
#include "side_fields.hpp"
#include <algorithm>
#include <muster/wire/frame_table.hpp>
#include <vector>

namespace muster::wire::detail {

inline bool is_set_of_remote_addresses(const std::vector<Address>& addresses) {
    const auto is_remote = [](const Address& address) { return address.host && address.port; };
    return is_strictly_ascending(addresses) && std::ranges::all_of(addresses, is_remote);
}

template <class Fields>
void fields(Fields& f, Like<ClusterProbeQuery> auto& query) {
    f("voters_digest", query.voters_digest);
    if (query.notes != NoteQuery::None)
        f("wants_side", query.wants_side);
    else
        f.if_set("wants_side", query.wants_side);
    f.if_set("notes", query.notes);
    f.check(query.notes <= NoteQuery::Erase, "this is no query about notes");
}

template <class Fields>
void fields(Fields& f, Like<NoteReport> auto& report) {
    f("note", report.note)("has_waited", report.has_waited);
}

template <class Fields>
void fields(Fields& f, Like<ClusterInfoDetail> auto& detail) {
    f("voters", detail.voters)("standing", detail.standing);
    f.check(detail.standing <= JoinStanding::InCluster, "this is no standing of a node");
    f.check(is_set_of_remote_addresses(detail.voters), "the voters must have host and port, and be in order");
    if (detail.notes)
        f("side", detail.side);
    else
        f.if_set("side", detail.side);
    f.if_set("notes", detail.notes);
}

template <class Fields>
void fields(Fields& f, Like<BootstrapTerms> auto& terms) {
    f("rule", terms.rule)("confirmed_off", terms.confirmed_off);
    f.check(terms.rule <= BootstrapRule::Forced, "this is no rule of a bootstrap");
    f.check(is_set_of_remote_addresses(terms.confirmed_off),
            "the nodes must have host and port, and be in order");
    f.if_set("is_first_round", terms.is_first_round);
}

} // namespace muster::wire::detail
