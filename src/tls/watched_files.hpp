// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides when one set of credential files is reloaded. Has no thread and no clock.
#include "files.hpp"
#include <functional>
#include <muster/log.hpp>
#include <muster/metrics.hpp>
#include <muster/tls/watcher.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::tls {

class WatchedFiles {
public:
    /// The names may change between calls.
    using Paths = std::function<std::vector<std::string>()>;

    WatchedFiles(std::string name, Paths paths, CredentialWatcher::Reload reload, Logger& log,
                 Metrics& metrics);
    ~WatchedFiles();
    WatchedFiles(const WatchedFiles&) = delete;
    WatchedFiles& operator=(const WatchedFiles&) = delete;

    const std::string& name() const noexcept { return name_; }
    /// Reloads files that are the same as at the previous poll, and not loaded yet.
    void poll();
    /// Reloads at once, and reports a failure even if it is known.
    result<void> reload();

private:
    result<void> attempt(const FileStamps& stamps, bool reports_known_failure);

    const std::string name_;
    const Paths paths_;
    const CredentialWatcher::Reload reload_;
    Logger& log_;
    Counter& reloads_;
    Counter& failures_;
    Gauge& stale_;
    FileStamps seen_;
    /// Empty at first, because the files may have changed since their owner loaded them.
    std::optional<FileStamps> attempted_;
    bool is_stale_ = false; ///< the latest attempt failed
};

} // namespace muster::tls
