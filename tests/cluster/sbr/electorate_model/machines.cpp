// SPDX-License-Identifier: Apache-2.0
#include "machines.hpp"

#include <algorithm>

namespace muster::electorate_model {

NodeSet Machines::holders(Position version, NodeSet machines) const {
    NodeSet found = 0;
    for (std::size_t machine = 0; machine < size_max; ++machine)
        if (held[machine] == version) found |= only(machine);
    return found & machines;
}

void Machines::restart(std::size_t machine) {
    for (Version& version : versions) {
        version.owned |= version.running & named & only(machine);
        version.running &= ~only(machine);
        version.accepted &= ~only(machine);
    }
    named &= ~only(machine);
    held[machine] = nowhere;
}

void Machines::delete_note(std::size_t machine) {
    for (Version& version : versions) version.owned &= ~only(machine);
    notes_next &= ~only(machine);
    named &= ~only(machine);
    noted[machine] = nowhere;
}

/// An elector has another uid in each version, and a note that owns one of them owns all.
Uid Machines::uid_of(Position version, std::size_t machine) noexcept {
    return Uid{static_cast<std::int64_t>(version * size_max + machine)};
}

ElectorNote Machines::note_of(std::size_t machine) const {
    const Position first = noted[machine];
    ElectorNote note{.cluster = {.number = versions[first].cluster}, .version = first};
    for (Position version = 0; version < count; ++version) {
        if (has(versions[version].owned, machine)) note.own.push_back(uid_of(version, machine));
        const bool is_noted = version == first || (version == first + 1 && has(notes_next, machine));
        if (!is_noted || versions[version].electors == 0) continue;
        std::vector<Uid>& set = note.sets.emplace_back();
        for (const std::size_t elector : each_of(versions[version].electors))
            set.push_back(uid_of(version, elector));
    }
    return note;
}

void Machines::insert(Position position, const Version& version) {
    std::copy_backward(versions.begin() + position, versions.begin() + count, versions.begin() + count + 1);
    versions[position] = version;
    for (auto* const positions : {&held, &noted})
        for (Position& moved : *positions)
            if (moved >= position && moved != nowhere) ++moved;
    ++count;
}

void Machines::forget_unused(NodeSet machines, bool has_folders) {
    unsigned with_members = 0; // one bit per position
    unsigned used = 0;
    for (const std::size_t machine : each_of(machines)) {
        with_members |= only(held[machine]);
        used |= only(noted[machine]) | (has(notes_next, machine) ? only(noted[machine] + 1) : 0);
    }
    used |= with_members;

    const auto before = std::exchange(versions, {});
    const Position count_before = std::exchange(count, 0);
    std::array<Position, nowhere + 1> moved_to{};
    moved_to[nowhere] = nowhere;
    bool is_reached = false; // by a member that learns
    unsigned last_cluster = 0;
    for (Position position = 0; position < count_before; ++position) {
        Version version = before[position];
        const bool is_last = position + 1 == count_before || before[position + 1].cluster != version.cluster;
        is_reached = is_reached || has(with_members, position);
        if (has_folders && version.accepted != 0) used |= only(position + 1);
        if (has(used, position) || (is_reached && is_last)) {
            const bool is_new_cluster = std::exchange(last_cluster, version.cluster) != version.cluster;
            version.cluster = count == 0 ? 0 : versions[count - 1].cluster + (is_new_cluster ? 1 : 0);
            if (!is_reached) {
                // Nobody votes in it any more, so an elector matters only if its note may count for it.
                version.is_chair_bound = false;
                for (const std::size_t machine : each_of(machines))
                    if (noted[machine] > position) version.running &= ~only(machine);
            }
            moved_to[position] = count;
            versions[count++] = version;
        }
        if (is_last) is_reached = false;
    }
    for (auto* const positions : {&held, &noted})
        for (Position& moved : *positions) moved = moved_to[moved];
}

Machines::Key Machines::key() const noexcept {
    Key key{0, count};
    const auto append = [](std::uint64_t& word, std::size_t bits, unsigned value) {
        word = word << bits | value;
    };
    for (std::size_t i = 0; i < versions_max; ++i) {
        const Version& version = versions[i];
        for (const NodeSet set : {version.electors, version.running, version.owned, version.accepted})
            append(key.first, size_max, set);
        append(key.second, 3, version.cluster * 2 + (version.is_chair_bound ? 1 : 0));
    }
    for (std::size_t machine = 0; machine < size_max; ++machine)
        append(key.second, 6, held[machine] * 8 + noted[machine]);
    for (const NodeSet set : {notes_next, named}) append(key.second, size_max, set);
    return key;
}

} // namespace muster::electorate_model
