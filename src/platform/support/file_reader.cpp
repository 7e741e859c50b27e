// SPDX-License-Identifier: Apache-2.0
#include "file_reader.hpp"

#include "tls/files.hpp"
#include <utility>

namespace muster::platform {

result<std::string> read_whole_file(const std::string& what, const std::string& path, std::size_t bytes_max) {
    const auto content = tls::read_file(what, path, tls::Readers::Anybody, bytes_max);
    if (content) return std::string{content->text()};
    if (content.error() == Errc::malformed) return std::string{}; // the file is empty
    return content.error();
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
