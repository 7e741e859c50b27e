// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The fields of an ElectorNote, in a frame and in its file (wire.md).
#include "cluster/protocol/elector_note.hpp"
#include "electorate_fields.hpp"
#include <algorithm>
#include <muster/wire/frame_table.hpp>
#include <vector>

namespace muster::wire::detail {

template <class Fields>
void fields(Fields& f, Like<ElectorNote> auto& note) {
    f("cluster", note.cluster)("version", note.version)("sets", note.sets)("own", note.own);
    const auto is_set = [](const std::vector<Uid>& uids) {
        return !uids.empty() && is_strictly_ascending(uids);
    };
    f.check(!note.sets.empty() && note.sets.size() <= ElectorNote::sets_max, "a note has 1 to 16 sets");
    f.check(std::ranges::all_of(note.sets, is_set) && is_strictly_ascending(note.own),
            "the uids of a note must be in order, and no set may be empty");
}

} // namespace muster::wire::detail
