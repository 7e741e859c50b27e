// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What discovery reads from a pod besides its address, and what it advises if pods fail.
#include <boost/json/value.hpp>
#include <set>
#include <span>
#include <string>
#include <string_view>

namespace muster::platform {

/// The texts are printable.
struct Pod {
    std::string ip;
    std::string uid;
    std::string name;
    std::string machine;
    std::string replica_set; ///< empty if it has none
    std::string failure;     ///< why a container does not run, such as CrashLoopBackOff; empty if none fails
    bool is_ready = false;
    bool is_terminating = false;
    bool has_restarted = false;
    bool has_never_started = false;
    bool is_unlisted_for_itself = false;
};

Pod read_pod(const boost::json::value& item, std::string ip);

/// The command that removes the failing pods among those that a bootstrap waits for. Empty if there are none.
/// It never forces a deletion, so a pod stays listed until its kubelet has ended it, however stale `pods` is.
std::string advice_on_failing_pods(std::span<const Pod> pods, const std::set<std::string>& awaited_ips,
                                   std::string_view namespace_name);

/// The same for silent, unready pods whose status shows no failure, as those of a release that never listens.
/// It leaves out a ReplicaSet of which any pod replies or is ready.
std::string advice_on_silent_pods(std::span<const Pod> pods, const std::set<std::string>& silent_ips,
                                  std::string_view namespace_name);

} // namespace muster::platform
