// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LastingExecutor: the executor of a loop, for operations of handles that may outlive it.
#include "net/runtime_gate.hpp"
#include <boost/asio/execution_context.hpp>
#include <memory>
#include <utility>

namespace muster {

/// Once the Runtime is destroyed it destroys functions without running them, as the loop did with those that
/// waited. Any thread.
class LastingExecutor {
    using Blocking = boost::asio::execution::blocking_t;

public:
    explicit LastingExecutor(net::Runtime& runtime) : loop_(std::make_shared<const Loop>(runtime)) {}

    boost::asio::execution_context& query(boost::asio::execution::context_t /*property*/) const noexcept {
        if (!loop_->gate->is_closed()) return loop_->context;
        static boost::asio::execution_context substitute;
        return substitute;
    }
    Blocking query(Blocking /*property*/) const noexcept {
        return may_block_ ? Blocking{Blocking::possibly} : Blocking{Blocking::never};
    }
    LastingExecutor require(Blocking::never_t /*property*/) const noexcept { return {loop_, false}; }
    LastingExecutor require(Blocking::possibly_t /*property*/) const noexcept { return {loop_, true}; }

    template <class Function>
    void execute(Function function) const {
        // `function` may destroy the last copy of this executor before the gate is left.
        const std::shared_ptr<const Loop> loop = loop_;
        loop->gate->pass([&](net::Runtime& /*runtime*/) {
            (may_block_ ? loop->dispatching : loop->posting).execute(std::move(function));
        });
    }
    bool operator==(const LastingExecutor&) const noexcept = default;

private:
    struct Loop {
        explicit Loop(net::Runtime& runtime)
            : gate(lifetime_gate(runtime)), dispatching(runtime.executor()),
              posting(boost::asio::require(dispatching, Blocking::never)),
              context(boost::asio::query(dispatching, boost::asio::execution::context)) {}
        std::shared_ptr<RuntimeGate> gate;
        boost::asio::any_io_executor dispatching;
        boost::asio::any_io_executor posting;
        boost::asio::execution_context& context;
    };

    LastingExecutor(std::shared_ptr<const Loop> loop, bool may_block) noexcept
        : loop_(std::move(loop)), may_block_(may_block) {}

    std::shared_ptr<const Loop> loop_;
    bool may_block_ = true;
};

} // namespace muster
