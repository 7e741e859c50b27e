// SPDX-License-Identifier: Apache-2.0
#include "introduction.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/state/voters.hpp"
#include "emit.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

/// The heartbeats between data centers count from 1.
constexpr std::int64_t greeting_sequence_nr = 0;
constexpr Duration unheard_warning_after = std::chrono::seconds{3};
constexpr Duration unheard_warning_interval = std::chrono::seconds{10};

} // namespace

/// Other joiners have proven nothing yet, so neither their silence nor their accusations count.
std::vector<UniqueAddress> Introduction::live_monitors() const {
    const Gossip& gossip = core_.gossip();
    const auto is_active = [&](const UniqueAddress& node) {
        const Member* const member = gossip.find(node);
        return member != nullptr && convergence_status.contains(member->status());
    };
    std::vector<UniqueAddress> monitors = heartbeats_.monitors(core_.self());
    std::erase_if(monitors, [&](const UniqueAddress& node) { return !is_active(node); });

    const Reachability records = core_.membership()->dc_reach_no_outside();
    for (const Reachability::Record& record : records.records())
        if (record.status != ReachabilityStatus::Reachable && is_active(record.observer))
            sorted_erase(monitors, record.subject);
    return monitors;
}

void Introduction::look(Instant now, Effects& out) {
    const Member* const self = is_complete_ ? nullptr : core_.gossip().find(core_.self());
    if (self == nullptr) return;
    warn_at_ = warn_at_.value_or(now + unheard_warning_after);

    std::vector<UniqueAddress> greeted = awaited_;
    if (std::exchange(version_, core_.gossip().version_id()) != core_.gossip().version_id()) {
        awaited_ = is_joiner(*self) ? live_monitors() : std::vector<UniqueAddress>{};
        std::erase_if(reached_,
                      [this](const UniqueAddress& node) { return !sorted_contains(awaited_, node); });
    }
    // A handshake proves as much as the reply does, and comes a round trip earlier.
    std::erase_if(awaited_, [this](const UniqueAddress& node) {
        return links_.is_linked(node) || sorted_contains(reached_, node);
    });
    for (const UniqueAddress& monitor : awaited_)
        if (!sorted_contains(greeted, monitor)) greet(monitor, out);
    is_complete_ = awaited_.empty();
}

void Introduction::tick(Instant now, Effects& out) {
    for (const UniqueAddress& monitor : awaited_) greet(monitor, out);
    if (awaited_.empty() || now < warn_at_.value_or(now)) return;

    warn_at_ = now + unheard_warning_interval;
    std::string names;
    for (const UniqueAddress& monitor : awaited_)
        names += (names.empty() ? "" : ", ") + monitor.address().host_port();
    count(out, "cluster.join.cannot_reach");
    log(out, LogLevel::Warning, "cluster.join.cannot_reach", {},
        {{"members", std::move(names)},
         {"advice",
          "this node becomes Up once it reaches them; check firewalls and routes in both directions"}});
}

bool Introduction::on_reply(const HeartbeatReply& reply) {
    if (reply.sequence_nr != greeting_sequence_nr) return false;
    if (sorted_contains(awaited_, reply.from)) sorted_insert(reached_, reply.from);
    return true;
}

void Introduction::greet(const UniqueAddress& monitor, Effects& out) const {
    send(out, monitor, Heartbeat{core_.self().address(), greeting_sequence_nr});
}

} // namespace muster
