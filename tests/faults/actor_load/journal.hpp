// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The journal that actor_checker.py judges. All processes append to one file, which orders their records.
#include <cstdlib>
#include <fcntl.h>
#include <muster/sharding/actors.hpp>
#include <sstream>
#include <string>
#include <unistd.h>

namespace actor_load {

using boost::asio::awaitable;
using namespace std::chrono_literals;

class Journal {
public:
    Journal(const std::string& path, unsigned process)
        : path_(path), file_(::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600)),
          process_(process) {
        if (file_ < 0) throw muster::ErrorException{muster::from_errno(errno, path)};
    }
    Journal(const Journal&) = delete;
    Journal& operator=(const Journal&) = delete;
    ~Journal() { ::close(file_); }

    const std::string& path() const noexcept { return path_; }
    unsigned process() const noexcept { return process_; }

    /// One system call, so SIGKILL loses no record. Any thread.
    void add(std::string_view event, std::string_view key, const auto&... values) const {
        std::ostringstream text;
        text << event << '\t' << process_ << '\t' << key;
        ((text << '\t' << values), ...);
        const std::string line = text.str() + '\n';
        if (::write(file_, line.data(), line.size()) != std::ssize(line)) std::abort();
    }

    /// Records a failure.
    template <class T>
    bool check(std::string_view key, const muster::result<T>& outcome) const {
        if (!outcome) add("failed", key, outcome.error().message());
        return outcome.has_value();
    }

private:
    const std::string path_;
    const int file_;
    const unsigned process_;
};

inline std::string_view name_of(muster::StartReason reason) {
    constexpr std::array<std::string_view, 4> names{"new", "moved", "loaded", "lost"};
    return names.at(static_cast<std::size_t>(reason));
}

/// One of several coroutines that send until `goes_on` is false.
struct Client {
    const Journal& journal;
    const std::atomic<bool>& goes_on;
    std::string group;
    unsigned number = 0;

    std::string key(unsigned index) const { return group + '-' + std::to_string(index); }
};

/// Far above the time of any graceful move.
inline constexpr std::chrono::milliseconds patience{60'000};

} // namespace actor_load
