// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the containers of one pod of the model, and writes its status as the kubelet does.
///
/// Writes arrive late, but in order. A kubelet that is cut off from the API server writes nothing, and still
/// starts containers. A pod is Pending while a container waits that has not restarted.
#include "model.hpp"
#include "platform/discovery/pod_status.hpp"

namespace muster::testing::bootstrap_model {

/// Whether lists leave out a pod with this status.
using OmissionRule = bool (*)(const platform::PodStatus&);

class Kubelet {
public:
    /// The first container is the node, and any other a sidecar. The pod has its address at once.
    Kubelet(Model& model, std::size_t machine, platform::PodStatus status, OmissionRule rule);

    /// Creates a container that has never run, or removes it again.
    void set_created(std::size_t container, bool is_created);
    void start(std::size_t container);
    void crash(std::size_t container);
    /// The container runs on, and is reported as waiting until the next start().
    void lose_state_of(std::size_t container);
    void set_cut_off(bool is_cut_off);
    /// Ends the containers. The pod is unlisted once the kubelet has reported that.
    void delete_pod();

    std::size_t machine() const noexcept { return machine_; }
    const platform::PodStatus& status() const noexcept { return status_; }

private:
    void write_status();

    Model& model_;
    std::size_t machine_;
    platform::PodStatus status_;
    OmissionRule rule_;
    std::set<std::size_t> started_;
    Instant last_write_{};
    bool is_cut_off_ = false;
    bool is_deleted_ = false;
};

} // namespace muster::testing::bootstrap_model
