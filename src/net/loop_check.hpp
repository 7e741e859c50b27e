// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For assertions about state that only a node's loop may touch.
#include "base/ensure.hpp"
#include <muster/net/runtime.hpp>

namespace muster {

/// Whether this thread runs the loop behind `node.with_runtime()`. Also true once the node has ended, because
/// any thread may then destroy what is left.
template <class Node>
bool is_on_loop_or_ended(const Node& node) {
    bool is_on_loop = true;
    node.with_runtime([&is_on_loop](net::Runtime& runtime) { is_on_loop = runtime.in_runtime_thread(); });
    return is_on_loop;
}

} // namespace muster
