// SPDX-License-Identifier: Apache-2.0
#include "note_folder.hpp"

#include "base/input_file.hpp"
#include "base/parent_descriptors.hpp"
#include "base/uninterrupted.hpp"
#include "wire/stored_note.hpp"
#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <span>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vector>

namespace muster {
namespace {

constexpr const char* note_name = "electors.note";
/// Never read, so a crash may leave it behind.
constexpr const char* note_draft_name = "electors.note.new";
constexpr const char* shared_folder_advice = "another node uses it: give each node its own state-directory";

int open_folder(const std::filesystem::path& path) {
    return uninterrupted([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
}

/// Some network file systems have no fsync for a folder, and need none.
bool sync_folder(int folder) {
    return uninterrupted([&] { return ::fsync(folder); }) == 0 || errno == EINVAL;
}

/// As `mkdir -p`, and the new folders outlast a power cut.
result<void> create_folder(const std::filesystem::path& path) {
    std::filesystem::path parent;
    for (const auto& part : path) {
        const std::filesystem::path next = parent / part;
        if (::access(next.c_str(), F_OK) != 0) {
            if (::mkdir(next.c_str(), 0750) != 0 && errno != EEXIST)
                return from_errno(errno, "creating the state directory " + path.string());
            const LockDescriptor above{open_folder(parent.empty() ? "." : parent)};
            if (above.get() < 0 || !sync_folder(above.get()))
                return from_errno(errno, "creating the state directory " + path.string());
        }
        parent = next;
    }
    return {};
}

/// Of `name` in the folder `at`, or with an empty name of `at` itself. Nothing, and errno, on a failure.
std::optional<wire::InodeIdentity> inode_identity(int at, const char* name = "") {
    struct statx status {};
    constexpr int flags = AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW;
    if (uninterrupted([&] { return ::statx(at, name, flags, STATX_INO | STATX_BTIME, &status); }) != 0)
        return std::nullopt;
    if ((status.stx_mask & STATX_BTIME) == 0) return wire::InodeIdentity{status.stx_ino, 0};
    const auto seconds = static_cast<std::uint64_t>(status.stx_btime.tv_sec);
    return wire::InodeIdentity{status.stx_ino, seconds * 1'000'000'000 + status.stx_btime.tv_nsec};
}

result<wire::StoredNote> read_stored_note(const std::string& path) {
    const auto file = InputFile::open("note", path, FileKind::Regular);
    if (!file) return file.error();
    std::vector<std::byte> room(file->room_for(wire::StoredNote::bytes_max));
    const auto size = file->read(room, wire::StoredNote::bytes_max);
    if (!size) return size.error();
    auto stored = wire::decode_stored_note(std::span{room}.first(*size));
    if (!stored) return Error{stored.error().code, file->subject(), stored.error().advice, {}};
    return stored;
}

} // namespace

std::string NoteFolder::subject() const { return "state directory " + path_.string(); }

std::string NoteFolder::note_path() const { return (path_ / note_name).string(); }

Error NoteFolder::used_by_another_node() const { return from_errno(EBUSY, subject(), shared_folder_advice); }

bool NoteFolder::is_used_by_another_node(const result<void>& outcome) noexcept {
    return !outcome && outcome.error().advice == shared_folder_advice;
}

result<void> NoteFolder::lock() {
    // Somebody may have deleted the folder, and made a new one.
    struct stat status {};
    if (locked_ && ::fstat(locked_->get(), &status) == 0 && status.st_nlink > 0) return {};
    locked_.reset();

    const int folder = open_folder(path_);
    if (folder < 0) return from_errno(errno, subject());
    locked_.emplace(folder);
    keep_from_children(folder);
    // The lock is on the folder itself, which needs neither write access nor free space.
    if (uninterrupted([&] { return ::flock(folder, LOCK_EX | LOCK_NB); }) == 0) return {};
    const int error = errno;
    locked_.reset();
    if (error == EWOULDBLOCK) return used_by_another_node();
    return from_errno(error, "locking the " + subject(), "its file system must support flock");
}

/// Also without a change of its own, because a predecessor may have been killed between a change and its
/// fsync. That attempt may fail, as it does on some read-only file systems.
result<void> NoteFolder::sync() {
    if (!sync_folder(locked_->get()) && has_unsynced_change_)
        return from_errno(errno, "syncing the " + subject());
    has_unsynced_change_ = false;
    return {};
}

result<std::optional<ElectorNote>> NoteFolder::read() {
    if (auto ok = lock(); !ok) {
        if (ok.error() == Errc::not_found) return std::optional<ElectorNote>{};
        return ok.error();
    }
    if (auto ok = sync(); !ok) return ok.error();

    const auto file = inode_identity(locked_->get(), note_name);
    if (!file && errno == ENOENT) return std::optional<ElectorNote>{};
    if (!file) return from_errno(errno, "note " + note_path());
    const auto folder = inode_identity(locked_->get());
    if (!folder) return from_errno(errno, subject());

    auto stored = read_stored_note(note_path());
    if (!stored) return stored.error();
    if (stored->folder != *folder || stored->file != *file)
        return Error{Errc::mismatch,
                     "note " + note_path(),
                     "the note is void, because it was copied or restored from a backup",
                     {}};
    return std::optional{std::move(stored->note)};
}

/// The draft is a new file each time, so that it has an identity of its own. The rename keeps that.
result<void> NoteFolder::write_draft(const ElectorNote& note) const {
    const auto failure = [this] {
        const int error = errno;
        return from_errno(error, "writing the note " + note_path());
    };
    const int at = locked_->get();
    if (::unlinkat(at, note_draft_name, 0) != 0 && errno != ENOENT) return failure();
    const LockDescriptor draft{uninterrupted(
        [&] { return ::openat(at, note_draft_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640); })};
    if (draft.get() < 0) return failure();
    const auto folder = inode_identity(at);
    const auto file = folder ? inode_identity(draft.get()) : std::nullopt;
    if (!file) return failure();

    const std::vector<std::byte> bytes = wire::encode_stored_note({*folder, *file, note});
    for (std::span<const std::byte> rest{bytes}; !rest.empty();) {
        const ssize_t count = uninterrupted([&] { return ::write(draft.get(), rest.data(), rest.size()); });
        if (count < 0) return failure();
        rest = rest.subspan(static_cast<std::size_t>(count));
    }
    if (uninterrupted([&] { return ::fsync(draft.get()); }) != 0) return failure();
    return {};
}

result<void> NoteFolder::write(const ElectorNote& note) {
    result<void> ok = lock();
    if (!ok && ok.error() == Errc::not_found) {
        ok = create_folder(path_);
        if (ok) ok = lock();
    }
    if (!ok) return ok;

    const int at = locked_->get();
    ok = write_draft(note);
    if (ok && ::renameat(at, note_draft_name, at, note_name) != 0)
        ok = from_errno(errno, "replacing the note " + note_path());
    if (!ok) {
        ::unlinkat(at, note_draft_name, 0);
        return ok;
    }
    has_unsynced_change_ = true;
    return sync();
}

result<void> NoteFolder::erase() {
    if (auto ok = lock(); !ok) return ok.error() == Errc::not_found ? result<void>{} : ok;

    // On a read-only file system, unlink fails also for a file that does not exist.
    struct stat status {};
    const bool is_found = ::fstatat(locked_->get(), note_name, &status, AT_SYMLINK_NOFOLLOW) == 0;
    // A directory in its place is no note, and cannot become one.
    const bool may_have_note = is_found ? !S_ISDIR(status.st_mode) : errno != ENOENT;
    if (may_have_note) {
        if (::unlinkat(locked_->get(), note_name, 0) != 0 && errno != ENOENT)
            return from_errno(errno, "erasing the note " + note_path());
        has_unsynced_change_ = true;
    }
    return sync();
}

} // namespace muster
