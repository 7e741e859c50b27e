// SPDX-License-Identifier: Apache-2.0
#include "overrun_lines.hpp"

#include "wire/ask_path.hpp"
#include <algorithm>
#include <cstdint>
#include <utility>

namespace muster::transport {

/// A short prefix must not delay replies and the node's own messages.
bool OverrunLines::Line::serves(std::string_view path) const {
    if (paths.contains(path)) return true;
    return paths.size() == paths_max && path.starts_with(common_prefix) &&
           path.starts_with(wire::ask_path_front) == common_prefix.starts_with(wire::ask_path_front);
}

OverrunLines::Settled OverrunLines::Line::take_all(TellResult outcome_of_awaited) {
    for (Entry& tell : tells)
        if (tell.done) tell.outcome = outcome_of_awaited;
    senders.clear();
    bytes = 0;
    return std::exchange(tells, {});
}

void OverrunLines::add_overrun(std::string_view path, Overrun overrun) {
    const auto known = std::ranges::find_if(
        lines_, [&](const auto& one) { return one->overrun->mailbox == overrun->mailbox; });
    const bool is_known = known != lines_.end();
    if (!is_known && lines_.size() < lines_max)
        lines_.emplace_back(std::make_unique<Line>())->common_prefix = path;
    Line& line = is_known ? **known : *lines_.back();

    line.overrun = std::move(overrun);
    line.bytes_left = SIZE_MAX;
    if (line.paths.size() < paths_max) line.paths.emplace(path);
    line.common_prefix.erase(std::ranges::mismatch(line.common_prefix, path).in1, line.common_prefix.end());
}

bool OverrunLines::try_keep(std::string_view path, Entry& tell, Instant now) {
    const auto found = std::ranges::find_if(
        lines_, [path](const auto& one) { return one->bytes_left != 0 && one->serves(path); });
    if (found == lines_.end()) return false;
    Line& line = **found;

    if (line.tells.size() == tells_max || line.bytes >= bytes_max || now < line.refuses_until) {
        if (tell.done) tell.outcome = TellResult::Full;
        return false;
    }
    if (!tell.done && !line.senders.contains(tell.sender)) return false;
    if (line.tells.empty()) line.waits_since = line.progress_at = now;
    line.bytes += tell.bytes;
    line.senders.insert(tell.sender);
    line.tells.push_back(std::move(tell));
    return true;
}

std::vector<OverrunLines::Overrun> OverrunLines::overruns() const {
    std::vector<Overrun> all;
    all.reserve(lines_.size());
    for (const auto& line : lines_) all.push_back(line->overrun);
    return all;
}

OverrunLines::Settled OverrunLines::update(const Overrun& overrun, std::size_t bytes_left, Instant now) {
    const auto found = std::ranges::find(lines_, overrun, &Line::overrun);
    if (found == lines_.end()) return {}; // a later overrun has replaced it
    Line& line = **found;

    if (bytes_left < line.bytes_left) {
        line.bytes_left = bytes_left;
        line.progress_at = now;
    }
    if (line.bytes_left == 0) {
        Settled released = line.take_all(TellResult::Queued);
        if (now >= line.refuses_until) lines_.erase(found);
        return released;
    }
    if (line.tells.empty() || now < std::min(line.progress_at + stall_timeout, line.waits_since + wait_max))
        return {};
    line.refuses_until = now + refusal_time;
    return line.take_all(TellResult::Full);
}

bool OverrunLines::has_tells_of(const void* sender) const {
    return std::ranges::any_of(lines_, [sender](const auto& line) { return line->senders.contains(sender); });
}

OverrunLines::Settled OverrunLines::withdraw(const void* sender) {
    Settled withdrawn;
    for (const auto& line : lines_) {
        for (Entry& tell : std::exchange(line->tells, {})) {
            if (sender != nullptr && tell.sender != sender) {
                line->tells.push_back(std::move(tell));
                continue;
            }
            if (tell.done) tell.outcome = TellResult::NoRoute;
            line->bytes -= tell.bytes;
            line->senders.erase(tell.sender);
            withdrawn.push_back(std::move(tell));
        }
    }
    return withdrawn;
}

} // namespace muster::transport
