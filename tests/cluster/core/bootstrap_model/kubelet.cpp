// SPDX-License-Identifier: Apache-2.0
#include "kubelet.hpp"

#include <algorithm>
#include <utility>

namespace muster::testing::bootstrap_model {

Kubelet::Kubelet(Model& model, std::size_t machine, platform::PodStatus status, OmissionRule rule)
    : model_(model), machine_(machine), status_(std::move(status)), rule_(rule) {
    write_status();
}

void Kubelet::set_created(std::size_t container, bool is_created) {
    if (started_.contains(container)) return;
    status_.containers.at(container).has_id = is_created;
    write_status();
}

void Kubelet::start(std::size_t container) {
    started_.insert(container);
    status_.containers.at(container).is_waiting = false;
    status_.containers.at(container).has_id = true;
    if (container == 0 && !model_[machine_].process) model_.start(machine_);
    write_status();
}

void Kubelet::crash(std::size_t container) {
    if (!started_.contains(container)) return;
    status_.containers.at(container).is_waiting = true;
    status_.containers.at(container).has_restarted = true;
    if (container == 0) model_.crash(machine_);
    write_status();
}

void Kubelet::lose_state_of(std::size_t container) {
    status_.containers.at(container).is_waiting = true;
    write_status();
}

void Kubelet::set_cut_off(bool is_cut_off) {
    is_cut_off_ = is_cut_off;
    write_status();
}

void Kubelet::delete_pod() {
    model_[machine_].is_terminating = true;
    is_deleted_ = true;
    write_status();
}

void Kubelet::write_status() {
    using namespace std::chrono_literals;
    status_.is_pending = std::ranges::any_of(status_.containers, [](const platform::ContainerStatus& one) {
        return one.is_waiting && !one.has_restarted;
    });
    if (is_cut_off_) return;
    if (is_deleted_) model_.power_off(machine_);

    const Duration delay_max = model_.random.chance(0.6) ? Duration{100ms} : Duration{5s};
    last_write_ = std::max(last_write_, model_.now() + model_.random.between({}, delay_max));
    model_.after(last_write_ - model_.now(),
                 [&pod = model_[machine_], is_listed = !is_deleted_, rule = rule_, status = status_] {
                     pod.is_listed = is_listed;
                     pod.has_never_started = rule(status);
                     pod.is_unlisted_for_itself = platform::is_unlisted_for_itself(status);
                 });
}

} // namespace muster::testing::bootstrap_model
