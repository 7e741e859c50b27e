// SPDX-License-Identifier: Apache-2.0
#include "postgres_small_commits.hpp"

#include "base/byte_order.hpp"
#include "entities/store/row_names.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::store {
namespace {

/// The procedure costs more to start, and less for each further call or send.
constexpr std::size_t small_commit_calls_max = 4;
constexpr std::size_t small_commit_statements_max = 12;
/// The server holds its locks until the last byte arrives. libpq sends less than 8 KiB in one write, and in
/// one TLS record, so a node cannot freeze in between. The rest is for the connection's settings.
constexpr std::size_t small_commit_bytes_max = 7500;
/// The server logs each failed statement, and a call on a locked row is tried many times a second.
constexpr std::chrono::seconds small_commit_pause{1};

/// They follow muster_write_5, and the rules for plans in postgres_procedure_3.hpp. muster.calls counts the
/// calls that this transaction has applied, and muster.send holds a locked row. Both end with it.
std::string small_commit_statements() {
    const char* const key = "(cluster, data_center, type, key) = ($1, $2, $3, $4)";
    // A later schema drops the procedure, which must stop these statements too. synchronous_commit is also
    // set if it is on, because the server may reload its configuration before the commit.
    const std::string save = fmt::format(R"sql(
UPDATE muster_entities SET version = $6, shape_version = $6, state = CASE WHEN $10 THEN state ELSE $9 END,
    shape = CASE WHEN NOT $10 THEN $8 WHEN shape_version = version THEN shape END
WHERE {} AND fence = $5 AND version < $6 AND version >= $7
    AND has_function_privilege('muster_apply_5'::regproc, 'EXECUTE') = (set_config('synchronous_commit',
        CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END,
        true) IS NOT NULL))sql",
                                         key);
    return fmt::format(
        R"sql(
SET LOCAL lock_timeout = 5;
DEALLOCATE ALL;
PREPARE muster_save ({types}) AS {save};
PREPARE muster_write ({types}, text, text) AS {save} AND {is_next} RETURNING {count};
PREPARE muster_consume ({types}, text, text, bytea, bytea) AS {save} AND {is_next}
    AND current_setting('transaction_isolation') = 'read committed'
    AND $14 = (SELECT name FROM muster_reminders WHERE {key} AND name BETWEEN $13 AND $14
               ORDER BY name LIMIT 1) RETURNING {count};
PREPARE muster_lock ({row}) AS
    SELECT set_config('muster.send', coalesce((
        SELECT ctid FROM muster_reminders WHERE {key} AND name BETWEEN $6 AND $6 AND {is_applied}
        ORDER BY name LIMIT 1 FOR UPDATE), '(0,0)')::text, true);
-- As a later statement than the lock, it sees the sends that a poll has parked behind the locked one.
PREPARE muster_remove ({row}, bytea, bytea, bigint) AS
    WITH removed AS (DELETE FROM muster_reminders WHERE ctid = current_setting('muster.send')::tid)
    UPDATE muster_reminders SET wake_at = greatest(due, $9) WHERE wake_at > $9 AND ctid = (
        SELECT ctid FROM muster_reminders
        WHERE {key} AND name >= $7 AND name < $8 AND name <> $6 AND {is_applied} ORDER BY name LIMIT 1);
PREPARE muster_send ({row}, bigint, bigint, bigint, bytea) AS
    INSERT INTO muster_reminders SELECT $1, $2, $3, $4, $6, '', $7, $8, $9, $10 WHERE {is_applied}
    ON CONFLICT DO NOTHING)sql",
        fmt::arg("key", key), fmt::arg("save", save),
        fmt::arg("types", "bytea, bytea, bytea, bytea, bytea, bigint, bigint, bigint, bytea, bool"),
        fmt::arg("row", "bytea, bytea, bytea, bytea, text, bytea"),
        fmt::arg("is_next", "current_setting('muster.calls') = $11"),
        fmt::arg("count", "set_config('muster.calls', $12, true)"),
        fmt::arg("is_applied", "current_setting('muster.calls') = $5"));
}

/// Whether it raises the version, consumes at most one send, and otherwise only sends.
bool is_small_commit(const Request* request) {
    if (!raises_version(request->kind) || request->reminders.size() >= small_commit_statements_max ||
        request->value.size() + bytes_of(request->reminders) > small_commit_bytes_max)
        return false;
    std::string_view consumed;
    if (const CommitChecks* checks = request->checks()) {
        if (checks->base_version >= request->number || checks->consumed_sends.size() > 1 ||
            !checks->archived_replies.empty() || checks->erased_reply)
            return false;
        if (!checks->consumed_sends.empty()) consumed = checks->consumed_sends.front();
    }
    return std::ranges::all_of(request->reminders, [consumed](const ReminderChange& change) {
        return change.scope && change.message && change.name != consumed;
    });
}

class SmallCommitWriter {
public:
    explicit SmallCommitWriter(std::span<const Request* const> batch) {
        for (const Request* request : batch) add_call(*request, batch.size() == 1);
    }

    std::vector<PostgresConnection::Execution> statements;
    std::vector<std::size_t> writes; ///< for each call, the statement that changes the row of its key
    std::size_t bytes = 0;           ///< at least those that libpq sends

private:
    using Values = std::initializer_list<std::optional<std::string>>;

    template <class Integer>
    static std::string bigint(Integer number) {
        std::string text;
        append_big_endian<std::int64_t>(text, static_cast<std::int64_t>(number));
        return text;
    }

    void add_call(const Request& request, bool is_alone) {
        const StoreScope& scope = *request.claim.scope;
        const CommitChecks* const checks = request.checks();
        const bool consumes = checks != nullptr && !checks->consumed_sends.empty();
        const bool is_counted = !is_alone || consumes || !request.reminders.empty();
        const std::string before = std::to_string(writes.size());
        writes.push_back(statements.size());
        const std::string after = std::to_string(writes.size());

        const char* const write = is_counted ? "muster_write" : "muster_save";
        add(consumes ? "muster_consume" : write, scope, request.claim.key,
            {fence_bytes(request.claim.fence), bigint(request.number),
             checks ? bigint(checks->base_version) : bigint(-1), bigint(checks ? checks->shape : 0),
             request.kind == Kind::Erase ? std::nullopt : std::optional{request.value},
             std::string(1, request.kind == Kind::Touch ? '\1' : '\0')});
        if (is_counted) append({before, after});
        if (consumes) append({std::string{sender_of(checks->consumed_sends[0])}, checks->consumed_sends[0]});

        for (const ReminderChange& send : request.reminders)
            add("muster_send", *send.scope, send.key,
                {after, send.name, bigint(request.number), bigint(send.due.ms), bigint(send.wake_at.ms),
                 send.message});
        if (!consumes) return;
        const std::string& name = checks->consumed_sends[0];
        add("muster_lock", scope, request.claim.key, {after, name});
        add("muster_remove", scope, request.claim.key,
            {after, name, std::string{sender_of(name)}, sender_end(name),
             bigint(checks->next_send_wake_at.ms)});
    }

    void add(const char* statement, const StoreScope& scope, const std::string& key, Values values) {
        statements.push_back({statement, {}});
        bytes += 64;
        append({scope.cluster, scope.data_center, scope.type, key});
        append(values);
    }

    void append(Values values) {
        for (const auto& value : values) {
            statements.back().values.push_back(value);
            bytes += 6 + (value ? value->size() : 0);
        }
    }
};

} // namespace

result<std::size_t> SmallCommits::run(std::span<const Request* const> batch, const std::stop_token& stop) {
    std::size_t calls = 0;
    if (state_ == State::Unsuitable || batch.size() > small_commit_calls_max ||
        !std::ranges::all_of(batch, is_small_commit) || steady_time() < resumes_at_)
        return calls;
    const SmallCommitWriter writer{batch};
    if (writer.statements.size() > small_commit_statements_max || writer.bytes > small_commit_bytes_max)
        return calls;
    if (state_ == State::Unprepared) prepare(stop);
    if (state_ != State::Prepared) return calls;

    const QueryResult reply = connection_.execute(writer.statements, stop);
    if (!reply.has_failed()) {
        while (calls < batch.size() && reply.has_rows.at(writer.writes[calls])) ++calls;
        return calls;
    }
    pause();
    // A cancellation (class 57) may follow the commit. Any other error that leaves the session alive has
    // rolled the transaction back.
    if (connection_.is_open() && !reply.sqlstate.starts_with("57")) return calls;
    return Error{Errc::timed_out, {}, reply.error};
}

void SmallCommits::prepare(const std::stop_token& stop) {
    if (!connection_.can_execute(stop))
        state_ = State::Unsuitable;
    else if (connection_.query(small_commit_statements().c_str(), {}, stop).has_failed())
        pause();
    else
        state_ = State::Prepared;
}

void SmallCommits::pause() {
    state_ = State::Unprepared;
    resumes_at_ = steady_time() + small_commit_pause;
}

} // namespace muster::store
