// SPDX-License-Identifier: Apache-2.0
#include "watched_files.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>

namespace muster::tls {

WatchedFiles::WatchedFiles(std::string name, Paths paths, CredentialWatcher::Reload reload, Logger& log,
                           Metrics& metrics)
    : name_(std::move(name)), paths_(std::move(paths)), reload_(std::move(reload)), log_(log),
      reloads_(metrics.counter("node.credentials.reloads.done")),
      failures_(metrics.counter("node.credentials.reloads.failed")),
      stale_(metrics.gauge("node.credentials.stale")), seen_(stamps_of(paths_())) {}

WatchedFiles::~WatchedFiles() {
    if (is_stale_) stale_.add(-1);
}

void WatchedFiles::poll() {
    const FileStamps before = std::exchange(seen_, stamps_of(paths_()));
    // A failure can end without a change of the files: a certificate becomes valid.
    if (seen_ == before && (is_stale_ || attempted_ != seen_)) static_cast<void>(attempt(seen_, false));
}

result<void> WatchedFiles::reload() { return attempt(stamps_of(paths_()), true); }

result<void> WatchedFiles::attempt(const FileStamps& stamps, bool reports_known_failure) {
    if (std::ranges::any_of(stamps, &FileStamp::is_pipe)) return {};
    const bool is_known = is_stale_ && attempted_ == stamps;
    attempted_ = stamps;
    const result<bool> changed = reload_();
    const bool was_stale = std::exchange(is_stale_, !changed.has_value());
    stale_.add(static_cast<int>(is_stale_) - static_cast<int>(was_stale));
    if (is_stale_) {
        if (is_known && !reports_known_failure) return changed.error();
        failures_.add();
        log_.error("node.credentials.reload_failed", {},
                   {{"credentials", name_}, {"error", changed.error().message()}});
        return changed.error();
    }
    if (!*changed) return {};
    reloads_.add();
    log_.info("node.credentials.reloaded", {},
              {{"credentials", name_}, {"files", fmt::to_string(fmt::join(paths_(), ", "))}});
    return {};
}

} // namespace muster::tls
