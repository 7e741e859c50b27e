// SPDX-License-Identifier: Apache-2.0
#include "loop_runtime.hpp"

#include "loop_context.hpp"
#include "send_budget.hpp"
#include <boost/asio/query.hpp>

namespace muster::net {
namespace {

class RuntimeService final : public boost::asio::execution_context::service {
public:
    using key_type = RuntimeService;
    static inline boost::asio::execution_context::id id;

    explicit RuntimeService(boost::asio::execution_context& context) : service(context) {}

    Runtime* runtime = nullptr;

private:
    void shutdown() override {}
};

} // namespace

void note_loop_of(Runtime& runtime) {
    auto& loop = boost::asio::query(runtime.executor(), boost::asio::execution::context);
    boost::asio::use_service<RuntimeService>(loop).runtime = &runtime;
}

Runtime* running_runtime() {
    const LoopContext* const loop = SendBudget::of_this_thread().loop();
    if (loop == nullptr) return nullptr;
    return boost::asio::use_service<RuntimeService>(const_cast<LoopContext&>(*loop)).runtime;
}

} // namespace muster::net
