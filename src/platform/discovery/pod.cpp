// SPDX-License-Identifier: Apache-2.0
#include "pod.hpp"

#include "platform/support/json.hpp"
#include "platform/support/text.hpp"
#include "pod_status.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>
#include <vector>

namespace muster::platform {
namespace {

constexpr std::size_t object_name_bytes_max = 253;
/// A command names no more objects. The next advice then has the rest.
constexpr std::size_t advised_names_max = 10;

std::string name_at(const boost::json::value& root, std::string_view pointer) {
    return printable(string_at(root, pointer), object_name_bytes_max);
}

std::span<const boost::json::value> items_at(const boost::json::value& root, std::string_view pointer) {
    const boost::json::array* const items = value_at(root, pointer).if_array();
    if (items == nullptr) return {};
    return {items->data(), items->size()};
}

ContainerStatus read_container(const boost::json::value& container, bool is_init) {
    const boost::json::object* const last_state = value_at(container, "/lastState").if_object();
    const boost::json::value& restarts = value_at(container, "/restartCount");
    return {.is_init = is_init,
            .is_waiting = value_at(container, "/state/running").is_null() &&
                          value_at(container, "/state/terminated").is_null(),
            .has_id = !string_at(container, "/containerID").empty(),
            .has_restarted =
                (last_state != nullptr && !last_state->empty()) || (!restarts.is_null() && restarts != 0)};
}

/// A container that keeps crashing is reported in turn as running, terminated and waiting.
std::string failure_of_container(const boost::json::value& container, bool is_init) {
    if (const boost::json::value& ended = value_at(container, "/state/terminated"); !ended.is_null())
        return is_init && value_at(ended, "/exitCode") == 0 ? "" : name_at(ended, "/reason");
    const std::string reason = name_at(container, "/state/waiting/reason");
    return reason == "ContainerCreating" || reason == "PodInitializing" ? "" : reason;
}

std::string distinct_values(const std::vector<const Pod*>& pods, std::string Pod::*field) {
    std::set<std::string_view> values;
    for (const Pod* const pod : pods)
        if (values.size() < advised_names_max) values.insert(pod->*field);
    return fmt::format("{}", fmt::join(values, " "));
}

bool are_on_one_machine(const std::vector<const Pod*>& pods) {
    return std::ranges::all_of(pods, [&](const Pod* pod) { return pod->machine == pods.front()->machine; });
}

std::string step_to_scale_down(const std::vector<const Pod*>& pods, std::string_view namespace_name) {
    return fmt::format("once their rollout is undone or corrected, "
                       "run `kubectl scale replicaset {} --namespace {} --replicas=0`",
                       distinct_values(pods, &Pod::replica_set), namespace_name);
}

std::string advice_to_scale_down(const std::vector<const Pod*>& pods, std::string_view namespace_name) {
    // The first pod of a good release may have met a bad machine.
    const std::string doubt =
        pods.size() == 1 ? "if " + pods.front()->machine + " is at fault, drain it; otherwise, " : "";
    return fmt::format("the pods of another ReplicaSet fail ({}); {}{}", pods.front()->failure, doubt,
                       step_to_scale_down(pods, namespace_name));
}

std::string advice_to_replace(const std::vector<const Pod*>& pods, std::string_view namespace_name) {
    const std::string cordon =
        are_on_one_machine(pods) ? "run `kubectl cordon " + pods.front()->machine + '`' : "cordon it";
    return fmt::format("pods fail ({}); if a machine is off, delete its Node; if it is faulty, {}; if the "
                       "release is, undo its rollout; then run `kubectl delete pod {} --namespace {}`",
                       pods.front()->failure, cordon, distinct_values(pods, &Pod::name), namespace_name);
}

} // namespace

Pod read_pod(const boost::json::value& item, std::string ip) {
    Pod pod;
    pod.ip = std::move(ip);
    pod.uid = name_at(item, "/metadata/uid");
    pod.name = name_at(item, "/metadata/name");
    pod.machine = name_at(item, "/spec/nodeName");
    pod.is_terminating = !value_at(item, "/metadata/deletionTimestamp").is_null();
    for (const boost::json::value& owner : items_at(item, "/metadata/ownerReferences"))
        if (string_at(owner, "/kind") == "ReplicaSet") pod.replica_set = name_at(owner, "/name");
    for (const boost::json::value& condition : items_at(item, "/status/conditions"))
        if (string_at(condition, "/type") == "Ready")
            pod.is_ready = string_at(condition, "/status") == "True";

    // In a JSON pointer, ~1 stands for a slash.
    PodStatus status{.is_annotated =
                         string_at(item, "/metadata/annotations/muster~1unlisted-until-started") == "true",
                     .is_pending = string_at(item, "/status/phase") == "Pending"};
    for (const bool is_init : {true, false})
        for (const boost::json::value& container :
             items_at(item, is_init ? "/status/initContainerStatuses" : "/status/containerStatuses")) {
            status.containers.push_back(read_container(container, is_init));
            if (pod.failure.empty()) pod.failure = failure_of_container(container, is_init);
        }
    pod.has_restarted = std::ranges::any_of(status.containers, &ContainerStatus::has_restarted);
    pod.has_never_started = has_never_started(status);
    pod.is_unlisted_for_itself = is_unlisted_for_itself(status);
    return pod;
}

std::string advice_on_failing_pods(std::span<const Pod> pods, const std::set<std::string>& awaited_ips,
                                   std::string_view namespace_name) {
    std::vector<const Pod*> failing;
    std::set<std::string_view> working_sets;
    for (const Pod& pod : pods) {
        if (pod.is_terminating || pod.has_never_started) continue;
        const bool has_failed = pod.has_restarted || !pod.failure.empty();
        if (pod.is_ready || !has_failed || !awaited_ips.contains(pod.ip))
            working_sets.insert(pod.replica_set);
        else if (!pod.failure.empty())
            failing.push_back(&pod);
    }
    if (failing.empty()) return {};

    // A ReplicaSet would replace the deleted pods of a bad release with others that fail too.
    std::vector<const Pod*> of_bad_release = failing;
    std::erase_if(of_bad_release, [&](const Pod* pod) {
        return pod->replica_set.empty() || working_sets.contains(pod->replica_set);
    });
    return of_bad_release.empty() ? advice_to_replace(failing, namespace_name)
                                  : advice_to_scale_down(of_bad_release, namespace_name);
}

std::string advice_on_silent_pods(std::span<const Pod> pods, const std::set<std::string>& silent_ips,
                                  std::string_view namespace_name) {
    std::vector<const Pod*> silent;
    std::set<std::string_view> working_sets;
    for (const Pod& pod : pods) {
        if (pod.is_terminating || pod.has_never_started) continue;
        if (pod.is_ready || !silent_ips.contains(pod.ip))
            working_sets.insert(pod.replica_set);
        else
            silent.push_back(&pod);
    }
    std::vector<const Pod*> without_set;
    std::vector<const Pod*> of_silent_set;
    for (const Pod* const pod : silent) {
        if (pod->replica_set.empty())
            without_set.push_back(pod);
        else if (!working_sets.contains(pod->replica_set))
            of_silent_set.push_back(pod);
    }

    // Pods that start slowly, and members whose machines are cut off, have the same status.
    const std::string causes =
        "pods neither reply nor are ready; if they are still starting, wait; "
        "if they are cut off, repair the network; "
        "if a machine is off, run `kubectl delete node NAME`; if they run but never listen, then ";
    if (!of_silent_set.empty()) return causes + step_to_scale_down(of_silent_set, namespace_name);
    if (without_set.empty()) return {};
    return fmt::format("{}correct their release, and run `kubectl delete pod {} --namespace {}`", causes,
                       distinct_values(without_set, &Pod::name), namespace_name);
}

} // namespace muster::platform
