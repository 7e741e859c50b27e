// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Network namespaces whose only link is a TUN device. They have no name, and end with their processes.
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "commands.hpp"

namespace muster::bench::links {

inline constexpr std::string_view device_name = "line";
inline constexpr std::string_view needs_namespaces =
    "cannot set up a network namespace (run as root, or allow user namespaces: see the sysctls "
    "user.max_user_namespaces and kernel.apparmor_restrict_unprivileged_userns, and a container's seccomp "
    "profile)";

/// Becomes root of a new user namespace, unless this process may create network namespaces as it is.
/// Returns whether it did.
inline bool enter_user_namespace_if_needed() {
    if (unshare(CLONE_NEWNET) == 0) return false;
    const std::string user_map = fmt::format("0 {} 1", geteuid());
    require(unshare(CLONE_NEWUSER), needs_namespaces);
    const int file = require(open("/proc/self/uid_map", O_WRONLY), needs_namespaces);
    require(write(file, user_map.data(), user_map.size()), needs_namespaces);
    close(file);
    return true;
}

struct Network {
    std::string path; ///< for nsenter
    int device;
};

/// Also moves this process into the new namespace.
inline Network make_network() {
    require(unshare(CLONE_NEWNET), needs_namespaces);
    const int kept = require(open("/proc/self/ns/net", O_RDONLY), needs_namespaces);
    const int device = require(open("/dev/net/tun", O_RDWR | O_NONBLOCK),
                               "cannot open /dev/net/tun (it needs the module tun, read and write "
                               "permission, and in a container --device /dev/net/tun)");

    // With the virtio header, several TCP segments pass as one packet, and nobody computes checksums.
    ifreq request{};
    device_name.copy(request.ifr_name, IFNAMSIZ - 1);
    request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
    require(ioctl(device, TUNSETIFF, &request), "cannot create a TUN device (it needs CAP_NET_ADMIN)");
    require(ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4), "cannot enable segmentation offload");
    return {fmt::format("/proc/{}/fd/{}", getpid(), kept), device};
}

} // namespace muster::bench::links
