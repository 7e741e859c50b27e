// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The output of `muster entity`.
#include <string>
#include <string_view>

namespace muster::tools {

/// It takes the response as text, so that a state is printed as its entity has written it.
std::string entity_view(std::string_view response, bool coloured);

} // namespace muster::tools
