// SPDX-License-Identifier: Apache-2.0
#include "source_path.hpp"

namespace muster::test {

std::string source_path(const std::string& relative) { return MUSTER_SOURCE_ROOT "/" + relative; }

} // namespace muster::test
