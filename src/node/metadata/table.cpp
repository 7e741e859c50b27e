// SPDX-License-Identifier: Apache-2.0
#include "table.hpp"

#include <algorithm>
#include <utility>

namespace muster::metadata {

MemberMetadata Table::of(const UniqueAddress& node) const {
    const auto found = peers_.find(node);
    return found == peers_.end() ? MemberMetadata{} : found->second.metadata;
}

std::vector<MetadataChanged> Table::reported() const {
    std::vector<MetadataChanged> all;
    if (self_ && !own_reported_.empty()) all.push_back({*self_, own_reported_});
    for (const auto& [node, peer] : peers_)
        if (!peer.metadata.empty()) all.push_back({node, peer.metadata});
    return all;
}

void Table::set_own(MemberMetadata metadata) {
    if (metadata == own_) return;
    own_ = std::move(metadata);
    ++version_;
}

void Table::set_members(const UniqueAddress& self, const std::vector<Listed>& members) {
    auto before = std::exchange(peers_, {});
    for (const Listed& member : members) {
        if (member.node == self) {
            self_ = self;
            continue;
        }
        auto known = before.extract(member.node);
        Peer& peer = known ? peers_.insert(std::move(known)).position->second : peers_[member.node];
        if (member.takes_updates && !peer.takes_updates) {
            peer.retry_at = Instant::min();
            peer.patience = patience_min;
        }
        peer.takes_updates = member.takes_updates;
    }
    for (const auto& [node, removed] : before)
        if (!removed.metadata.empty()) changes_.push_back({node, {}});
}

bool Table::on_message(const UniqueAddress& from, Message message) {
    const auto found = peers_.find(from);
    if (found == peers_.end()) return false;
    Peer& peer = found->second;
    if (message.kind == Message::Kind::Acknowledgement) {
        if (!self_ || message.owner != self_->uid() || message.version > peer.sent) return false;
        peer.acknowledged = std::max(peer.acknowledged, message.version);
        if (peer.acknowledged == peer.sent) peer.patience = patience_min;
        return true;
    }
    if (message.owner != from.uid()) return false;
    has_received_ = true;
    acknowledgements_.push_back({from, {Message::Kind::Acknowledgement, message.owner, message.version}});
    if (message.version <= peer.version) return true;
    peer.version = message.version;
    if (message.metadata == peer.metadata) return true;
    peer.metadata = std::move(message.metadata);
    changes_.push_back({from, peer.metadata});
    return true;
}

std::optional<Instant> Table::due(const Peer& peer) const noexcept {
    if (!self_ || !peer.takes_updates || peer.acknowledged == version_) return std::nullopt;
    return peer.acknowledged == peer.sent ? peer.pause_ends : std::max(peer.pause_ends, peer.retry_at);
}

std::vector<Table::Send> Table::take_sends(Instant now) {
    std::vector<Send> sends = std::exchange(acknowledgements_, {});
    if (!self_ || version_ == 0) return sends;
    const auto pause = std::max(pause_min, pause_per_member * static_cast<std::int64_t>(peers_.size() + 1));
    for (auto& [node, peer] : peers_) {
        if (const auto when = due(peer); !when || *when > now) continue;
        peer.sent = version_;
        peer.pause_ends = now + pause;
        peer.retry_at = now + peer.patience;
        peer.patience = std::min(2 * peer.patience, patience_max);
        sends.push_back({node, {Message::Kind::Update, self_->uid(), version_, own_}});
    }
    return sends;
}

std::optional<Instant> Table::next_send() const {
    std::optional<Instant> next;
    for (const auto& [node, peer] : peers_)
        if (const auto when = due(peer); when && (!next || *when < *next)) next = when;
    return next;
}

std::vector<MetadataChanged> Table::take_changes() {
    if (self_ && own_ != own_reported_) {
        own_reported_ = own_;
        changes_.push_back({*self_, own_});
    }
    return std::exchange(changes_, {});
}

} // namespace muster::metadata
