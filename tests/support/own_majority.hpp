// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Voters that keep no electorate (protocol.md §15.12).
#include <memory>
#include <muster/cluster/protocol/config_compat.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/node/daemon.hpp>
#include <string_view>

namespace muster::test {

/// Decides as keep-majority does. It is the application's own strategy, and so holds no vote.
class OwnMajority final : public DowningStrategy {
public:
    std::string_view name() const noexcept override { return "own-majority"; }
    DowningVerdict decide(const SbrModel& model) const override { return majority_.decide(model); }

private:
    KeepMajorityStrategy majority_;
};

/// The node answers votes, but keeps no electorate. Members with keep-majority admit it, because it hides its
/// strategy from the join check.
inline void keep_no_electorate(DaemonConfig& config) {
    config.downing_strategy = std::make_shared<OwnMajority>();
    config.cluster.sensitive_config_paths.emplace_back(config_key_sbr_strategy);
}

} // namespace muster::test
