// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A handshake outside of any link: for who only wants to know who answers.
#include <memory>
#include <muster/buffer.hpp>
#include <muster/net/runtime.hpp>
#include <muster/wire/handshake.hpp>
#include <optional>

namespace muster::transport {

struct Context;

struct Greeting {
    wire::HelloReply reply;
    Slice rest; ///< bytes that came behind the reply
};

/// Sends `hello` on a fresh connection to hello.to. nullopt: no HelloReply came back, or not from there. The
/// caller has to set a deadline (AbortAt).
net::Task<std::optional<Greeting>> greet(Context& context, std::shared_ptr<net::Connection> connection,
                                         wire::Hello hello);

} // namespace muster::transport
