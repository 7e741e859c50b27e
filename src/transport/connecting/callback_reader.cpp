// SPDX-License-Identifier: Apache-2.0
#include "callback_reader.hpp"

#include "base/ensure.hpp"
#include <utility>

namespace muster::transport {

CallbackReader::CallbackReader(net::Runtime& runtime, net::Connection& connection,
                               UniqueFunction<bool()> on_readable)
    : runtime_(runtime), signal_(dynamic_cast<net::ReadableSignal*>(&connection)),
      on_readable_(std::move(on_readable)), task_([this] { run_callback(); }), resume_(runtime) {}

net::Task<void> CallbackReader::wait() {
    MUSTER_ENSURE(runtime_.in_runtime_thread() && signal_ != nullptr,
                  "a reader parks on its loop, after arm()");
    co_await resume_.wait();
    disarm();
    if (thrown_) std::rethrow_exception(std::exchange(thrown_, nullptr));
}

void CallbackReader::run_callback() noexcept {
    try {
        if (on_readable_()) return;
    } catch (...) {
        thrown_ = std::current_exception();
    }
    resume_.notify();
}

void CallbackReader::disarm() noexcept {
    if (signal_ != nullptr) signal_->forget_reader();
    task_.cancel();
}

} // namespace muster::transport
