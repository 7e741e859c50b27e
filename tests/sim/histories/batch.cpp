// SPDX-License-Identifier: Apache-2.0
#include "batch.hpp"

#include "player.hpp"
#include <algorithm>
#include <cerrno>
#include <iostream>
#include <sys/wait.h>
#include <system_error>
#include <unistd.h>

namespace muster::histories {
namespace {

using Batch = std::span<const History>;
using Report = std::function<void(const History&, const Outcome&)>;

/// Runs functions in child processes, and waits for all of them before its own end.
class ChildProcesses {
public:
    explicit ChildProcesses(std::size_t running_max) : running_max_(running_max) {}
    ~ChildProcesses() {
        while (running_ > 0) await_one();
    }
    ChildProcesses(const ChildProcesses&) = delete;
    ChildProcesses& operator=(const ChildProcesses&) = delete;

    void run(const std::function<void()>& work) {
        std::cout.flush();
        const pid_t child = ::fork();
        if (child < 0) throw std::system_error{errno, std::generic_category(), "fork"};
        if (child == 0) run_and_exit(work);
        if (++running_ == running_max_) await_one();
    }

private:
    /// An exception must not unwind into the parent's code.
    [[noreturn]] static void run_and_exit(const std::function<void()>& work) noexcept {
        work();
        std::cout.flush();
        ::_exit(0);
    }
    void await_one() {
        if (::wait(nullptr) >= 0 || errno != EINTR) --running_;
    }

    std::size_t running_max_;
    std::size_t running_ = 0;
};

/// Removes and returns the leading histories that have the same key.
template <class Key>
Batch take_group(Batch& batch, Key key) {
    const auto end =
        std::ranges::find_if(batch, [&](const History& other) { return key(other) != key(batch.front()); });
    const Batch group{batch.begin(), end};
    batch = batch.subspan(group.size());
    return group;
}

/// The histories share their first `applied` events, which the player has begun.
void play_branches(Player& player, Batch batch, std::size_t applied, std::size_t jobs, const Report& report) {
    const auto next_event = [applied](const History& history) {
        return applied < history.events.size() ? std::optional{history.events[applied]} : std::nullopt;
    };
    ChildProcesses children{jobs};
    while (!batch.empty()) {
        const Batch branch = take_group(batch, next_event);
        const std::optional<Event> event = next_event(branch.front());
        if (event) player.advance_to(event->at);

        const auto play_branch = [&] {
            if (!event) return report(branch.front(), player.finish());
            player.apply(*event);
            play_branches(player, branch, applied + 1, 1, report);
        };
        // The last branch needs no copy of the player. It must not wait for its siblings' processes, though.
        batch.empty() && jobs == 1 ? play_branch() : children.run(play_branch);
    }
}

} // namespace

void play_batch(Batch histories, std::size_t jobs, const Report& report) {
    const bool share_setups = std::ranges::adjacent_find(histories, {}, &History::setup) != histories.end();
    ChildProcesses children{share_setups ? 1 : jobs};
    while (!histories.empty()) {
        const Batch group = take_group(histories, [](const History& history) { return history.setup; });
        children.run([&] {
            Player player{group.front().setup, {.log_level = LogLevel::Off}};
            play_branches(player, group, 0, share_setups ? jobs : 1, report);
        });
    }
}

} // namespace muster::histories
