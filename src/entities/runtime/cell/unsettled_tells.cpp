// SPDX-License-Identifier: Apache-2.0
#include "unsettled_tells.hpp"

#include "moved_messages.hpp"
#include <string>
#include <utility>

namespace muster::sharding {
namespace {

/// The key has no entity that takes a timer's letter. The timers themselves move.
void put_first(PendingWork& pending, std::vector<EntityLetter> letters) {
    if (letters.empty()) return;
    for (EntityLetter& letter : pending.backlog.take_all())
        if (letter.source == EntityLetter::Source::Sender) letters.push_back(std::move(letter));
    for (EntityLetter& letter : letters) pending.enqueue(std::move(letter));
}

/// A cluster prunes no row of a key that has letters, so within one generation its versions only rise.
/// Another generation means that a second cluster may have pruned the row, or that the database has gone back
/// in time.
bool are_versions_comparable(const UnsettledTells& commit, const KeyFence& claim) noexcept {
    return claim.generation == commit.generation &&
           claim > KeyFence{commit.generation, commit.token, commit.activation};
}

} // namespace

void requeue_tells(const EntityPort& key, PendingWork& pending, UnsettledTells unsettled,
                   std::vector<EntityLetter> later) {
    for (EntityLetter& tell : unsettled.tells) mark_as_moved(key.context(), tell);
    if (!unsettled.tells.empty())
        later.insert(later.begin(), {std::string{unsettled_tells_manifest}, encode_record(unsettled)});
    put_first(pending, std::move(later));
}

void settle_tells(const EntityPort& key, PendingWork& pending, const StartingState& claimed) {
    const EntityLetter* const first = pending.backlog.first();
    if (!first || first->manifest != unsettled_tells_manifest) return;
    const EntityLetter letter = pending.backlog.take(*first);
    auto commit = decode_record<UnsettledTells>(letter.payload);
    if (commit && are_versions_comparable(*commit, claimed.fence)) {
        if (claimed.stored_version == commit->version) return;
        if (claimed.stored_version == commit->base_version) {
            key.context().node.count("sharding.tells.rerun", commit->tells.size());
            return put_first(pending, std::move(commit->tells));
        }
    }
    key.context().drop(key.key(), letter,
                       {Errc::timed_out,
                        {},
                        "their shard has moved, and the row does not show the outcome of their commit"});
}

} // namespace muster::sharding
