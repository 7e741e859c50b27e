// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The SiteStatements of SQLite and PostgreSQL.
#include "base/byte_encoding.hpp"
#include "database.hpp"
#include "entities/store/site_statements.hpp"
#include <fmt/format.h>

namespace muster::store {

/// Only a plain name stays readable. Any other one is written in hex, so that no setting of the server, no
/// shell and no log can change its meaning.
inline std::string name_literal(SqlDialect dialect, std::string_view name) {
    const bool is_plain = percent_encoded(name, "-._") == name;
    if (dialect == SqlDialect::Postgres)
        return is_plain ? fmt::format("'{}'", name) : fmt::format("decode('{}', 'hex')", to_hex(name));
    return is_plain ? fmt::format("CAST('{}' AS BLOB)", name) : fmt::format("x'{}'", to_hex(name));
}

inline SiteStatements site_sql(SqlDialect dialect, const StoreScope& scope) {
    const auto literal = [dialect](std::string_view name) { return name_literal(dialect, name); };
    const std::string cluster = literal(scope.cluster);
    const std::string site = literal(scope.data_center);
    const std::string in_site = fmt::format("WHERE (cluster, data_center) = ({}, {})", cluster, site);
    const std::string in_default =
        fmt::format("WHERE (cluster, data_center) = ({}, {})", cluster, literal("default"));

    // A type of which "default" had nothing may have run in the named data center meanwhile. Its rows there
    // win, unless they were never written: a stopped cluster needs no claim and no floor.
    std::string rename = fmt::format("BEGIN; DELETE FROM muster_entities {} AND version = 0; ", in_site);
    rename += fmt::format("DELETE FROM muster_entities {} AND (state IS NULL OR substr(type, 1, 7) = {}) "
                          "AND (type, key) IN (SELECT type, key FROM muster_entities {}); ",
                          in_default, literal("muster."), in_site);
    for (const char* const table : {"muster_entities", "muster_reminders", "muster_replies"})
        rename += fmt::format("UPDATE {} SET data_center = {} {}; ", table, site, in_default);

    const char* const no_bytes = dialect == SqlDialect::Postgres ? "''" : "x''";
    return {
        rename + "COMMIT;",
        fmt::format("INSERT INTO muster_entities (cluster, data_center, type, key, fence, version, state) "
                    "VALUES ({0}, {1}, {2}, {3}, {4}, 1, {4}) ON CONFLICT DO NOTHING;",
                    cluster, site, literal("muster.lives"), literal(empty_site_key), no_bytes)};
}

} // namespace muster::store
