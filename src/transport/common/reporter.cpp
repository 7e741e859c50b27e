// SPDX-License-Identifier: Apache-2.0
#include "reporter.hpp"

#include <fmt/format.h>

namespace muster::transport {

void Reporter::features(const UniqueAddress& peer, std::uint64_t agreed) {
    report(event::FeaturesAgreed{peer, agreed});
}

void Reporter::lane_full(wire::Lane lane, std::string_view direction, const Address& peer, std::size_t bytes,
                         std::uint64_t refused) {
    if (!is_open()) return;
    static constexpr wire::PerLane<std::string_view> contents{{"priority tells", "replies", "tells"}};
    report(event::LaneBacklog{{.kind = muster::detail::Backlog::Kind::Lane,
                               .name = fmt::format("{} {} {}", contents[lane], direction, peer.host_port()),
                               .bytes = bytes,
                               .dropped = refused}});
}

void Reporter::report_sessions() {
    for (SessionEnd& end : std::exchange(ended_, {}))
        if (session_target_) session_target_->report(event::SessionEnded{std::move(end)});
}

} // namespace muster::transport
