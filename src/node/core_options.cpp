// SPDX-License-Identifier: Apache-2.0
#include "core_options.hpp"

#include "cluster/sbr/electorate.hpp"
#include "node/common/downing.hpp"
#include "shutdown/graceful_leave.hpp"
#include <algorithm>
#include <optional>
#include <utility>

namespace muster {

CoreOptions core_options(const DaemonConfig& config, const ClusterTransport& transport,
                         std::shared_ptr<NoteKeeper> notes) {
    CoreOptions options;
    options.config = config_compat(config, transport.self().address().system);
    if (transport.proves_addresses()) {
        options.link_cost = transport.is_encrypted() ? LinkCost::Encrypted : LinkCost::Plain;
        options.first_link_time = first_link_time(config);
    }
    options.awaits_app_version = config.expect_app_version;
    options.watches_for_other_clusters = true;
    options.former_cluster = config.former_cluster;
    options.notes = std::move(notes);

    const std::optional<SbrSettings> sbr = resolver_settings(config);
    if (!sbr) {
        options.hand_over_patience = exiting_time_min(config);
        return options;
    }
    options.hand_over_patience = sbr->stable_after;
    options.non_voting_patience = sbr->stable_after;
    options.removal_margin = std::min(sbr->stable_after, removal_margin(config));
    // A patient node in a minority may keep its side's view changing, and then only the guard stops it.
    options.majority_survives = keeps_electorate(config) && !sbr->dry_run &&
                                sbr->down_all_when_unstable.limit(sbr->stable_after).has_value() &&
                                keeps_no_minority(*resolver_strategy(config));
    return options;
}

} // namespace muster
