// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>
#include <unistd.h>

namespace muster::config {

/// A temporary file, removed with this object.
class ScratchFile {
public:
    explicit ScratchFile(const std::string& content)
        : path_(std::filesystem::temp_directory_path() / "muster-config-XXXXXX") {
        ::close(::mkstemp(path_.data()));
        write(content);
    }
    ~ScratchFile() { std::remove(path_.c_str()); }
    ScratchFile(const ScratchFile&) = delete;
    ScratchFile& operator=(const ScratchFile&) = delete;

    const std::string& path() const noexcept { return path_; }
    void write(const std::string& content) const { std::ofstream{path_} << content; }

private:
    std::string path_;
};

} // namespace muster::config
