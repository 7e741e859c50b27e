// SPDX-License-Identifier: Apache-2.0
#include "runtime_gate.hpp"

#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <mutex>

namespace muster {
namespace {

/// A context shuts its services down, destroys its work, and then destroys the services.
class LoopGates final : public boost::asio::execution_context::service {
public:
    using key_type = LoopGates;
    static inline boost::asio::execution_context::id id;

    explicit LoopGates(boost::asio::execution_context& context) : service(context) {}
    ~LoopGates() override {
        if (until_destruction) until_destruction->close();
    }

    static std::shared_ptr<RuntimeGate> of(net::Runtime& runtime,
                                           std::shared_ptr<RuntimeGate> LoopGates::*which) {
        auto& gates = boost::asio::use_service<LoopGates>(
            boost::asio::query(runtime.executor(), boost::asio::execution::context));
        const std::scoped_lock lock{gates.mutex_};
        std::shared_ptr<RuntimeGate>& gate = gates.*which;
        if (!gate) gate = std::make_shared<RuntimeGate>(runtime);
        return gate;
    }

    std::shared_ptr<RuntimeGate> until_shutdown;
    std::shared_ptr<RuntimeGate> until_destruction;

private:
    void shutdown() override {
        if (until_shutdown) until_shutdown->close();
    }

    std::mutex mutex_;
};

} // namespace

std::shared_ptr<RuntimeGate> context_gate(net::Runtime& runtime) {
    return LoopGates::of(runtime, &LoopGates::until_shutdown);
}

std::shared_ptr<RuntimeGate> lifetime_gate(net::Runtime& runtime) {
    return LoopGates::of(runtime, &LoopGates::until_destruction);
}

void close_lifetime_gate(boost::asio::execution_context& loop) {
    if (const auto gate = boost::asio::use_service<LoopGates>(loop).until_destruction) gate->close();
}

} // namespace muster
