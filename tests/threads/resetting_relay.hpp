// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A TCP relay in front of a node, which lets a test break that node's connections.
#include <cstdint>
#include <memory>

namespace muster::test {

/// Forwards from a free port of `public_host` to the same port of `node_host`, on a thread of its own.
class ResettingRelay {
public:
    static constexpr const char* public_host = "127.0.0.1";
    static constexpr const char* node_host = "127.0.0.2";

    ResettingRelay();
    ~ResettingRelay();
    ResettingRelay(const ResettingRelay&) = delete;
    ResettingRelay& operator=(const ResettingRelay&) = delete;

    std::uint16_t port() const noexcept;
    /// Resets every connection, which loses the bytes in the relay. Returns when that is done.
    void reset_connections();

private:
    struct State;
    std::unique_ptr<State> state_;
};

} // namespace muster::test
