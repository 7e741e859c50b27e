// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the nodes of one event loop share of the gossips that they receive.
#include "wire/envelope.hpp"
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/execution_context.hpp>

namespace muster::transport {

/// An Interner as an Asio service of the loop. Each of N nodes in one process decodes N members when all
/// join: with this they exist once, and a version that one of them has read is not read again. Loop's thread.
class LoopInterner final : public boost::asio::execution_context::service {
public:
    static boost::asio::execution_context::id id;

    explicit LoopInterner(boost::asio::execution_context& context) : service(context) {}
    /// That of the loop behind `executor`; any thread.
    static wire::Interner& of(const boost::asio::any_io_executor& executor);

private:
    void shutdown() override { interner_ = {}; }

    wire::Interner interner_;
};

} // namespace muster::transport
