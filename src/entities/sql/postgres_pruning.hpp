// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The queries that find and delete the rows without a state in PostgreSQL. They need no procedure, and so no
/// change of the schema.
#include "postgres_connection.hpp"
#include "rows.hpp"

namespace muster::store {

/// Runs a ListUnused or a ListSenders. Its one column has the rows as the procedures return them.
QueryResult run_postgres_scan(PostgresConnection& connection, const Request& request,
                              const std::stop_token& stop);

/// Runs a Prune as one simple query, so that a frozen node holds no lock.
QueryResult run_postgres_prune(PostgresConnection& connection, const Request& request,
                               const std::stop_token& stop);
/// Absent if the reply to that query is malformed.
std::optional<std::vector<Row>> decode_prune_reply(const QueryResult& reply);

} // namespace muster::store
