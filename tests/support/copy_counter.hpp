// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Counts what a thread copies with memcpy and memmove, also inside shared libraries such as OpenSSL.
#include <cstddef>

namespace muster::test {

/// False in a build with a sanitizer, which needs these functions for itself.
bool counts_copies() noexcept;
/// By the calling thread so far, in calls of 512 bytes or more.
std::size_t copied_bytes() noexcept;

} // namespace muster::test
