// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which random schedules each test draws.
#include <cstdint>
#include <cstdlib>
#include <string>

namespace muster::testing::bootstrap_model {

inline std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
    const char* const text = std::getenv(name);
    return text == nullptr ? otherwise : std::stoull(text);
}

inline std::uint64_t first_seed() { return from_environment("MUSTER_BOOTSTRAP_SEED", 1); }
inline std::uint64_t schedule_count() { return from_environment("MUSTER_BOOTSTRAP_SCHEDULES", 500); }

} // namespace muster::testing::bootstrap_model
