// SPDX-License-Identifier: Apache-2.0
#include "strategy_objects.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>

namespace muster {
namespace detail {

/// Copies the parameters of one strategy object into settings.
class StrategyParameters {
public:
    explicit StrategyParameters(SbrSettings& settings) noexcept : settings_(settings) {}

    /// False, without a change, unless the object's class is exactly a built-in one.
    bool copy_from(const DowningStrategy& strategy) {
        if (exactly<KeepMajorityStrategy>(strategy) || exactly<StaticQuorumStrategy>(strategy) ||
            exactly<RoleWeightedQuorum>(strategy)) {
            copy_count(*strategy.failover_count(), strategy);
        } else if (const auto* const oldest = exactly<KeepOldestStrategy>(strategy)) {
            set("keep-oldest.down-if-alone", &SbrSettings::down_if_alone, oldest->down_if_alone_);
            set("role", &SbrSettings::role, oldest->role_);
        } else if (const auto* const referee = exactly<KeepReferee>(strategy)) {
            set("keep-referee.referee", &SbrSettings::referee, referee->referee_);
            set("keep-referee.down-all-if-less-than-nodes", &SbrSettings::down_all_if_less_than_nodes,
                referee->down_all_if_less_than_nodes_);
        } else if (const auto* const lease = exactly<LeaseMajorityStrategy>(strategy)) {
            set("lease-majority.acquire-lease-delay-for-minority",
                &SbrSettings::acquire_lease_delay_for_minority, lease->delay_);
            set("role", &SbrSettings::role, lease->role_);
        } else if (!exactly<DownAllStrategy>(strategy)) {
            return false;
        }
        set("active-strategy", &SbrSettings::strategy, std::string{strategy.name()});
        return true;
    }

    /// A setting that had neither its default nor the object's value. Empty if there was none.
    std::string_view conflict() const noexcept { return conflict_; }

private:
    /// A subclass may decide differently.
    template <class Strategy>
    static const Strategy* exactly(const DowningStrategy& strategy) noexcept {
        return typeid(strategy) == typeid(Strategy) ? static_cast<const Strategy*>(&strategy) : nullptr;
    }

    void copy_count(const FailoverCount& count, const DowningStrategy& strategy) {
        const RoleWeights& weights = count.weights;
        set("weights", &SbrSettings::weights, {weights.by_role.begin(), weights.by_role.end()});
        set("weights", &SbrSettings::weight_of_others, weights.others);
        if (!exactly<RoleWeightedQuorum>(strategy)) set("role", &SbrSettings::role, count.role);
        if (!exactly<KeepMajorityStrategy>(strategy))
            set("static-quorum.quorum-size", &SbrSettings::quorum_size, count.quorum_size);
    }

    template <class T>
    void set(std::string_view name, T SbrSettings::*field, std::type_identity_t<T> value) {
        if (settings_.*field != defaults_.*field && settings_.*field != value) conflict_ = name;
        settings_.*field = std::move(value);
    }

    const SbrSettings defaults_{};
    SbrSettings& settings_;
    std::string_view conflict_;
};

} // namespace detail

result<void> adopt_strategy_objects(DaemonConfig& config) {
    if (config.downing_provider && config.sbr == SbrSettings{}) config.sbr.reset();
    const auto resolver = std::dynamic_pointer_cast<const SplitBrainResolver>(config.downing_provider);
    if (!resolver && (config.downing_provider || !config.downing_strategy)) return {};
    if (resolver && (config.downing_strategy || config.sbr))
        return Error{Errc::invalid_argument, "setting downing-provider \"split-brain-resolver\"",
                     "a SplitBrainResolver has its own strategy and settings: leave out DaemonConfig::sbr "
                     "and downing_strategy, and start the node with spawn_daemon"};

    SbrSettings settings = resolver ? resolver->settings() : config.sbr.value_or(SbrSettings{});
    const auto strategy = resolver ? resolver->strategy() : config.downing_strategy;
    detail::StrategyParameters parameters{settings};
    const bool is_built_in = parameters.copy_from(*strategy);
    if (!is_built_in && !resolver) return {};
    if (!parameters.conflict().empty())
        return Error{Errc::invalid_argument,
                     "setting split-brain-resolver." + std::string{parameters.conflict()},
                     "leave it out: it contradicts the strategy object " + strategy->describe()};

    config.sbr = std::move(settings);
    config.downing_strategy = is_built_in ? nullptr : strategy;
    config.downing_provider = nullptr;
    return {};
}

} // namespace muster
