// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The servers that busy_peers compares. Each is a process with one thread, and the peers are in the parent.
#include <functional>
#include <sys/prctl.h>

#include "../processes.hpp"

namespace muster::bench::busy_peers {

inline constexpr std::string_view program = "busy_peers";

enum class Mode : std::uint8_t {
    Asks,  ///< the server echoes them
    Tells, ///< it tells each peer, once all have the last message
    Topic, ///< likewise, but it publishes
};

struct Load {
    std::size_t peers;
    std::size_t bytes;
    Mode mode;
    bool has_tls;
};

/// In shared memory. A node writes its counters in Side::mark.
struct ServerState {
    std::atomic<pid_t> pid;
    std::atomic<std::uint16_t> port;
    std::atomic<std::int64_t> received_bytes, copied_bytes;
};

struct Side {
    std::string name;
    ServerState* server;
    std::function<void(std::size_t)> run; ///< so many operations for each peer
    std::function<void()> mark;           ///< before and after a measurement; callgrind counts in between
};

/// Runs `serve(state)` in a new process.
template <class Serve>
ServerState& fork_server(Processes& processes, Serve serve) {
    auto& state = shared_by_all<ServerState>(program);
    processes.fork_one([&] {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        state.pid = getpid();
        serve(state);
    });
    processes.wait_for([&] { return state.pid != 0; });
    return state;
}

/// Each returns a side for each of `backends`, which are "epoll" or "uring".
std::vector<Side> raw_sides(Processes& processes, const Load& load, const std::vector<std::string>& backends);
std::vector<Side> node_sides(Processes& processes, const Load& load,
                             const std::vector<std::string>& backends);

} // namespace muster::bench::busy_peers
