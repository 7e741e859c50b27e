// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Priorities for systemd's journal, as sd-daemon(3) defines them.
#include <muster/log.hpp>

namespace muster {

/// For the rest of the process. They are off at first, because a unit with SyslogLevelPrefix=no shows them as
/// text. Any thread.
void enable_journal_priorities() noexcept;

/// What to write before a line on stderr: "<4>" for a warning, or "" unless priorities are enabled and
/// JOURNAL_STREAM names stderr. A process may have inherited that variable with another stderr. Allocates
/// nothing. Any thread.
const char* journal_prefix(LogLevel level) noexcept;

} // namespace muster
