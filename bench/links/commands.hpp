// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How bench/run drives the programs of this folder. Each prints a line of JSON when it is ready, and one for
/// each line of stdin. It exits at the end of stdin. Both kinds of end have these commands:
///
///     target HOST:PORT       chooses the receiver of the next commands
///     stream TO BYTES        starts an endless stream of messages of that size
///     asks COUNT BYTES MS    sends 100 asks a second with that timeout, and reports their times
///     status                 reports the bytes that have arrived, and when the last ones did
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace muster::bench::links {

using Clock = std::chrono::steady_clock;

inline constexpr std::chrono::milliseconds ask_interval{10};

inline double in_ms(Clock::duration time) { return std::chrono::duration<double, std::milli>{time}.count(); }

/// Runs no destructors, because other threads go on.
[[noreturn]] inline void fail(std::string_view why) {
    fmt::print(stderr, "{}\n", why);
    std::_Exit(EXIT_FAILURE);
}

/// Returns the result of a system call, unless that has failed.
template <class Result>
Result require(Result result, std::string_view what) {
    if (result < 0) fail(fmt::format("{}: {}", what, std::strerror(errno)));
    return result;
}

/// `fields` are those of a JSON object.
inline void report(std::string_view fields = {}) {
    fmt::print("{{{}}}\n", fields);
    require(std::fflush(stdout), "stdout");
}

class Command {
public:
    explicit Command(const std::string& line) : words_(line) {}

    template <class Value = std::string>
    Value next() {
        Value value{};
        if (!(words_ >> value)) refuse();
        return value;
    }
    [[noreturn]] void refuse() const { fail("invalid command: " + words_.str()); }

private:
    std::istringstream words_;
};

/// The arguments and the outcome of the command `asks`.
struct Asks {
    explicit Asks(Command& command)
        : count(command.next<std::size_t>()), bytes(command.next<std::size_t>()),
          timeout(command.next<long>()) {}

    void add_reply(Clock::duration time) { times_ms.push_back(in_ms(time)); }
    /// A failed ask counts with its timeout, so that refusals cannot improve the median.
    void add_failure(std::string why) {
        times_ms.push_back(in_ms(timeout));
        if (failed++ == 0) first_error = std::move(why);
    }
    bool are_finished() const { return times_ms.size() == count; }
    std::string fields() const {
        return fmt::format(R"("ms":[{:.3f}],"failed":{},"first_error":{:?})", fmt::join(times_ms, ","),
                           failed, first_error);
    }

    std::size_t count;
    std::size_t bytes;
    std::chrono::milliseconds timeout;
    std::vector<double> times_ms;
    std::size_t failed = 0;
    std::string first_error;
};

/// What the receiver of a stream has got.
class Arrivals {
public:
    void add(std::size_t bytes) {
        bytes_ += bytes;
        last_ = Clock::now();
    }
    std::string fields() const {
        return fmt::format(R"("bytes":{},"last_ms":{:.3f})", bytes_, in_ms(last_.time_since_epoch()));
    }

private:
    std::size_t bytes_ = 0;
    Clock::time_point last_;
};

} // namespace muster::bench::links
