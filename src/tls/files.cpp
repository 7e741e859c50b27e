// SPDX-License-Identifier: Apache-2.0
#include "files.hpp"

#include "base/file_access.hpp"
#include "base/input_file.hpp"
#include <sys/stat.h>

namespace muster::tls {

result<SecretMemory> read_file(const std::string& what, const std::string& path, Readers readers,
                               std::size_t bytes_max) {
    const auto file = InputFile::open(what, path, FileKind::Regular);
    if (!file) return file.error();
    if (readers == Readers::Owner)
        if (auto ok = check_private(file->subject(), path, file->status()); !ok) return ok.error();
    SecretMemory content{file->room_for(bytes_max)};
    const auto size = file->read(content.bytes(), bytes_max);
    if (!size) return size.error();
    if (*size == 0) return Error{Errc::malformed, file->subject(), "it is empty", {}};
    content.shrink(*size);
    return content;
}

FileStamps stamps_of(const std::vector<std::string>& paths) {
    FileStamps stamps;
    for (const std::string& path : paths) {
        struct stat file {};
        FileStamp& stamp = stamps.emplace_back();
        if (::stat(path.c_str(), &file) != 0) continue;
        stamp = {file.st_dev,         file.st_ino,          file.st_size,
                 file.st_ctim.tv_sec, file.st_ctim.tv_nsec, !S_ISREG(file.st_mode) && !S_ISDIR(file.st_mode)};
    }
    return stamps;
}

} // namespace muster::tls
