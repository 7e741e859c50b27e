// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An I/O loop with a ring of its own.
#include "make_runtime.hpp"
#include "net/owned_loop.hpp"

namespace muster::uring {

/// `options` have passed the owner's self-test. Errors: as uring::probe().
result<std::unique_ptr<net::OwnedLoop>> make_io_loop(net::Runtime& owner, net::LoopRole role,
                                                     const Options& options);

} // namespace muster::uring
