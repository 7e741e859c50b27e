// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads files of credentials into memory for secrets.
#include "secret_memory.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <vector>

namespace muster::tls {

enum class Readers : std::uint8_t {
    Anybody,
    Owner, ///< refuses a file that others could have read or written (PostgreSQL's rule)
};

/// The whole file. Errors: as Credentials::load; the subject names `what` and the file.
result<SecretMemory> read_file(const std::string& what, const std::string& path, Readers readers,
                               std::size_t bytes_max);

/// Metadata that changes when a file is written, replaced, or reached through a changed symlink. All zero
/// for a file that cannot be reached.
struct FileStamp {
    std::uint64_t device = 0;
    std::uint64_t inode = 0;
    std::int64_t size = 0;
    std::int64_t changed_s = 0; ///< ctime, which a copy that preserves times cannot set back
    std::int64_t changed_ns = 0;
    bool is_pipe = false; ///< or a terminal or socket: it cannot be read twice

    bool operator==(const FileStamp&) const = default;
};
using FileStamps = std::vector<FileStamp>;

FileStamps stamps_of(const std::vector<std::string>& paths);

} // namespace muster::tls
