// SPDX-License-Identifier: Apache-2.0
#include "sqlite_calls.hpp"

#include "sqlite_statements.hpp"

namespace muster::store {
namespace {

class SqliteCall : SqliteStatements {
public:
    using SqliteStatements::SqliteStatements;

    std::vector<Row> run() {
        switch (request().kind) {
        case Kind::Generation: return generation();
        case Kind::Load:
        case Kind::LoadRow: return load();
        case Kind::SetReminder:
        case Kind::ClearReminder: return write_reminder();
        case Kind::Release: return release();
        case Kind::Peek: return peek();
        case Kind::List: return list();
        case Kind::CountShapes: return count_shapes();
        case Kind::ListUnused:
        case Kind::ListSenders:
        case Kind::Prune: return run_sqlite_pruning_call(*this);
        default: return run_sqlite_queue_call(*this);
        }
    }

private:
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
        return request().shard && query(R"(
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
            SELECT version, CASE WHEN shape_version = version THEN shape END, NULL, state FROM muster_entities
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5)");
        if (rows.empty()) return refusal();
        if (request().kind == Kind::LoadRow) rows.push_back(sqlite_queue_summary(*this));
        return rows;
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
        if (request().kind == Kind::SetReminder)
            query("INSERT INTO muster_reminders VALUES (?1, ?2, ?3, ?4, ?8, ?5, ?6, ?9, ?9, ?7) ON CONFLICT "
                  "DO NOTHING")
                .next();
        return {};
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

    std::vector<Row> count_shapes() {
        return select(R"(
            WITH stop AS (SELECT key FROM muster_entities WHERE key > ?4 ORDER BY key LIMIT 1 OFFSET ?6)
            SELECT count(*), coalesce(CASE WHEN shape_version = version THEN shape END, 0), NULL, NULL
            FROM muster_entities
            WHERE key >= ?4 AND key < coalesce((SELECT key FROM stop), ?7)
                AND (cluster, data_center, type) = (?1, ?2, ?3) AND length(state) >= 0
            GROUP BY 2
            UNION ALL SELECT -1, 0, key, NULL FROM stop)");
    }
};

} // namespace

std::vector<Row> run_sqlite_call(SqliteConnection& connection, const Request& request, std::size_t call) {
    if (raises_version(request.kind)) return run_sqlite_write({connection, request, call});
    return SqliteCall{connection, request, call}.run();
}

} // namespace muster::store
