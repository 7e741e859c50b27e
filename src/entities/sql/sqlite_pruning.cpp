// SPDX-License-Identifier: Apache-2.0
/// The calls on SQLite that find and delete the rows without a state. A file has no failover, so the name of
/// its server is empty.
#include "entities/store/row_names.hpp"
#include "sqlite_statements.hpp"
#include <set>

namespace muster::store {
namespace {

/// Calls `visit` for each row of `select`, whose first five columns are a ScanPosition. It gets the position
/// to begin behind as ?11 to ?15. Returns the rows that describe the scan.
template <class Visit>
std::vector<Row> scan_sqlite_table(const SqliteStatements& sql, const char* select, Visit visit) {
    const auto& after = std::get<ScanPosition>(sql.request().details);
    SqliteQuery found = sql.query(select);
    for (int column = 0; column < std::ssize(after); ++column) found.bind(11 + column, after.at(column));
    std::vector<Row> rows;
    std::uint64_t count = 0;
    while (found.next()) {
        visit(found);
        if (++count < sql.request().number) continue;
        for (int column = 0; column < std::ssize(after); ++column)
            rows.push_back(sql.row(-2, column, found.bytes(column).value_or("")));
    }
    rows.push_back(sql.row(-1, static_cast<std::int64_t>(count)));
    return rows;
}

std::vector<Row> list_sqlite_unused(const SqliteStatements& sql) {
    constexpr const char* select = R"(
        SELECT key, type, data_center, cluster, NULL, version, fence, CASE
            WHEN (cluster, data_center) = (?1, ?2) AND length(state) IS NULL
                AND substr(type, 1, 7) IS NOT CAST('muster.' AS BLOB)
            THEN NOT EXISTS (SELECT 1 FROM muster_reminders
                             WHERE (cluster, data_center, type, key) = (?1, ?2, e.type, e.key))
                AND NOT EXISTS (SELECT 1 FROM muster_replies
                                WHERE (cluster, data_center, type, key) = (?1, ?2, e.type, e.key)) END
        FROM muster_entities e WHERE (key, type, data_center, cluster) > (?11, ?12, ?13, ?14)
        ORDER BY key, type, data_center, cluster LIMIT ?6)";
    std::vector<Row> rows;
    const std::vector<Row> progress = scan_sqlite_table(sql, select, [&](const SqliteQuery& found) {
        if (found.number(7) == 0) return;
        const std::string type = found.bytes(1).value_or("");
        rows.push_back(
            sql.row(found.number(5), std::ssize(type), type + found.bytes(0).value_or(""), found.bytes(6)));
    });
    rows.insert(rows.end(), progress.begin(), progress.end());
    return rows;
}

std::vector<Row> list_sqlite_senders(const SqliteStatements& sql) {
    constexpr const char* select = R"(
        SELECT key, type, data_center, cluster, name, (cluster, data_center) = (?1, ?2)
        FROM muster_reminders WHERE (key, type, data_center, cluster, name) > (?11, ?12, ?13, ?14, ?15)
        ORDER BY key, type, data_center, cluster, name LIMIT ?6)";
    std::set<std::string> senders;
    std::vector<Row> rows = scan_sqlite_table(sql, select, [&senders](const SqliteQuery& found) {
        const std::string name = found.bytes(4).value_or("");
        if (found.number(5) != 0 && is_send_name(name)) senders.emplace(sender_of(name));
    });
    rows.reserve(rows.size() + senders.size());
    for (const std::string& sender : senders) rows.push_back(sql.row(0, 0, sender));
    return rows;
}

bool delete_sqlite_row(const SqliteStatements& sql, const UnusedRow& listed) {
    const std::string fence = fence_bytes(listed.fence);
    SqliteQuery remove = sql.query(R"(
        DELETE FROM muster_entities
        WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND fence = ?5 AND version = ?6
            AND state IS NULL
            AND NOT EXISTS (SELECT 1 FROM muster_reminders
                            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))
            AND NOT EXISTS (SELECT 1 FROM muster_replies
                            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4)))");
    remove.bind(4, listed.key);
    remove.bind(5, fence);
    remove.bind(6, static_cast<std::int64_t>(listed.version));
    return remove.changes();
}

std::vector<Row> prune_sqlite_rows(const SqliteStatements& sql) {
    const auto& query = std::get<PruneQuery>(sql.request().details);
    std::int64_t deleted = 0;
    for (const UnusedRow& listed : query.rows)
        if (query.server.empty() && delete_sqlite_row(sql, listed)) ++deleted;
    if (deleted > 0)
        sql.query(R"(
            INSERT INTO muster_entities (cluster, data_center, type, key, fence)
            VALUES (?1, ?2, CAST('muster.shards' AS BLOB), ?8, ?5)
            ON CONFLICT (key, type, data_center, cluster) DO UPDATE SET fence = excluded.fence
            WHERE fence < excluded.fence)")
            .next();
    SqliteQuery floor = sql.query(R"(
        SELECT fence FROM muster_entities
        WHERE (cluster, data_center, key) = (?1, ?2, ?8) AND type = CAST('muster.shards' AS BLOB))");
    return {sql.row(deleted, 0, floor.next() ? floor.bytes(0).value_or("") : "")};
}

} // namespace

std::vector<Row> run_sqlite_pruning_call(const SqliteStatements& statements) {
    const Kind kind = statements.request().kind;
    if (kind == Kind::Prune) return prune_sqlite_rows(statements);
    return kind == Kind::ListUnused ? list_sqlite_unused(statements) : list_sqlite_senders(statements);
}

} // namespace muster::store
