// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The library's errors name a setting by its field or by Pekko's key. An operator needs its flag.
#include <muster/config/setting.hpp>
#include <muster/error.hpp>
#include <string>

namespace muster::config {

/// The message of an error of a validate() function, with flags in its subject and its advice. A setting that
/// one of the program's `own` hides has no flag, and keeps the library's name.
std::string in_terms_of_flags(const Settings& settings, const Settings& own, const Error& error);

} // namespace muster::config
