// SPDX-License-Identifier: Apache-2.0
/// Connects Shortages to the transport (protocol.md §15.4, Shortages).
#include "daemon_impl.hpp"
#include "wire/shortage_fields.hpp"
#include <muster/cluster/failure/heartbeat_monitor.hpp>

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

void Daemon::tick_shortages() {
    if (transport_control_ == nullptr || transport_closes_ || core_.is_stopped()) return;
    const auto state = core_.state();
    const Instant now = runtime_.monotonic_now();
    if (resolver_.shortages().is_test_due(*state, now))
        feed([&](const Now&, Effects& out) {
            resolver_.shortages().on_test(transport_control_->shortage(), now, out);
        });
    for (const ShortageNotice& notice :
         resolver_.shortages().tick(*state, core_.heartbeats().receivers(), now))
        send_shortage_notice(notice);

    const std::optional<UniqueAddress> leader = resolver_.leader_to_monitor();
    if (!leader) return;
    feed([&](const Now& at, Effects& out) {
        core_.monitor_on_demand(leader->address(), "it leads, and lacks descriptors or memory", at, out);
    });
    update_monitored();
}

void Daemon::on_dial_lacked_resources(const Address& peer, Errc lack) {
    if (core_.is_joined()) return;
    feed([&](const Now& now, Effects& out) { core_.on_dial_lacked_resources(peer, lack, now, out); });
}

void Daemon::send_shortage_notice(const ShortageNotice& notice) {
    if (notice.members.empty() || transport_control_ == nullptr || transport_closes_) return;
    const std::string fields = wire::encode_shortage_fields(notice.members);
    transport_control_->send_frame(wire::shortage_notice_frame, notice.to, std::as_bytes(std::span{fields}));
}

void Daemon::ShortageNoticeReceiver::on_frame(const UniqueAddress& peer, std::span<const std::byte> fields) {
    const std::vector<UniqueAddress> members = wire::decode_shortage_fields(fields);
    daemon_.feed([&](const Now& now, Effects& out) {
        daemon_.resolver_.shortages().on_notice(*daemon_.core_.state(), peer, members, now.monotonic, out);
    });
}

} // namespace muster
