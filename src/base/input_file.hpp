// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A file that a setting or an argument names, opened for reading. Every function blocks.
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <span>
#include <string>
#include <string_view>
#include <sys/stat.h>

namespace muster {

enum class FileKind : std::uint8_t {
    Regular, ///< for a file that is read again and again, where a pipe would wait for a writer
    Any,     ///< also a pipe, as in `--config <(...)`
};

class InputFile {
public:
    /// The subject of every error is `what`, such as "key", and the path. `what` may be empty.
    /// Errors: not_found, permission_denied with a command that cures it, and invalid_argument for an empty
    /// path, a directory and a file of another kind.
    static result<InputFile> open(std::string_view what, const std::string& path, FileKind kind);
    InputFile(InputFile&& other) noexcept;
    InputFile& operator=(InputFile&&) = delete;
    InputFile(const InputFile&) = delete;
    InputFile& operator=(const InputFile&) = delete;
    ~InputFile();

    const std::string& subject() const noexcept { return subject_; }
    /// As it was when the file was opened.
    const struct stat& status() const noexcept { return status_; }
    /// Enough room to read the whole file and to see its end, or to see that it exceeds `bytes_max`.
    std::size_t room_for(std::size_t bytes_max) const noexcept;
    /// Reads the whole file into room_for(bytes_max) bytes, and returns its size. Errors: too_large, and io,
    /// also if a file of FileKind::Regular changes meanwhile.
    result<std::size_t> read(std::span<std::byte> room, std::size_t bytes_max) const;

private:
    InputFile(int descriptor, std::string subject, FileKind kind) noexcept;

    int descriptor_;
    std::string subject_;
    FileKind kind_;
    struct stat status_ {};
};

} // namespace muster
