// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The Runtime of a benchmark, by its words backend=auto|uring|epoll and spin=MICROSECONDS.
#include <chrono>
#include <cstdio>
#include <memory>
#include <muster/log.hpp>
#include <muster/runtime.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "options.hpp"

namespace muster::bench {

/// `log`: null is stderr.
inline std::unique_ptr<net::Runtime> make_runtime(std::string_view program, const Options& options,
                                                  std::shared_ptr<LogSink> log = nullptr) {
    const std::string backend = options.text("backend", "auto");
    if (backend != "auto" && backend != "uring" && backend != "epoll")
        fail(program, "backend: use auto, uring or epoll");
    net::RuntimeOptions common;
    common.log_sink = std::move(log);
    const long spin = options.number("spin", -1);
    if (spin >= 0) common.idle = {.spin_max = std::chrono::microseconds{spin}, .spin_always = true};
    if (backend != "epoll") {
        auto made = muster::make_runtime(Backend::Uring, common);
        if (made) return std::move(*made);
        if (backend == "uring") fail(program, made.error().message());
        std::fprintf(stderr, "this node uses epoll: %s\n", made.error().message().c_str());
    }
    auto made = muster::make_runtime(Backend::Epoll, std::move(common));
    if (!made) fail(program, made.error().message());
    return std::move(*made);
}

} // namespace muster::bench
