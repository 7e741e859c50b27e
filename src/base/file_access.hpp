// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Explains why the owner or the mode of a file of credentials does not suit this process. Each text names
/// the owner, the mode, the process's user and the command that cures it.
#include <muster/error.hpp>
#include <string>
#include <sys/stat.h>

namespace muster {

/// Refuses a file that others could have read or written (PostgreSQL's rule). Errors: invalid_argument.
result<void> check_private(const std::string& subject, const std::string& path, const struct stat& file);

/// The advice for a `path` whose opening has failed with EACCES. Blocks.
std::string denied_access_advice(const std::string& path);

} // namespace muster
