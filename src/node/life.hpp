// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Life is the state of a daemon between its spawn and its end. It does no I/O.
///
/// | State    | start()             | fail_start()      | stop(), abandon() | end() |
/// |----------|---------------------|-------------------|-------------------|-------|
/// | Starting | Running             | Stopping          | Stopping          |       |
/// | Running  |                     |                   | Stopping          |       |
/// | Stopping | records the outcome | records the error | Stopping          | Ended |
///
/// An empty cell changes nothing. Nothing changes an Ended life, so any thread may read one.
#include <cstddef>
#include <muster/node/daemon.hpp>
#include <optional>
#include <variant>
#include <vector>

namespace muster {

class Life {
public:
    /// The most join commands that wait for the start. More than one is a caller's repetition.
    static constexpr std::size_t held_joins_max = 16;

    /// The lease permits the node to join. Returns the commands that have waited for that.
    std::vector<DaemonCmd::Any> start();
    /// The node will never join.
    void fail_start(Error why);
    /// A shutdown is requested, perhaps not for the first time.
    void stop(ShutdownReason reason);
    /// A shutdown begins that nobody has requested, because the handle is gone.
    void abandon();
    void end(ShutdownReason reason);
    /// For a command that may not run before has_started(). It is dropped if the node stops first, or beyond
    /// held_joins_max.
    void hold_join(DaemonCmd::Any command);

    bool is_starting() const noexcept { return std::holds_alternative<Starting>(state_); }
    bool is_running() const noexcept { return std::holds_alternative<Running>(state_); }
    bool has_ended() const noexcept { return std::holds_alternative<Ended>(state_); }
    /// True from the beginning of the shutdown on.
    bool is_stopping_or_ended() const noexcept { return shutdown() != nullptr; }
    /// Stays true during the shutdown.
    bool has_started() const noexcept;
    /// Empty while the lease has not answered.
    std::optional<result<void>> start_outcome() const;
    /// False once a shutdown was requested for another reason than Downed.
    bool may_rejoin() const noexcept;
    /// Empty before the end.
    std::optional<ShutdownReason> end_reason() const noexcept;

private:
    struct Starting {
        std::vector<DaemonCmd::Any> held_joins;
    };
    struct Running {};
    struct Stopping {
        std::optional<result<void>> start_outcome;
        bool may_rejoin = true;
    };
    struct Ended {
        Stopping shutdown;
        ShutdownReason reason{};
    };

    /// Null before the shutdown.
    const Stopping* shutdown() const noexcept;
    /// Enters Stopping if the life is before it. Null once it has ended.
    Stopping* enter_stopping();

    std::variant<Starting, Running, Stopping, Ended> state_;
};

} // namespace muster
