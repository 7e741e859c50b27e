// SPDX-License-Identifier: Apache-2.0
#include "file_reader.hpp"

#include "base/text_file.hpp"
#include <utility>

namespace muster::platform {

FileReader::FileReader(net::Runtime& runtime, std::string what, std::string path, std::size_t bytes_max)
    : what_(std::move(what)), path_(std::move(path)), bytes_max_(bytes_max),
      call_(runtime, "muster-file", what_ + ' ' + path_) {}

net::Task<result<std::string>> FileReader::read(Instant deadline) {
    return call_.run([what = what_, path = path_,
                      limit = bytes_max_] { return read_text_file(what, path, limit, FileKind::Regular); },
                     deadline);
}

} // namespace muster::platform
