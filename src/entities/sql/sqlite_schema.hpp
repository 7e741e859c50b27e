// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Version 1 of the schema in SQLite: a stored format (internals/stores.md).

namespace muster::store {

inline constexpr const char* sqlite_schema = R"sql(
CREATE TABLE muster_schema (version INTEGER NOT NULL, id INTEGER NOT NULL);
INSERT INTO muster_schema VALUES (1, random());

CREATE TABLE muster_generations (
    cluster BLOB NOT NULL,
    identity BLOB NOT NULL,
    generation INTEGER NOT NULL,
    PRIMARY KEY (cluster, identity),
    UNIQUE (cluster, generation)
);

CREATE TABLE muster_entities (
    cluster BLOB NOT NULL,
    data_center BLOB NOT NULL,
    type BLOB NOT NULL,
    key BLOB NOT NULL,
    fence BLOB NOT NULL,
    version INTEGER NOT NULL DEFAULT 0,
    sequence INTEGER NOT NULL DEFAULT -1,
    prior_fence BLOB NOT NULL DEFAULT x'',
    prior_version INTEGER NOT NULL DEFAULT 0,
    prior_sequence INTEGER NOT NULL DEFAULT -1,
    state BLOB,
    PRIMARY KEY (key, type, data_center, cluster)
);

CREATE TABLE muster_reminders (
    cluster BLOB NOT NULL,
    data_center BLOB NOT NULL,
    type BLOB NOT NULL,
    key BLOB NOT NULL,
    name BLOB NOT NULL,
    fence BLOB NOT NULL,
    sequence INTEGER NOT NULL,
    due INTEGER NOT NULL,
    wake_at INTEGER NOT NULL,
    message BLOB NOT NULL,
    PRIMARY KEY (key, type, data_center, cluster, name)
);
CREATE INDEX muster_reminders_due ON muster_reminders (cluster, data_center, type, wake_at);
CREATE INDEX muster_reminders_of_key ON muster_reminders (key, type, data_center, cluster, due);
)sql";

// Additions to schema 1. The schema keeps its version, or 0.15.0 would refuse it.
inline constexpr const char* sqlite_shape_columns = R"sql(
ALTER TABLE muster_entities ADD COLUMN shape INTEGER;
ALTER TABLE muster_entities ADD COLUMN shape_version INTEGER;
)sql";
inline constexpr const char* sqlite_archive = R"sql(
CREATE TABLE IF NOT EXISTS muster_replies (
    cluster BLOB NOT NULL,
    data_center BLOB NOT NULL,
    type BLOB NOT NULL,
    key BLOB NOT NULL,
    name BLOB NOT NULL,
    sequence INTEGER NOT NULL,
    due INTEGER NOT NULL,
    message BLOB NOT NULL,
    PRIMARY KEY (key, type, data_center, cluster, name)
);
CREATE INDEX IF NOT EXISTS muster_replies_due ON muster_replies (cluster, data_center, type, due);
)sql";

} // namespace muster::store
