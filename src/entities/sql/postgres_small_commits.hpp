// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a few small commits as prepared statements, which cost the server far less than muster_apply_5.
///
/// The statements of a batch form one transaction, and take one round trip. They handle only success: a call
/// that is fenced, repeated or refused changes nothing, and neither do the calls behind it. The procedure
/// then finds the reason (internals/stores.md).
#include "database.hpp"
#include "postgres_connection.hpp"

namespace muster::store {

class SmallCommits {
public:
    explicit SmallCommits(PostgresConnection& connection) : connection_(connection) {}

    void on_new_connection() noexcept { state_ = State::Unprepared; }
    /// Returns how many of the first calls are committed. The others have had no effect. After an error the
    /// outcome is unknown.
    result<std::size_t> run(std::span<const Request* const> batch, const std::stop_token& stop);

private:
    enum class State : std::uint8_t { Unprepared, Prepared, Unsuitable };

    void prepare(const std::stop_token& stop);
    void pause();

    PostgresConnection& connection_;
    State state_ = State::Unprepared;
    std::chrono::milliseconds resumes_at_{}; ///< by steady_time()
};

} // namespace muster::store
