// SPDX-License-Identifier: Apache-2.0
#include "application_calls.hpp"

#include <utility>

namespace muster::net {
namespace {

thread_local ApplicationCallObserver* call_observer = nullptr;

} // namespace

std::atomic<bool> ApplicationCallObserver::was_ever_used{false};

ApplicationCallObserver::ApplicationCallObserver() noexcept : outer_(std::exchange(call_observer, this)) {
    was_ever_used = true;
}

ApplicationCallObserver::~ApplicationCallObserver() { call_observer = outer_; }

void ApplicationCallObserver::notify() noexcept {
    if (call_observer) call_observer->on_call();
}

} // namespace muster::net
