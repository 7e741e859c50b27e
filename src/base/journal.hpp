// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Priorities for systemd's journal, as sd-daemon(3) defines them.
#include <muster/log.hpp>

namespace muster {

/// What to write before a line on stderr: "<4>" for a warning, or "" unless JOURNAL_STREAM names stderr. A
/// process may have inherited that variable with another stderr. Allocates nothing. Any thread.
const char* journal_prefix(LogLevel level) noexcept;

} // namespace muster
