// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The system calls behind a NoteFile.
#include "cluster/protocol/elector_note.hpp"
#include "node/lease/lock_descriptor.hpp"
#include <filesystem>
#include <muster/error.hpp>
#include <optional>
#include <string>
#include <utility>

namespace muster {

/// A node's folder. The operations are those of NoteFile, but they block. Each takes the folder's flock
/// unless this object has it, and fails if another has it. Only write() creates anything.
class NoteFolder {
public:
    explicit NoteFolder(std::filesystem::path path) : path_(std::move(path)) {}

    result<std::optional<ElectorNote>> read();
    result<void> write(const ElectorNote& note);
    result<void> erase();
    void unlock() noexcept { locked_.reset(); }

    /// Any thread.
    std::string subject() const;
    Error used_by_another_node() const;
    static bool is_used_by_another_node(const result<void>& outcome) noexcept;

private:
    /// Errors: not_found if the folder is missing.
    result<void> lock();
    result<void> write_draft(const ElectorNote& note) const;
    result<void> sync();
    std::string note_path() const;

    const std::filesystem::path path_;
    std::optional<LockDescriptor> locked_;
    bool has_unsynced_change_ = false;
};

} // namespace muster
