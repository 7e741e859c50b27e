// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The started transports of one Runtime.
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <memory>
#include <muster/net/runtime.hpp>
#include <vector>

namespace muster::transport {

class Hub;

/// Each Hub adds and removes itself. Runtime's thread.
using Neighbours = std::vector<Hub*>;

/// Where the transports of one loop find their list, which they own together.
class LoopNeighbours final : public boost::asio::execution_context::service {
public:
    static inline boost::asio::execution_context::id id;
    explicit LoopNeighbours(boost::asio::execution_context& context) : service(context) {}

    static std::shared_ptr<Neighbours> of(net::Runtime& runtime) {
        const auto executor = runtime.executor();
        boost::asio::execution_context& loop = boost::asio::query(executor, boost::asio::execution::context);
        auto& self = boost::asio::use_service<LoopNeighbours>(loop);
        std::shared_ptr<Neighbours> hubs = self.hubs_.lock();
        if (hubs && self.runtime_ == &runtime) return hubs;
        hubs = std::make_shared<Neighbours>();
        self.runtime_ = &runtime;
        self.hubs_ = hubs;
        return hubs;
    }

private:
    void shutdown() override {}

    const net::Runtime* runtime_ = nullptr;
    std::weak_ptr<Neighbours> hubs_;
};

} // namespace muster::transport
