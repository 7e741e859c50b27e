// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shows a test when the loop of a Runtime is freed.
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster::test {

class LoopLife final : public boost::asio::execution_context::service {
public:
    static inline boost::asio::execution_context::id id;

    explicit LoopLife(boost::asio::execution_context& loop) : service(loop) {}
    /// The result expires with the loop's Asio services.
    static std::weak_ptr<void> of(net::Runtime& runtime) {
        auto& loop = boost::asio::query(runtime.executor(), boost::asio::execution::context);
        return boost::asio::use_service<LoopLife>(loop).token_;
    }

private:
    void shutdown() override {}

    std::shared_ptr<void> token_ = std::make_shared<int>();
};

} // namespace muster::test
