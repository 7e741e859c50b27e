// SPDX-License-Identifier: Apache-2.0
/// The calls on SQLite that read waiting rows or find the keys which are due.
#include "entities/store/row_names.hpp"
#include "queue_plans.hpp"
#include "sqlite_statements.hpp"
#include <algorithm>

namespace muster::store {
namespace {

/// Also binds the reserved names: sends lie from 11 on and below 12, and replies from 13 on and below 14.
SqliteQuery query_with_names(const SqliteStatements& statements, const char* sql) {
    SqliteQuery bound = statements.query(sql);
    bound.bind(11, send_name_front);
    bound.bind(12, send_names_end);
    bound.bind(13, reply_name_front);
    bound.bind(14, reply_names_end);
    return bound;
}

bool follows_earlier_send(const SqliteStatements& statements, const std::string& key,
                          const std::string& name) {
    if (!is_send_name(name)) return false;
    SqliteQuery earlier = statements.query(R"(
        SELECT 1 FROM muster_reminders
        WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND name >= ?7 AND name < ?8 LIMIT 1)");
    earlier.bind(4, key);
    earlier.bind(7, sender_of(name));
    earlier.bind(8, name);
    return earlier.next();
}

class SqlitePage {
public:
    SqlitePage(const SqliteStatements& statements, const WaitingRowQuery& query)
        : sql_(statements), query_(query) {}

    std::vector<Row> read() && {
        for (const ReminderRange& range : reminder_ranges(query_.reminders)) read_reminders(range);
        for (SendRange& range : send_ranges(query_))
            while (!is_full() && range.senders_max-- > 0 && read_sender(range)) {
            }
        return std::move(rows_);
    }

private:
    bool is_full() const noexcept { return bytes_ >= query_.bytes_max; }

    void add(const SqliteQuery& found) {
        rows_.push_back(sql_.row(found));
        bytes_ += rows_.back().value->size();
    }

    /// SQLite sorts only the rows of one due time at a time, and without their messages.
    void read_reminders(const ReminderRange& range) {
        SqliteQuery found = query_with_names(sql_, R"(
            SELECT rowid FROM muster_reminders INDEXED BY muster_reminders_of_key
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND due BETWEEN ?9 AND ?10
                AND (due > ?9 OR name >= ?8) AND NOT (name >= ?11 AND name < ?12)
                AND NOT (name >= ?13 AND name < ?14)
            ORDER BY due, name LIMIT ?6)");
        found.bind(6, static_cast<std::int64_t>(query_.reminders.rows_max - rows_.size()));
        found.bind(8, range.from_name);
        found.bind(9, range.from_due);
        found.bind(10, range.due_by);
        while (!is_full() && found.next()) {
            SqliteQuery row =
                sql_.query("SELECT sequence, due, name, message FROM muster_reminders WHERE rowid = ?6");
            row.bind(6, found.number(0));
            if (row.next()) add(row);
        }
    }

    /// Reads the first sender of the range, and removes it from the range. False if there is none.
    bool read_sender(SendRange& range) {
        const std::string from = range.from;
        SqliteQuery found = sql_.query(R"(
            SELECT sequence, due, name, message FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND name >= ?7 AND name < ?8
            ORDER BY name LIMIT ?6)");
        found.bind(6, range.rows_per_sender);
        found.bind(7, from);
        found.bind(8, range.end);
        if (!found.next()) return false;
        range.from = sender_end(found.bytes(2).value_or(""));
        do add(found);
        while (!is_full() && found.next() && found.bytes(2) < range.from);
        return true;
    }

    const SqliteStatements& sql_;
    const WaitingRowQuery& query_;
    std::vector<Row> rows_;
    std::uint64_t bytes_ = 0;
};

class SqliteSweep {
public:
    explicit SqliteSweep(const SqliteStatements& statements)
        : sql_(statements), request_(statements.request()) {}

    std::vector<Row> take_due_rows() && {
        change(static_cast<std::int64_t>(swept_rows_max), R"(
            DELETE FROM muster_replies WHERE rowid IN (
                SELECT rowid FROM muster_replies INDEXED BY muster_replies_due
                WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND due <= ?16 ORDER BY due LIMIT ?6))");
        scan_oldest();
        for (const std::int64_t row : replies_)
            if (!change(row, "DELETE FROM muster_reminders WHERE rowid = ?6 AND due <= ?16"))
                change(row, "UPDATE muster_reminders SET wake_at = max(due, ?17) WHERE rowid = ?6");
        for (const std::int64_t row : parked_)
            change(row, "UPDATE muster_reminders SET wake_at = max(due, ?15) WHERE rowid = ?6");
        if (is_sweep_full()) scan_newest();
        for (const Row& row : taken_)
            change(row.number, R"(
                UPDATE muster_reminders SET wake_at = max(due, ?10),
                    due = CASE WHEN due = 0 AND NOT (name >= ?11 AND name < ?12) THEN 1 ELSE due END
                WHERE rowid = ?6)");
        return std::move(taken_);
    }

private:
    bool is_sweep_full() const noexcept {
        return replies_.size() + parking_cost * parked_.size() >= swept_rows_max;
    }

    /// False if no row has changed.
    bool change(std::int64_t number, const char* sql) const {
        SqliteQuery bound = query_with_names(sql_, sql);
        bound.bind(6, number);
        bound.bind(15, parked_until(request_.time).ms);
        bound.bind(16, request_.reply_expiry().by.ms);
        bound.bind(17, request_.reply_expiry().parked_until.ms);
        return bound.changes();
    }

    void scan_oldest() {
        SqliteQuery due = sql_.query(R"(
            SELECT rowid, key, name FROM muster_reminders INDEXED BY muster_reminders_due
            WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND wake_at <= ?9 ORDER BY wake_at)");
        while (taken_.size() < request_.number && !is_sweep_full() && due.next()) {
            std::string key = due.bytes(1).value_or("");
            const std::string name = due.bytes(2).value_or("");
            if (is_reply_name(name))
                replies_.push_back(due.number(0));
            else if (follows_earlier_send(sql_, key, name))
                parked_.push_back(due.number(0));
            else
                taken_.push_back(sql_.row(due.number(0), 0, std::move(key), name));
        }
    }

    void scan_newest() {
        SqliteQuery due = sql_.query(R"(
            SELECT rowid, key, name FROM muster_reminders INDEXED BY muster_reminders_due
            WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND wake_at <= ?9
            ORDER BY wake_at DESC LIMIT ?6)");
        due.bind(6, static_cast<std::int64_t>(newest_rows_max));
        while (taken_.size() < request_.number && due.next()) {
            std::string key = due.bytes(1).value_or("");
            const std::string name = due.bytes(2).value_or("");
            if (!is_reply_name(name) && !follows_earlier_send(sql_, key, name) &&
                std::ranges::find(taken_, due.number(0), &Row::number) == taken_.end())
                taken_.push_back(sql_.row(due.number(0), 0, std::move(key), name));
        }
    }

    const SqliteStatements& sql_;
    const Request& request_;
    std::vector<Row> taken_; ///< each has its rowid as its number
    std::vector<std::int64_t> replies_;
    std::vector<std::int64_t> parked_;
};

std::vector<Row> count_sqlite_rows(const SqliteStatements& sql) {
    SqliteQuery found = query_with_names(sql, R"(
        SELECT sum(is_send), sum(is_send * size), count(*) - sum(is_send + is_reply),
            coalesce(sum(is_reply), 0) + (
            SELECT count(*) FROM (
                SELECT 1 FROM muster_replies WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4)
                LIMIT ?6))
        FROM (SELECT name >= ?11 AND name < ?12 AS is_send, name >= ?13 AND name < ?14 AS is_reply,
                  length(message) AS size
              FROM muster_reminders WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4)))");
    found.bind(6, static_cast<std::int64_t>(counted_rows_max));
    found.next();
    return {sql.row(found.number(0), found.number(1)), sql.row(found.number(2), found.number(3))};
}

std::vector<Row> read_sqlite_replies(const SqliteStatements& sql) {
    SqliteQuery found = query_with_names(sql, R"(
        SELECT sequence, due, name, message FROM muster_reminders
        WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND name >= ?13 AND name < ?14)");
    std::vector<Row> rows;
    while (found.next()) rows.push_back(sql.row(found));
    return rows;
}

std::vector<Row> find_sqlite_replies(const SqliteStatements& sql) {
    std::vector<Row> rows;
    for (const std::string& name : std::get<std::vector<std::string>>(sql.request().details)) {
        SqliteQuery found = sql.query(R"(
            SELECT sequence, due, name, message FROM muster_replies
            WHERE (cluster, data_center, type, key, name) = (?1, ?2, ?3, ?4, ?8))");
        found.bind(8, name);
        if (found.next()) rows.push_back(sql.row(found));
    }
    return rows;
}

std::vector<Row> list_sqlite_upcoming(const SqliteStatements& sql) {
    SqliteQuery due = sql.query(R"(
        SELECT rowid, wake_at, key, name FROM muster_reminders INDEXED BY muster_reminders_due
        WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND wake_at BETWEEN ?10 AND ?9
            AND (wake_at > ?10 OR (key, name) >= (?4, ?8)) ORDER BY wake_at, key, name)");
    std::vector<Row> rows;
    for (std::size_t scanned = 0, count = 0, bytes = 0; due.next(); ++scanned) {
        std::string key = due.bytes(2).value_or("");
        std::string name = due.bytes(3).value_or("");
        if (count == sql.request().number || scanned == upcoming_scan_max || bytes >= upcoming_bytes_max) {
            rows.push_back(sql.row(-1, due.number(1), std::move(name), std::move(key)));
            break;
        }
        if (is_reply_name(name)) continue;
        ++count;
        if (follows_earlier_send(sql, key, name)) continue;
        SqliteQuery row =
            sql.query("SELECT sequence, due, name, message FROM muster_reminders WHERE rowid = ?6");
        row.bind(6, due.number(0));
        row.next();
        rows.push_back(sql.row(0, 0, std::move(key)));
        rows.push_back(sql.row(row));
        bytes += rows.back().value->size();
    }
    return rows;
}

std::optional<std::string> first_type_from(const SqliteStatements& sql, const std::string& lowest) {
    SqliteQuery found = sql.query(R"(
        SELECT type FROM muster_reminders INDEXED BY muster_reminders_due
        WHERE (cluster, data_center) = (?1, ?2) AND type >= ?3 ORDER BY type LIMIT 1)");
    found.bind(3, lowest);
    return found.next() ? found.bytes(0) : std::nullopt;
}

std::vector<Row> list_sqlite_overdue(const SqliteStatements& sql) {
    std::vector<Row> rows;
    for (auto type = first_type_from(sql, ""); type; type = first_type_from(sql, *type + '\0')) {
        SqliteQuery found = query_with_names(sql, R"(
            SELECT wake_at FROM (
                SELECT wake_at, name FROM muster_reminders INDEXED BY muster_reminders_due
                WHERE (cluster, data_center, type) = (?1, ?2, ?3) AND wake_at <= ?9 ORDER BY wake_at LIMIT ?6)
            WHERE NOT (name >= ?13 AND name < ?14) ORDER BY wake_at LIMIT 1)");
        found.bind(3, *type);
        found.bind(6, static_cast<std::int64_t>(overdue_replies_max + 1));
        if (found.next()) rows.push_back(sql.row(0, found.number(0), *type));
    }
    return rows;
}

} // namespace

Row sqlite_queue_summary(const SqliteStatements& statements) {
    SqliteQuery found = query_with_names(statements, R"(
        SELECT count(*),
            EXISTS (SELECT 1 FROM muster_replies WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4))
        FROM (SELECT 1 FROM muster_reminders
              WHERE (cluster, data_center, type, key) = (?1, ?2, ?3, ?4) AND name >= ?11 AND name < ?12
              LIMIT ?6))");
    found.bind(6, static_cast<std::int64_t>(counted_sends_max));
    found.next();
    return statements.row(found.number(0), found.number(1));
}

std::vector<Row> run_sqlite_queue_call(const SqliteStatements& statements) {
    const Request& request = statements.request();
    switch (request.kind) {
    case Kind::ReadWaiting: return SqlitePage{statements, std::get<WaitingRowQuery>(request.details)}.read();
    case Kind::CountWaiting: return count_sqlite_rows(statements);
    case Kind::RecentReplies: return read_sqlite_replies(statements);
    case Kind::FindArchived: return find_sqlite_replies(statements);
    case Kind::TakeDueRows: return SqliteSweep{statements}.take_due_rows();
    case Kind::ListUpcoming: return list_sqlite_upcoming(statements);
    default: return list_sqlite_overdue(statements);
    }
}

} // namespace muster::store
