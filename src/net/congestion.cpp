// SPDX-License-Identifier: Apache-2.0
#include "congestion.hpp"

#include <array>
#include <fstream>
#include <string>
#include <unistd.h>

namespace muster::net {
namespace {

/// Every kernel has it, and lets unprivileged processes use it.
constexpr std::string_view congestion_fallback = "reno";

/// What this process may choose from: "reno cubic".
std::string names_to_choose_from() {
    const bool privileged = ::geteuid() == 0;
    std::ifstream names(privileged ? "/proc/sys/net/ipv4/tcp_available_congestion_control"
                                   : "/proc/sys/net/ipv4/tcp_allowed_congestion_control");
    std::string line;
    std::getline(names, line);
    return line;
}

/// tcp_allowed_congestion_control may omit even the default, and a socket that has left it cannot return. The
/// kernel checks that only at a change, so this tries one on another socket.
bool can_return_to(std::string_view name) noexcept {
    const int trial = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (trial < 0) return false;
    const bool can =
        set_congestion_control(trial, congestion_fallback) && set_congestion_control(trial, name);
    ::close(trial);
    return can;
}

} // namespace

std::string congestion_control_of(int descriptor) {
    std::array<char, 17> name{}; // TCP_CA_NAME_MAX and a terminator
    socklen_t size = name.size() - 1;
    return ::getsockopt(descriptor, IPPROTO_TCP, TCP_CONGESTION, name.data(), &size) == 0 ? name.data() : "";
}

CongestionChoice::CongestionChoice(int descriptor, std::string_view wanted) : wanted_(wanted) {
    if (is_congestion_name(wanted)) set_congestion_control(descriptor, wanted);
    if (wanted != congestion_auto) return;
    // Any other control stays, because some negotiate ECN in the handshake.
    const std::string systems = congestion_control_of(descriptor);
    if (systems.starts_with("bbr") && can_return_to(systems) &&
        set_congestion_control(descriptor, congestion_fallback))
        deferred_ = systems;
}

/// A route's own control has replaced the socket's by now. It gives way to a name, but not to the system's.
void CongestionChoice::on_connected(int descriptor, const Endpoint& local, const Endpoint& remote) const {
    if (is_congestion_name(wanted_)) {
        set_congestion_control(descriptor, wanted_);
    } else if (wanted_ == congestion_auto && is_same_host(local, remote)) {
        if (!set_congestion_control(descriptor, "cubic"))
            set_congestion_control(descriptor, congestion_fallback);
    } else if (!deferred_.empty() && congestion_control_of(descriptor) == congestion_fallback) {
        set_congestion_control(descriptor, deferred_);
    }
}

result<void> name_congestion_control(int descriptor, std::string_view wanted) {
    if (!is_congestion_name(wanted) || set_congestion_control(descriptor, wanted)) return {};
    const std::string names = names_to_choose_from();
    return Error{Errc::invalid_argument,
                 "congestion control \"" + std::string(wanted) + '"',
                 "use auto, system" + (names.empty() ? std::string{} : " or one of: " + names),
                 {}};
}

} // namespace muster::net
