// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <string>

namespace muster::test {

/// The absolute path of a file of this checkout, such as "tests/wire/golden/frames.json".
/// Only its definition names the checkout, so all other objects are equal in every checkout, and ccache
/// shares them.
std::string source_path(const std::string& relative);

} // namespace muster::test
