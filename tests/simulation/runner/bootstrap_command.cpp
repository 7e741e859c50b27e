// SPDX-License-Identifier: Apache-2.0
#include "bootstrap_command.hpp"

#include <algorithm>

namespace muster::sim {

void BootstrapCommand::advance() {
    if (latest_ && world_[latest_->node].running() && world_[latest_->node].lives == latest_->life) {
        if (!latest_->has_returned) return;
        if (!latest_->silent.empty() && are_off(latest_->silent)) return call(latest_->node, latest_->silent);
    }

    std::vector<std::size_t> waiting = world_.running();
    std::erase_if(waiting, [this](std::size_t node) {
        const std::optional<JoinWait> wait = world_[node].daemon().join_wait();
        return !wait || !wait->can_force_bootstrap;
    });
    if (!waiting.empty()) call(waiting[random_.below(waiting.size())], {});
}

void BootstrapCommand::call(std::size_t node, std::vector<Address> confirmed_off) {
    latest_ = std::make_shared<Call>(Call{.node = node, .life = world_[node].lives});
    auto note_outcome = [made = latest_](const result<ForcedBootstrap>& outcome) {
        made->has_returned = true;
        if (!outcome) return;
        for (const BootstrapHold& hold : outcome->silent) made->silent.push_back(hold.node);
    };
    world_[node].daemon().force_bootstrap(std::move(confirmed_off), std::move(note_outcome));
}

bool BootstrapCommand::are_off(const std::vector<Address>& addresses) const {
    return std::ranges::none_of(addresses, [this](const Address& address) {
        const std::optional<std::size_t> machine = world_.find(address);
        return machine && world_[*machine].running();
    });
}

} // namespace muster::sim
