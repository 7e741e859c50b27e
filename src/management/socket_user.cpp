// SPDX-License-Identifier: Apache-2.0
#include "socket_user.hpp"

#include <arpa/inet.h>
#include <cstring>
#include <fstream>
#include <limits>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <unistd.h>

namespace muster::management {
namespace {

/// `nobody`. The kernel reports it for every user who is not mapped into this process's user namespace.
constexpr uid_t overflow_uid = 65534;

bool are_all_users_mapped() {
    std::ifstream map{"/proc/self/uid_map"};
    uid_t inside = 0;
    uid_t outside = 0;
    uid_t count = 0;
    return map >> inside >> outside >> count && count == std::numeric_limits<uid_t>::max();
}

struct SocketQuery {
    nlmsghdr header;
    inet_diag_req_v2 body;
};
struct SocketReport {
    nlmsghdr header;
    inet_diag_msg body;
};

SocketQuery socket_query(const net::Endpoint& local, const net::Endpoint& remote) noexcept {
    SocketQuery query{};
    query.header.nlmsg_len = sizeof query;
    query.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    query.header.nlmsg_flags = NLM_F_REQUEST;
    query.body.sdiag_family = local.family == net::Endpoint::Family::V4 ? AF_INET : AF_INET6;
    query.body.sdiag_protocol = IPPROTO_TCP;
    query.body.idiag_states = ~0U;

    inet_diag_sockid& id = query.body.id;
    id.idiag_sport = htons(local.port);
    id.idiag_dport = htons(remote.port);
    std::memcpy(&id.idiag_src, local.bytes.data(), sizeof id.idiag_src);
    std::memcpy(&id.idiag_dst, remote.bytes.data(), sizeof id.idiag_dst);
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
    return query;
}

} // namespace

std::optional<uid_t> user_of_socket(const net::Endpoint& local, const net::Endpoint& remote) noexcept {
    const int netlink = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (netlink < 0) return std::nullopt;

    // The kernel replies inside send(). recv() cuts off the attributes that follow the report.
    const SocketQuery query = socket_query(local, remote);
    SocketReport report{};
    const bool has_report = ::send(netlink, &query, sizeof query, 0) > 0 &&
                            ::recv(netlink, &report, sizeof report, 0) == ssize_t{sizeof report} &&
                            report.header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    ::close(netlink);

    // A closed socket has no inode, and appears as root's. In place of a missing one the kernel finds a
    // listener at its port.
    if (!has_report || report.body.idiag_inode == 0 || report.body.id.idiag_dport != htons(remote.port))
        return std::nullopt;
    return report.body.idiag_uid;
}

bool is_socket_of_own_user(const net::Endpoint& local, const net::Endpoint& remote) {
    const std::optional<uid_t> user = user_of_socket(local, remote);
    if (!user || (*user != 0 && *user != ::geteuid())) return false;
    return *user != overflow_uid || are_all_users_mapped();
}

} // namespace muster::management
