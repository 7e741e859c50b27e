// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendPressure: decides when the senders of one key are slowed (internals/actors.md, Slowing a sender). It
/// does no I/O.
#include <chrono>
#include <cstdint>

namespace muster::sharding {

struct SendLoad {
    SendLoad& operator+=(SendLoad other) noexcept;
    /// It stops at 0.
    SendLoad& operator-=(SendLoad other) noexcept;

    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
};

/// The pause of a sender whose sends wait behind a failure: none below a million sends or 2 GB.
std::chrono::milliseconds pause_behind_failure(SendLoad waiting) noexcept;

/// What has gathered during a failure slows nobody while it drains. So only the *lag* counts: by how much the
/// announced sends have outgrown the handled ones.
class SendPressure {
public:
    void note_announced(SendLoad sends, bool is_blocked) noexcept { (is_blocked ? blocked_ : lag_) += sends; }
    void note_handled(std::size_t bytes) noexcept { lag_ -= {1, bytes}; }
    /// No send is ready to run.
    void note_drained() noexcept { lag_ = {}; }
    /// All that wait behind failing sends.
    void set_blocked(SendLoad sends) noexcept { blocked_ = sends; }
    SendLoad blocked() const noexcept { return blocked_; }

    std::chrono::milliseconds pause(bool is_blocked) const noexcept;

private:
    SendLoad lag_;
    SendLoad blocked_;
};

} // namespace muster::sharding
