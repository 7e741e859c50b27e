// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The statements of one call on SQLite, with the call's arguments bound.
#include "rows.hpp"
#include "sqlite_connection.hpp"

namespace muster::store {

/// All statements number their parameters alike: 1 cluster, 2 data center, 3 type, 4 key, 5 fence, 6 number,
/// 7 value, 8 name, 9 time, 10 retry_at. A caller may bind them anew, and further ones from 11 on.
class SqliteStatements {
public:
    SqliteStatements(SqliteConnection& connection, const Request& request, std::size_t call)
        : connection_(connection), request_(request), call_(call), fence_(fence_bytes(request.claim.fence)),
          name_(name_parameter(request)) {}

    const Request& request() const noexcept { return request_; }

    static void bind_key(SqliteQuery& bound, const StoreScope& scope, const std::string& key) {
        bound.bind(1, scope.cluster);
        bound.bind(2, scope.data_center);
        bound.bind(3, scope.type);
        bound.bind(4, key);
    }

    SqliteQuery query(const char* sql) const {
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

    Row row(std::int64_t number, std::int64_t time, std::string name = {},
            std::optional<std::string> value = {}) const {
        return {call_, false, number, time, std::move(name), std::move(value)};
    }
    /// `found` selects number, time, name and value.
    Row row(const SqliteQuery& found) const {
        return row(found.number(0), found.number(1), found.bytes(2).value_or(""), found.bytes(3));
    }
    std::vector<Row> select(const char* sql) const {
        std::vector<Row> rows;
        for (SqliteQuery found = query(sql); found.next();) rows.push_back(row(found));
        return rows;
    }

    /// Why the call has not changed its key's row. No row if it is a repetition.
    std::vector<Row> refusal() const;

private:
    SqliteConnection& connection_;
    const Request& request_;
    const std::size_t call_;
    const std::string fence_;
    const std::string name_;
};

/// A Save, an Erase or a Touch.
std::vector<Row> run_sqlite_write(const SqliteStatements& statements);
/// The calls on waiting rows that neither claim nor commit.
std::vector<Row> run_sqlite_queue_call(const SqliteStatements& statements);
/// A ListUnused, a ListSenders or a Prune.
std::vector<Row> run_sqlite_pruning_call(const SqliteStatements& statements);
/// The second row of a LoadRow.
Row sqlite_queue_summary(const SqliteStatements& statements);

} // namespace muster::store
