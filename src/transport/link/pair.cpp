// SPDX-License-Identifier: Apache-2.0
#include "pair.hpp"

#include <algorithm>
#include <utility>

namespace muster::transport {

// --- the connection that this node opens

wire::Pairing Pair::dials(const wire::Token& name, const wire::Token& challenge,
                          const std::optional<wire::Token>& held) {
    dialled_ = name;
    leads_to_ = {};
    challenge_ = challenge;
    was_asked_ = false;
    return {challenge, name, held.value_or(heard_), held.has_value()};
}

void Pair::leads_to(const UniqueAddress& peer) {
    leads_to_ = peer;
    std::erase_if(owed_, [&](const Said& proof) { return !proof.peer.is_unknown() && proof.peer != peer; });
    for (Said& proof : owed_) proof.peer = peer;
    if (shown_.peer == peer) owed_.insert(owed_.begin(), shown_);
}

void Pair::is_over() noexcept {
    has_failed();
    owed_.clear();
}

void Pair::has_failed() noexcept {
    dialled_ = {};
    leads_to_ = {};
    was_asked_ = false;
}

bool Pair::is_asked(const wire::Token& name, const wire::Token& challenge) {
    return is_named(name) && is_asked_at_once(challenge);
}

bool Pair::is_asked_at_once(const wire::Token& challenge) {
    if (std::exchange(was_asked_, true)) return false;
    owe({leads_to_, challenge});
    return true;
}

void Pair::owe(Said proof) {
    if (owed_.size() == owed_max) owed_.erase(owed_.begin());
    owed_.push_back(std::move(proof));
}

std::optional<wire::Token> Pair::owed() {
    if (owed_.empty() || leads_to_.is_unknown()) return std::nullopt;
    shown_ = std::move(owed_.front());
    owed_.erase(owed_.begin());
    return shown_.token;
}

// --- the connection that the peer opens

Pair::Stays Pair::judge(const UniqueAddress& peer, const wire::Pairing& theirs, bool ours_wins) {
    const bool can_stay = dialled_ != wire::Token{} && (leads_to_.is_unknown() || leads_to_ == peer);
    // A peer that has not heard of it dials at the same time.
    if (!can_stay || !(theirs.heard == dialled_ ? theirs.holds : ours_wins)) {
        heard_ = theirs.name;
        return Stays::Theirs;
    }
    owe({peer, theirs.challenge});
    return Stays::Ours;
}

bool Pair::is_proven(const UniqueAddress& peer, const wire::Token& proof) {
    if (seen_.peer == peer && wire::is_same_token(seen_.token, proof)) return true;
    if (challenge_ == wire::Token{} || !wire::is_same_token(challenge_, proof)) return false;
    challenge_ = {};
    seen_ = {peer, proof};
    return true;
}

} // namespace muster::transport
