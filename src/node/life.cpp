// SPDX-License-Identifier: Apache-2.0
#include "life.hpp"

#include <utility>

namespace muster {

std::vector<DaemonCmd::Any> Life::start() {
    std::vector<DaemonCmd::Any> joins;
    if (auto* const starting = std::get_if<Starting>(&state_)) {
        joins = std::move(starting->held_joins);
        state_ = Running{};
    } else if (auto* const stopping = std::get_if<Stopping>(&state_);
               stopping != nullptr && !stopping->start_outcome) {
        stopping->start_outcome.emplace();
    }
    return joins;
}

void Life::fail_start(Error why) {
    if (has_started()) return;
    if (Stopping* const stopping = enter_stopping()) stopping->start_outcome.emplace(std::move(why));
}

void Life::stop(ShutdownReason reason) {
    Stopping* const stopping = enter_stopping();
    if (stopping != nullptr && reason != ShutdownReason::Downed) stopping->may_rejoin = false;
}

void Life::abandon() { enter_stopping(); }

void Life::end(ShutdownReason reason) {
    auto* const stopping = std::get_if<Stopping>(&state_);
    if (stopping == nullptr) return;
    Ended ended{std::move(*stopping), reason};
    state_ = std::move(ended);
}

void Life::hold_join(DaemonCmd::Any command) {
    auto* const starting = std::get_if<Starting>(&state_);
    if (starting != nullptr && starting->held_joins.size() < held_joins_max)
        starting->held_joins.push_back(std::move(command));
}

bool Life::has_started() const noexcept {
    const Stopping* const stopping = shutdown();
    if (stopping == nullptr) return is_running();
    const std::optional<result<void>>& outcome = stopping->start_outcome;
    return outcome.has_value() && outcome->has_value();
}

std::optional<result<void>> Life::start_outcome() const {
    if (const Stopping* const stopping = shutdown()) return stopping->start_outcome;
    if (is_starting()) return std::nullopt;
    return std::make_optional<result<void>>();
}

bool Life::may_rejoin() const noexcept {
    const Stopping* const stopping = shutdown();
    return stopping == nullptr || stopping->may_rejoin;
}

std::optional<ShutdownReason> Life::end_reason() const noexcept {
    const auto* const ended = std::get_if<Ended>(&state_);
    return ended != nullptr ? std::optional{ended->reason} : std::nullopt;
}

const Life::Stopping* Life::shutdown() const noexcept {
    const auto* const ended = std::get_if<Ended>(&state_);
    return ended != nullptr ? &ended->shutdown : std::get_if<Stopping>(&state_);
}

Life::Stopping* Life::enter_stopping() {
    if (!is_stopping_or_ended()) state_ = Stopping{.start_outcome = start_outcome(), .may_rejoin = true};
    return std::get_if<Stopping>(&state_);
}

} // namespace muster
