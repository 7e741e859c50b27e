// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Detects NFS mounts on which flock excludes only the processes of one machine.
#include <optional>
#include <string>
#include <string_view>

namespace muster {

/// The option that keeps flock local on the NFS mount of `device` ("major:minor"), such as "nolock".
/// `mountinfo` has the format of /proc/self/mountinfo.
std::optional<std::string> local_lock_option(std::string_view mountinfo, std::string_view device);

/// The same for the mount of an open file. Blocks.
std::optional<std::string> local_lock_option(int descriptor);

} // namespace muster
