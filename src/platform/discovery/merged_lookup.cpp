// SPDX-License-Identifier: Apache-2.0
#include "merged_lookup.hpp"

#include <algorithm>
#include <set>

namespace muster::platform {
namespace {

/// How long one source is awaited before it is the other's turn.
constexpr std::chrono::milliseconds source_poll_time{10};
/// How long an answer waits for the other source.
constexpr std::chrono::milliseconds source_patience{100};
/// The same for an answer with this node alone, which is what the hosts file of a container has. It covers
/// the retransmission to a second name server.
constexpr std::chrono::milliseconds source_patience_alone{750};
/// A source that has found nothing is asked again after this long, while the other one hangs.
constexpr std::chrono::milliseconds source_retry_interval{500};

} // namespace

MergedLookup::MergedLookup(net::Runtime& runtime, const std::string& subject)
    : runtime_(runtime), subject_(subject), sources_{Source{runtime, subject}, Source{runtime, subject}} {}

net::Task<Discovery::Nodes> MergedLookup::run(Functions functions, std::string own_host, Instant deadline) {
    for (Source& source : sources_) {
        source.has_ended = false;
        if (runtime_.monotonic_now() - late_outcome_age_max > source.ended_at) source.last.reset();
    }

    for (Instant end = deadline; !std::ranges::all_of(sources_, &Source::has_ended);) {
        for (std::size_t i = 0; i < sources_.size(); ++i) {
            auto polling = poll(sources_[i], functions[i], end);
            const result<void> polled = co_await std::move(polling);
            if (!polled) co_return polled.error();
            end = std::min(end, patience_ends_at(sources_[i], own_host, deadline));
        }
        if (runtime_.monotonic_now() >= end) break;
    }
    co_return merged();
}

net::Task<result<void>> MergedLookup::poll(Source& source, std::function<Discovery::Nodes()> function,
                                           Instant deadline) {
    const Instant now = runtime_.monotonic_now();
    if (source.has_ended && (source.has_nodes() || now < source.ended_at + source_retry_interval))
        co_return result<void>{};

    auto call = source.call.run([function = std::move(function)] { return Outcome{function}; },
                                std::min<Instant>(deadline, now + source_poll_time));
    result<Outcome> outcome = co_await std::move(call);
    if (outcome) {
        source.last.emplace(std::move(outcome->nodes));
        source.ended_at = runtime_.monotonic_now();
        source.has_ended = true;
    } else if (outcome.error() != Errc::timed_out) {
        co_return outcome.error();
    }
    co_return result<void>{};
}

/// Well before the deadline, because a node discards an answer that comes after it.
Instant MergedLookup::patience_ends_at(const Source& source, const std::string& own_host, Instant deadline) {
    if (!source.has_ended || !source.has_nodes()) return Instant::max();
    const auto is_own = [&own_host](const DiscoveredNode& node) { return node.host == own_host; };
    const bool is_alone = std::ranges::all_of(**source.last, is_own);
    const Duration patience = is_alone ? source_patience_alone : source_patience;
    return source.ended_at + std::min<Duration>(patience, (deadline - source.ended_at) / 2);
}

/// Earlier answers only complete a new one. Alone, they would hide an outage.
Discovery::Nodes MergedLookup::merged() const {
    const auto has_found = [](const Source& source) { return source.has_ended && source.has_nodes(); };
    if (std::ranges::none_of(sources_, has_found)) {
        for (const Source& source : sources_)
            if (source.has_ended && !*source.last) return source.last->error();
        return Error{Errc::timed_out, subject_, {}, {}};
    }

    std::vector<DiscoveredNode> nodes;
    std::set<std::string_view> hosts;
    for (const Source& source : sources_)
        if (source.has_nodes())
            for (const DiscoveredNode& node : **source.last)
                if (hosts.insert(node.host).second) nodes.push_back(node);
    return nodes;
}

} // namespace muster::platform
