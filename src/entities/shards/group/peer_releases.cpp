// SPDX-License-Identifier: Apache-2.0
#include "peer_releases.hpp"

#include "wire/service_path.hpp"
#include <muster/cluster/state/app_version.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds release_ask_timeout{10};
constexpr std::chrono::seconds release_ask_pause{1};

/// A text that is no version counts as an older release.
bool is_current_release(std::string_view text) {
    const auto release = AppVersion::parse(text);
    return release && *release >= AppVersion::parse("0.14.0").value();
}

} // namespace

/// Takes the outcome of one ask to the node's loop.
class PeerReleases::Query final : public detail::Completable<result<Answer>> {
public:
    Query(std::weak_ptr<PeerReleases> releases, UniqueAddress peer)
        : releases_(std::move(releases)), peer_(std::move(peer)) {}

    void complete(result<Answer> reply) override {
        const auto releases = releases_.lock();
        if (!releases) return;
        std::optional<bool> is_current;
        if (reply && reply->from == peer_) is_current = is_current_release(reply->payload.text());
        releases->node_.post([weak = releases_, peer = peer_, is_current] {
            if (const auto self = weak.lock()) self->on_outcome(peer, is_current);
        });
    }
    bool is_over() const noexcept override { return releases_.expired(); }

private:
    const std::weak_ptr<PeerReleases> releases_;
    const UniqueAddress peer_;
};

std::shared_ptr<PeerReleases> PeerReleases::of(const NodeServices& node) {
    return node.shared<PeerReleases>("peer releases", [&] { return std::make_shared<PeerReleases>(node); });
}

void PeerReleases::add(const UniqueAddress& peer) {
    const auto state = node_.snapshot().state;
    if (peers_.size() >= 2 * state->members().size())
        std::erase_if(peers_, [&](const auto& one) { return !state->latest().has_member(one.first); });
    if (peers_.try_emplace(peer).second) ask(peer);
}

OtherHosts PeerReleases::of_hosts(std::span<const UniqueAddress> hosts) const {
    OtherHosts known = hosts.empty() ? OtherHosts::None : OtherHosts::AllCurrent;
    for (const UniqueAddress& host : hosts) {
        const auto found = peers_.find(host);
        const auto is_current = found == peers_.end() ? std::nullopt : found->second.is_current;
        if (is_current == false) return OtherHosts::SomeOlder;
        if (!is_current) known = OtherHosts::Unknown;
    }
    return known;
}

void PeerReleases::ask(const UniqueAddress& peer) {
    if (!node_.snapshot().state->latest().has_member(peer)) return;
    node_.ask(ActorAddress::of(peer.address(), version_path).value(), {.priority = true}, release_ask_timeout,
              std::make_shared<Query>(weak_from_this(), peer));
}

void PeerReleases::on_outcome(const UniqueAddress& peer, std::optional<bool> is_current) {
    const auto found = peers_.find(peer);
    if (found == peers_.end() || found->second.is_current.has_value()) return;
    found->second.is_current = is_current;
    if (is_current.has_value()) return;
    found->second.retry = node_.call_after(release_ask_pause, [weak = weak_from_this(), peer] {
        if (const auto self = weak.lock()) self->ask(peer);
    });
}

} // namespace muster::sharding
