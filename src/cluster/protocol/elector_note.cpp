// SPDX-License-Identifier: Apache-2.0
#include "elector_note.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

namespace muster {

NoteCount count_notes(std::span<const ElectorNote* const> notes) {
    NoteCount count;
    std::map<ClusterId, std::size_t> by_cluster;
    for (const ElectorNote* const note : notes)
        if (const std::size_t found = ++by_cluster[note->cluster]; found > count.notes)
            count = {note->cluster, found};

    std::uint64_t newest = 0;
    std::vector<Uid> owned;
    for (const ElectorNote* const note : notes) {
        if (note->cluster != count.cluster) continue;
        newest = std::max(newest, note->version);
        owned.insert(owned.end(), note->own.begin(), note->own.end());
    }
    owned = sorted_unique(std::move(owned));

    for (const ElectorNote* const note : notes) {
        if (note->cluster != count.cluster || note->version != newest) continue;
        for (const std::vector<Uid>& electors : note->sets) {
            std::ranges::set_difference(electors, owned, std::back_inserter(count.missing));
            // Half is not enough, although it may win a tie: the chair of two electors can decide alone.
            if (2 * count.missing.size() >= electors.size()) return count;
            count.missing.clear();
        }
    }
    return count;
}

} // namespace muster
