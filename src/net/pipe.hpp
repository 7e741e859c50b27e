// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Connections in memory between the Runtimes of one process (runtime.md, Pipes).
///
/// A *pipe* is a Connection without a socket. Its two ends may belong to different Runtimes and threads, real
/// or simulated, and either end or Runtime may be destroyed first. Sent bytes are copied, so the ends share
/// no buffer.
#include <map>
#include <memory>
#include <muster/address.hpp>
#include <muster/net/runtime.hpp>
#include <mutex>

namespace muster::net {

/// The listeners that pipes can lead to, by address. It must be owned by a shared_ptr. Thread-safe.
class Pipes : public std::enable_shared_from_this<Pipes> {
public:
    /// A send waits while the other end has this much to read.
    static constexpr std::size_t unread_bytes_max = 256 * 1024;
    /// Of the connections that one listener has not accepted yet.
    static constexpr std::size_t backlog_max = 4096;

    /// Any thread may close the listener, which frees its address. Errors: address_in_use.
    result<std::unique_ptr<Listener>> listen(Runtime& runtime, const Address& at);
    /// It does not wait for the listener's accept(). Errors: refused, limit_reached (backlog_max).
    result<std::unique_ptr<Connection>> connect(Runtime& runtime, const Address& to);

    std::size_t size() const;
    bool contains(const Address& address) const;

private:
    struct Backlog;
    class PipeListener;

    mutable std::mutex mutex_; ///< also of each Backlog
    std::map<Address, std::shared_ptr<Backlog>> backlogs_;
    std::uint16_t last_port_ = 0; ///< tells the dialling ends apart in logs
};

} // namespace muster::net
