// SPDX-License-Identifier: Apache-2.0
#include "journal.hpp"

#include <atomic>
#include <cstdlib>
#include <optional>
#include <sys/stat.h>
#include <unistd.h>

namespace muster {
namespace {

std::atomic<bool> has_journal_priorities{false};

struct JournalStream {
    dev_t device;
    ino_t inode;
};

std::optional<JournalStream> read_journal_stream() noexcept {
    const char* const text = std::getenv("JOURNAL_STREAM");
    if (text == nullptr) return std::nullopt;
    char* end = nullptr;
    const dev_t device = std::strtoull(text, &end, 10);
    if (*end != ':') return std::nullopt;
    const ino_t inode = std::strtoull(end + 1, &end, 10);
    if (*end != '\0') return std::nullopt;
    return JournalStream{device, inode};
}

/// Looks at stderr each time, because a program may redirect it.
bool is_stderr_the_journal() noexcept {
    static const std::optional<JournalStream> journal = read_journal_stream();
    struct stat file {};
    return journal && ::fstat(STDERR_FILENO, &file) == 0 && file.st_dev == journal->device &&
           file.st_ino == journal->inode;
}

} // namespace

void enable_journal_priorities() noexcept { has_journal_priorities = true; }

const char* journal_prefix(LogLevel level) noexcept {
    if (!has_journal_priorities || !is_stderr_the_journal()) return "";
    switch (level) {
    case LogLevel::Debug: return "<7>";
    case LogLevel::Info: return "<6>";
    case LogLevel::Warning: return "<4>";
    case LogLevel::Error: return "<3>";
    case LogLevel::Off: break;
    }
    return "";
}

} // namespace muster
