// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The log of a Service: to stderr or a file, as text or JSON.
#include <memory>
#include <muster/address.hpp>
#include <muster/config/config.hpp>
#include <muster/log.hpp>
#include <string>

namespace muster::config {

/// A sink whose lines a thread of its own writes, so that a full disk or an unread pipe holds up nothing
/// else.
class LogOutput : public LogSink {
public:
    /// Names the node in every later record. Any thread.
    virtual void set_node(const UniqueAddress& node) = 0;
    /// Opens the file anew, under its name: after a rotation has moved it away. Any thread; blocks. Errors:
    /// those of opening; the old file stays then.
    virtual result<void> reopen() = 0;
};

/// Whether make_log_output() could open the file. Does not create it.
result<void> check_log_output(const LogOutputOptions& options);
/// Errors: those of opening the file.
result<std::shared_ptr<LogOutput>> make_log_output(const LogOutputOptions& options);

} // namespace muster::config
