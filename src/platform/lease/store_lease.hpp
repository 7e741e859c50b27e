// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Lease that runs LeaseProtocol on a thread of its own.
#include "platform/support/blocking_loop.hpp"
#include "store.hpp"
#include <functional>
#include <memory>
#include <muster/platform/lease.hpp>

namespace muster::platform {

using MakeStore = std::function<std::unique_ptr<Store>(BlockingLoop& loop)>;

/// The store does its I/O on `loop`. The lease's destructor cancels a request in flight.
/// Errors: invalid_argument for an option, and those of BlockingLoop::create().
result<std::shared_ptr<Lease>> make_store_lease(LeaseOptions options, const MakeStore& make_store);

} // namespace muster::platform
