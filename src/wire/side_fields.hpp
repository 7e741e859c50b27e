// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of a SideReport (wire.md, The side report).
#include "cluster/protocol/side_report.hpp"
#include "electorate_fields.hpp"
#include <muster/wire/frame_table.hpp>

namespace muster::wire::detail {

template <class Fields>
void fields(Fields& f, Like<SideReport> auto& side) {
    f("cluster", side.cluster)("data_center", side.data_center);
    f("is_up_voter", side.is_up_voter)("receiver", side.receiver);
    f.check(side.receiver <= SideReport::Receiver::Removed, "this is no status of a report's receiver");
    f("answering", side.answering)("serves", side.serves)("electorate", side.electorate);
    f("unanimous_at_ms", side.unanimous_at_ms)("leader", side.leader);
    f.check(!side.leader || (side.leader->address().host && side.leader->address().port),
            "a leader must have host and port");
    f("counts_rival", side.counts_rival)("is_confirmed", side.is_confirmed);
}

} // namespace muster::wire::detail
