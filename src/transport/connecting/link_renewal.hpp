// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Replaces the links that began with earlier credentials of this node (security.md, Reload).
#include "live_link.hpp"
#include <chrono>
#include <memory>
#include <vector>

namespace muster::transport {

/// TLS 1.3 proves a certificate only in the handshake. A peer whose link is older than a renewal would never
/// notice that the new certificate is revoked. Runtime's thread.
class LinkRenewal {
public:
    /// Between two links, so that their handshakes hold up no heartbeats.
    static constexpr std::chrono::milliseconds interval{20};

    explicit LinkRenewal(Context& context);

    /// Whether a round may begin. A round has at most one entry for each link.
    bool is_idle() const noexcept { return context_.guard && !timer_.is_set(); }
    /// Adds `link` to the round if its credentials are outdated. It may be null.
    void consider(const std::shared_ptr<LiveLink>& link);
    void stop();

private:
    void retire_next();

    Context& context_;
    std::vector<std::weak_ptr<LiveLink>> outdated_;
    DeadlineTimer timer_;
};

inline LinkRenewal::LinkRenewal(Context& context)
    : context_(context), timer_(context.runtime, [this] { retire_next(); }) {}

inline void LinkRenewal::consider(const std::shared_ptr<LiveLink>& link) {
    const bool lasts = link && (link->is_open() || link->link().phase() == Link::Phase::Silent);
    if (!lasts || !context_.guard->is_outdated(link->connection())) return;
    outdated_.push_back(link);
    if (!timer_.is_set()) timer_.set(context_.now());
}

inline void LinkRenewal::stop() {
    outdated_.clear();
    timer_.set(std::nullopt);
}

inline void LinkRenewal::retire_next() {
    while (!outdated_.empty()) {
        const std::shared_ptr<LiveLink> link = outdated_.back().lock();
        outdated_.pop_back();
        if (!link || !link->retire()) continue;
        context_.counters.links_renewed.add();
        context_.log().debug("transport.link.renewed", link->peer().address().to_string(), {});
        timer_.set(context_.now() + interval);
        return;
    }
}

} // namespace muster::transport
