// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which pods a list may leave out (protocol.md §5.12). The model of the bootstrap runs this rule too.
///
/// A status may be late by any time, and a node joins as soon as one status lists its pod. So the rule must
/// hold for no later status of that pod. A crashed pod stays listed, because a process cannot tell whether
/// a status is about its own container or about its predecessor's.
#include <algorithm>
#include <vector>

namespace muster::platform {

struct ContainerStatus {
    bool is_init = false;       ///< an init container, or a sidecar that is declared as one
    bool is_waiting = true;     ///< neither running nor terminated, or the kubelet cannot read its state
    bool has_id = false;        ///< the container runtime has created it
    bool has_restarted = false; ///< it has a restartCount or a lastState
};

struct PodStatus {
    bool is_annotated = false; ///< its node applies this rule to its own pod, so it does not join earlier
    bool is_pending = true;
    std::vector<ContainerStatus> containers{};
};

/// The phase is not enough: a running pod is Pending again while the kubelet cannot read the state of a
/// container, or has lost that of an init container. A sidecar may run in a pod that has never started.
inline bool has_never_started(const PodStatus& pod) {
    if (!pod.is_annotated || !pod.is_pending) return false;
    if (std::ranges::any_of(pod.containers, &ContainerStatus::has_restarted)) return false;

    const auto is_not_created = [](const ContainerStatus& container) {
        return !container.is_init && container.is_waiting && !container.has_id;
    };
    return pod.containers.empty() || std::ranges::any_of(pod.containers, is_not_created);
}

/// A node lists its own pod later than the others do. A container that was only created can be removed, and
/// its pod has then never started again.
inline bool is_unlisted_for_itself(const PodStatus& pod) { return pod.is_annotated && pod.is_pending; }

} // namespace muster::platform
