// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The DetachedConnection of both back ends with real sockets.
#include "base/fork.hpp"
#include "connection_transfer.hpp"
#include <optional>
#include <utility>
#include <vector>

namespace muster::net {

class DetachedSocket final : public DetachedConnection {
public:
    /// What the former loop knew and the kernel does not tell again.
    struct State {
        Endpoint local;
        Endpoint remote;
        std::vector<Slice> unread;
        std::optional<int> receive_end; ///< what follows `unread`: 0 for the peer's FIN, else an errno value
        int send_error = 0;             ///< an errno value, once a send has failed
        bool is_send_closed = false;    ///< FIN has been sent
    };

    /// It gets its descriptor afterwards, so that a failed allocation leaves the connection as it was.
    explicit DetachedSocket(State state) noexcept : state_(std::move(state)) {}
    ~DetachedSocket() override;
    DetachedSocket(const DetachedSocket&) = delete;
    DetachedSocket& operator=(const DetachedSocket&) = delete;

    result<std::unique_ptr<Connection>> attach(Runtime& loop) override;

    State& state() noexcept { return state_; }
    void set_descriptor(int descriptor) noexcept { descriptor_ = descriptor; }
    /// The caller closes it.
    int take_descriptor() noexcept { return std::exchange(descriptor_, -1); }

private:
    int descriptor_ = -1;
    State state_;
    const ForkStamp made_{}; ///< a forked child closes its copy of the socket, and does nothing else to it
};

} // namespace muster::net
