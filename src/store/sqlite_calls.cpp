// SPDX-License-Identifier: Apache-2.0
#include "sqlite_calls.hpp"

namespace muster::store {
namespace {

/// All statements number their parameters alike: 1 cluster, 2 data center, 3 type, 4 key, 5 fence, 6 number,
/// 7 value, 8 name, 9 time, 10 retry_at.
class SqliteCall {
public:
    SqliteCall(SqliteConnection& connection, const Request& request, std::size_t call)
        : connection_(connection), request_(request), call_(call), fence_(fence_bytes(request.claim.fence)),
          name_(name_parameter(request)) {}

    std::vector<Row> run() {
        switch (request_.kind) {
        case Kind::Generation: return generation();
        case Kind::Load: return load();
        case Kind::Save:
        case Kind::Touch:
        case Kind::Erase: return write_state();
        case Kind::SetReminder:
        case Kind::ClearReminder: return write_reminder();
        case Kind::RemindersOf: return reminders();
        case Kind::TakeDue: return take_due();
        case Kind::Release: return release();
        case Kind::Peek: return peek();
        case Kind::List: return list();
        default: break;
        }
        return {};
    }

private:
    static void bind_key(SqliteQuery& bound, const StoreScope& scope, const std::string& key) {
        bound.bind(1, scope.cluster);
        bound.bind(2, scope.data_center);
        bound.bind(3, scope.type);
        bound.bind(4, key);
    }

    SqliteQuery query(const char* sql) {
        SqliteQuery bound = connection_.query(sql);
        bind_key(bound, *request_.claim.scope, request_.claim.key);
        bound.bind(5, fence_);
        bound.bind(6, static_cast<std::int64_t>(request_.number));
        if (request_.kind != Kind::Erase) bound.bind(7, request_.value);
        bound.bind(8, name_);
        bound.bind(9, request_.time.ms);
        bound.bind(10, request_.retry_at.ms);
        return bound;
    }

    /// `sql` selects number, time, name and value.
    std::vector<Row> select(const char* sql) {
        std::vector<Row> rows;
        for (SqliteQuery found = query(sql); found.next();)
            rows.push_back({call_, false, found.number(0), found.number(1), found.bytes(2).value_or(""),
                            found.bytes(3)});
        return rows;
    }

    /// No row if the key has the caller's fence.
    std::vector<Row> refusal() {
        SqliteQuery found = query(R"(
            SELECT fence, prior_fence, prior_version, prior_sequence FROM muster_entities
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))");
        if (!found.next()) return {Row{call_, true, -1}};
        if (found.bytes(0) == fence_) return {};
        const bool has_sequence = request_.kind == Kind::SetReminder || request_.kind == Kind::ClearReminder;
        return {Row{call_, true, found.number(has_sequence ? 3 : 2), 0, found.bytes(1).value_or("")}};
    }

    std::vector<Row> generation() {
        query(R"(
            INSERT INTO muster_generations
            SELECT ?1, ?4, coalesce(max(generation), 0) + 1 FROM muster_generations WHERE cluster = ?1
            ON CONFLICT DO NOTHING)")
            .next();
        return select(
            "SELECT generation, 0, NULL, NULL FROM muster_generations WHERE (cluster, identity) = (?1, ?4)");
    }

    bool is_fenced_by_shard() {
        return request_.shard && query(R"(
            SELECT 1 FROM muster_entities
            WHERE (cluster, data_center, key) = (?1, ?2, ?8) AND type = CAST('muster.shards' AS BLOB)
                AND fence > ?5 AND NOT EXISTS (
                    SELECT 1 FROM muster_entities WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))
            )")
                                     .next();
    }

    std::vector<Row> release() {
        const bool is_deleted = query(R"(
            DELETE FROM muster_entities
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5 AND version = 0
                AND prior_sequence = -1 AND prior_fence < substr(?5, 1, 24) AND NOT EXISTS (
                    SELECT 1 FROM muster_reminders WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))
            )")
                                    .changes();
        if (!is_deleted) return {};
        query(R"(
            INSERT INTO muster_entities (cluster, data_center, type, key, fence)
            VALUES (?1, ?2, CAST('muster.shards' AS BLOB), ?8, substr(?5, 1, 24))
            ON CONFLICT (key, type, data_center, cluster) DO UPDATE SET fence = excluded.fence
            WHERE fence < excluded.fence)")
            .next();
        return {};
    }

    std::vector<Row> load() {
        if (is_fenced_by_shard()) return refusal();
        query(R"(
            INSERT INTO muster_entities (cluster, data_center, type, key, fence) VALUES (?1, ?2, ?3, ?4, ?5)
            ON CONFLICT (key, type, data_center, cluster) DO UPDATE
            SET fence = ?5, sequence = -1,
                prior_fence = fence, prior_version = version, prior_sequence = sequence
            WHERE fence < ?5)")
            .next();
        std::vector<Row> rows = select(R"(
            SELECT version, 0, NULL, state FROM muster_entities
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5)");
        if (rows.empty()) return refusal();
        return rows;
    }

    std::vector<Row> write_state() {
        constexpr const char* save = R"(
            UPDATE muster_entities SET version = ?6, state = ?7
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5 AND version < ?6)";
        constexpr const char* touch = R"(
            UPDATE muster_entities SET version = ?6
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5 AND version < ?6)";
        if (!query(request_.kind == Kind::Touch ? touch : save).changes()) return refusal();
        for (const ReminderChange& change : request_.reminders) {
            if (!change.scope)
                run_for(change, R"(
                DELETE FROM muster_reminders
                WHERE (cluster, data_center, type, key, name) = (?1, ?2, ?3, ?4, ?8))");
            if (change.message)
                run_for(change, R"(
                INSERT INTO muster_reminders VALUES (?1, ?2, ?3, ?4, ?8, x'', ?6, ?9, ?10, ?7)
                ON CONFLICT DO NOTHING)");
        }
        return {};
    }

    void run_for(const ReminderChange& change, const char* sql) {
        SqliteQuery bound = query(sql);
        if (change.scope) bind_key(bound, *change.scope, change.key);
        if (change.message) bound.bind(7, *change.message);
        bound.bind(8, change.name);
        bound.bind(9, change.due.ms);
        bound.bind(10, change.wake_at.ms);
        bound.next();
    }

    std::vector<Row> write_reminder() {
        const bool is_owner = query(R"(
            UPDATE muster_entities SET sequence = max(sequence, ?6)
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5)")
                                  .changes();
        if (!is_owner) return refusal();
        query(R"(
            DELETE FROM muster_reminders
            WHERE (cluster, data_center, type, key, name) = (?1, ?2, ?3, ?4, ?8)
                AND (fence <> ?5 OR sequence < ?6))")
            .next();
        if (request_.kind == Kind::SetReminder)
            query("INSERT INTO muster_reminders VALUES (?1, ?2, ?3, ?4, ?8, ?5, ?6, ?9, ?9, ?7) ON CONFLICT "
                  "DO NOTHING")
                .next();
        return {};
    }

    std::vector<Row> reminders() {
        return select(R"(
            SELECT sequence, due, name, message FROM muster_reminders INDEXED BY muster_reminders_of_key
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND due <= ?9)");
    }

    std::vector<Row> peek() {
        return select(R"(
            SELECT version, 0, NULL, state FROM muster_entities
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))");
    }

    std::vector<Row> list() {
        return select(R"(
            WITH stop AS (
                SELECT key FROM muster_entities WHERE key > ?4 AND key < ?7 ORDER BY key LIMIT 1 OFFSET 50000)
            SELECT * FROM (
                SELECT version, length(state), key, NULL FROM muster_entities
                WHERE key >= ?4 AND key < coalesce((SELECT key FROM stop), ?7)
                    AND (cluster, data_center, type) = (?1, ?2, ?3) AND length(state) >= 0
                ORDER BY key LIMIT ?6 + 1)
            UNION ALL SELECT -1, 0, key, NULL FROM stop ORDER BY 3)");
    }

    std::vector<Row> take_due() {
        std::vector<Row> rows = select(R"(
            SELECT rowid, 0, key, NULL FROM muster_reminders INDEXED BY muster_reminders_due
            WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND wake_at <= ?9 ORDER BY wake_at LIMIT ?6)");
        for (const Row& row : rows) {
            SqliteQuery postpone =
                query("UPDATE muster_reminders SET wake_at = max(due, ?10) WHERE rowid = ?11");
            postpone.bind(11, row.number);
            postpone.next();
        }
        return rows;
    }

    SqliteConnection& connection_;
    const Request& request_;
    const std::size_t call_;
    const std::string fence_;
    const std::string name_;
};

} // namespace

std::vector<Row> run_sqlite_call(SqliteConnection& connection, const Request& request, std::size_t call) {
    return SqliteCall{connection, request, call}.run();
}

} // namespace muster::store
