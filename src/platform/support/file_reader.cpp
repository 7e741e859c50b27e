// SPDX-License-Identifier: Apache-2.0
#include "file_reader.hpp"

#include <array>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace muster::platform {
namespace {

result<std::string> read_descriptor(int descriptor, const std::string& subject, std::size_t bytes_max) {
    struct stat status {};
    if (::fstat(descriptor, &status) != 0) return from_errno(errno, subject);
    if (!S_ISREG(status.st_mode))
        return Error{Errc::invalid_argument, subject, "it is not a regular file", {}};
    std::string content;
    std::array<char, 4096> block{};
    while (content.size() <= bytes_max) {
        const ssize_t count = ::read(descriptor, block.data(), block.size());
        if (count == 0) return content;
        if (count > 0)
            content.append(block.data(), static_cast<std::size_t>(count));
        else if (errno != EINTR)
            return from_errno(errno, subject);
    }
    return Error{Errc::too_large, subject, fmt::format("the limit is {} bytes", bytes_max), {}};
}

} // namespace

result<std::string> read_whole_file(const std::string& what, const std::string& path, std::size_t bytes_max) {
    const std::string subject = what + ' ' + path;
    // Without O_NONBLOCK, opening a FIFO waits for a writer.
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (descriptor < 0) return from_errno(errno, subject);
    auto content = read_descriptor(descriptor, subject, bytes_max);
    ::close(descriptor);
    return content;
}

FileReader::FileReader(net::Runtime& runtime, std::string what, std::string path, std::size_t bytes_max)
    : what_(std::move(what)), path_(std::move(path)), bytes_max_(bytes_max),
      call_(runtime, "muster-file", what_ + ' ' + path_) {}

net::Task<result<std::string>> FileReader::read(Instant deadline) {
    return call_.run(
        [what = what_, path = path_, limit = bytes_max_] { return read_whole_file(what, path, limit); },
        deadline);
}

} // namespace muster::platform
