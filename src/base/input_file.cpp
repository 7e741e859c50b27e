// SPDX-License-Identifier: Apache-2.0
#include "input_file.hpp"

#include "file_access.hpp"
#include "uninterrupted.hpp"
#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <utility>

namespace muster {
namespace {

bool has_same_content(const struct stat& a, const struct stat& b) noexcept {
    return a.st_size == b.st_size && a.st_mtim.tv_sec == b.st_mtim.tv_sec &&
           a.st_mtim.tv_nsec == b.st_mtim.tv_nsec;
}

} // namespace

InputFile::InputFile(int descriptor, std::string subject, FileKind kind) noexcept
    : descriptor_(descriptor), subject_(std::move(subject)), kind_(kind) {}

InputFile::InputFile(InputFile&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)), subject_(std::move(other.subject_)),
      kind_(other.kind_), status_(other.status_) {}

InputFile::~InputFile() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

result<InputFile> InputFile::open(std::string_view what, const std::string& path, FileKind kind) {
    if (path.empty()) return Error{Errc::invalid_argument, std::string{what}, "the file name is empty", {}};
    const std::string subject = what.empty() ? path : fmt::format("{} {}", what, path);
    const int flags = O_RDONLY | O_CLOEXEC | O_NOCTTY | (kind == FileKind::Regular ? O_NONBLOCK : 0);
    const int descriptor = uninterrupted([&] { return ::open(path.c_str(), flags); });
    if (descriptor < 0 && errno == EACCES) return from_errno(EACCES, subject, denied_access_advice(path));
    if (descriptor < 0) return from_errno(errno, subject);

    InputFile file{descriptor, subject, kind};
    if (::fstat(descriptor, &file.status_) != 0) return from_errno(errno, subject);
    if (S_ISDIR(file.status_.st_mode))
        return Error{Errc::invalid_argument, subject, "the path is a directory", {}};
    if (kind == FileKind::Regular && !S_ISREG(file.status_.st_mode))
        return Error{Errc::invalid_argument, subject, "the path is not a regular file", {}};
    return file;
}

std::size_t InputFile::room_for(std::size_t bytes_max) const noexcept {
    const auto size = static_cast<std::size_t>(status_.st_size);
    return (kind_ == FileKind::Regular ? std::min(size, bytes_max) : bytes_max) + 1;
}

result<std::size_t> InputFile::read(std::span<std::byte> room, std::size_t bytes_max) const {
    if (std::cmp_greater(status_.st_size, bytes_max))
        return Error{
            Errc::too_large,
            subject_,
            fmt::format("the file has {} bytes, but only {} are allowed", status_.st_size, bytes_max),
            {}};

    std::size_t size = 0;
    while (size < room.size()) {
        const std::span<std::byte> rest = room.subspan(size);
        const ssize_t count = uninterrupted([&] { return ::read(descriptor_, rest.data(), rest.size()); });
        if (count < 0) return from_errno(errno, subject_);
        if (count == 0) break;
        size += static_cast<std::size_t>(count);
    }
    if (size > bytes_max) // a pipe has no size beforehand
        return Error{
            Errc::too_large, subject_, fmt::format("the file may have at most {} bytes", bytes_max), {}};
    if (kind_ == FileKind::Any) return size;

    struct stat after {};
    if (::fstat(descriptor_, &after) != 0) return from_errno(errno, subject_);
    if (std::cmp_not_equal(size, status_.st_size) || !has_same_content(status_, after))
        return Error{Errc::io,
                     subject_,
                     "the file changed while it was being read: write a new file and rename it",
                     {}};
    return size;
}

} // namespace muster
