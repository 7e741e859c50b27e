// SPDX-License-Identifier: Apache-2.0
#include "settling.hpp"

#include "emit.hpp"
#include "gossip_targets.hpp"

namespace muster {

Gossip Settling::with_known_seen(Gossip g) const {
    const bool is_about_it =
        last_ && last_->version_id == g.version_id() && last_->seen.size() == g.members().size();
    return is_about_it ? g.merge_seen(last_->seen) : std::move(g);
}

void Settling::on_new_version() noexcept {
    if (last_ && last_->version_id == gossip().version_id()) settled_ = last_->version_id;
}

bool Settling::announce(Effects& out) {
    const Hash128 id = gossip().version_id();
    settled_ = id;
    const bool first = !announced_ || announced_->first != id;
    // Members that do not count for convergence may ack later: once everybody has, it is said again.
    const bool grown = !first && announced_->second != gossip().seen_digest() &&
                       unseen_gossip_targets(*core_.membership()).empty();
    if (!first && !grown) return false;
    announced_ = {id, gossip().seen_digest()};
    for (const Member& m : gossip().members())
        if (sender_.is_valid_target(m.unique_address())) send_converged(m.unique_address(), out);
    return true;
}

void Settling::send_converged(const UniqueAddress& to, Effects& out) const {
    send(out, to, Converged{core_.self(), to, gossip().version_id(), gossip().overview().seen});
}

std::optional<Gossip> Settling::on_converged(const Converged& m, Effects& out) {
    if (!core_.is_initialized() || !may_tell(core_, m.from, m.to)) {
        count(out, "cluster.converged.ignored");
        return std::nullopt;
    }
    if (m.version_id != gossip().version_id()) {
        last_ = m; // it may have overtaken its state
        return std::nullopt;
    }
    if (m.seen.size() != gossip().members().size()) {
        count(out, "cluster.converged.ignored");
        return std::nullopt;
    }
    settled_ = m.version_id;
    return gossip().merge_seen(m.seen);
}

void Settling::answer_converged(const Converged& m, Effects& out) const {
    // Answering ends, since every answer makes the other's set larger.
    if (!(gossip().overview().seen == m.seen) && sender_.is_valid_target(m.from)) send_converged(m.from, out);
}

bool Settling::answer(const UniqueAddress& to, const Hash128& their_seen, Effects& out) const {
    if (settled_ != gossip().version_id()) return false;
    if (their_seen != gossip().seen_digest() && sender_.is_valid_target(to)) send_converged(to, out);
    return true;
}

} // namespace muster
