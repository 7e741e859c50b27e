// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads a file without blocking the loop.
#include "blocking_call.hpp"
#include <cstddef>
#include <muster/net/runtime.hpp>
#include <string>

namespace muster::platform {

/// Runs read_text_file() for a regular file on a short-lived thread, `muster-file`. A file system that hangs
/// occupies one thread at most, and the destructor does not wait for it. Runtime's thread only; one read() at
/// a time.
class FileReader {
public:
    FileReader(net::Runtime& runtime, std::string what, std::string path, std::size_t bytes_max);

    /// Errors: those of read_text_file(), timed_out, cancelled.
    net::Task<result<std::string>> read(Instant deadline);
    const std::string& path() const noexcept { return path_; }

private:
    std::string what_;
    std::string path_;
    std::size_t bytes_max_;
    BlockingCall<std::string> call_;
};

} // namespace muster::platform
