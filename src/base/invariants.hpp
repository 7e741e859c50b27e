// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the check() functions of the transport, of sharding and of the stores (test-suite.md, Builds).
///
/// They run after every input, so none may walk a long queue or allocate. Include this header only in source
/// files: its constant differs between a layer and the tests that include the layer's headers.
#include <cstddef>
#include <exception>
#include <utility>

namespace muster {

#if defined(MUSTER_CHECK_INVARIANTS) // the build option `invariants`
constexpr bool checks_invariants = true;
#else
constexpr bool checks_invariants = false;
#endif

/// A check reads at most this many items of a queue. It verifies a sum only if the queue has no more.
constexpr std::size_t checked_items_max = 8;

/// Calls `check` when its scope ends without an exception. Does nothing in a build that checks no invariants.
template <class Check>
class CheckOnReturn {
public:
    explicit CheckOnReturn(Check check) noexcept : check_(std::move(check)) {}
    ~CheckOnReturn() {
        if (checks_invariants && std::uncaught_exceptions() == 0) check_();
    }
    CheckOnReturn(const CheckOnReturn&) = delete;
    CheckOnReturn& operator=(const CheckOnReturn&) = delete;

private:
    Check check_;
};

} // namespace muster
