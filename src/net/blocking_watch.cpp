// SPDX-License-Identifier: Apache-2.0
#include "blocking_watch.hpp"

#include <algorithm>

namespace muster::net {
namespace {

/// The last call on this thread that note_suspect() has named.
struct BlockingSuspect {
    std::uint64_t event = 0;
    Instant ended_at{};
    LogFields fields{};
};

thread_local BlockingSuspect blocking_suspect;
thread_local std::uint64_t last_blocking_report = 0;

} // namespace

std::atomic<std::uint64_t> BlockingWatch::events{0};

void BlockingWatch::note_suspect(LogFields fields) const {
    if (loop_) blocking_suspect = {++events, now(), std::move(fields)};
}

void BlockingWatch::report(Instant began_at, std::uint64_t events_before, LogFields fields) const {
    if (last_blocking_report > events_before) return;
    last_blocking_report = ++events;

    if (blocking_suspect.event > events_before && blocking_suspect.ended_at - began_at >= blocked_after)
        for (LogField& field : blocking_suspect.fields)
            if (std::ranges::count(fields, field.name, &LogField::name) == 0)
                fields.push_back(std::move(field));
    fields.push_back({"took_ms", std::to_string((now() - began_at) / std::chrono::milliseconds{1})});
    fields.push_back(
        {"advice",
         "the node sent no heartbeats meanwhile, and can be downed for that; set workers to 1 "
         "or more, which moves entities off the node's loop, and give a slow handler a mailbox on a worker"});
    loop_->log().warning("node.loop.blocked", {}, std::move(fields));
}

} // namespace muster::net
