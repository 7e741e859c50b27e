// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tables that an administrator must not divide, and the statement that makes them plain again.
///
/// The procedures change reminders and replies by their ctid, which repeats in each partition or child.
/// muster_entities may have partitions. It may have no children by inheritance, because its primary key would
/// not cover those, and a claim would add an empty row beside the stored one.
#include <string>

namespace muster::store {

/// A row with the name of each such table that is divided.
inline constexpr const char* postgres_divided_tables = R"sql(
SELECT relname FROM pg_class
WHERE oid IN (to_regclass('muster_entities'), to_regclass('muster_reminders'), to_regclass('muster_replies'))
    AND CASE relkind WHEN 'p' THEN relname <> 'muster_entities'
        ELSE EXISTS (SELECT FROM pg_inherits WHERE inhparent = pg_class.oid) END
ORDER BY relname)sql";

/// If `table` is divided, this replaces it and its parts by the table that `definition` creates. That gets
/// all rows, the owner and the grants. It fails if two rows have one key, or if a view depends on the table.
inline std::string postgres_make_plain(const std::string& table, const std::string& definition) {
    return "DO $setup$ DECLARE target text := '" + table + R"sql(';
    attempts integer := 1; former record; granted record; columns text;
BEGIN IF target IN ()sql" +
           postgres_divided_tables + R"sql() THEN
PERFORM set_config('lock_timeout', '1500', true);
EXECUTE format('LOCK TABLE %1$I; CREATE UNLOGGED TABLE muster_copy AS TABLE %1$I', target);
SELECT relowner::regrole AS owner, relacl INTO former FROM pg_class WHERE oid = target::regclass;
EXECUTE (WITH RECURSIVE parts (part) AS (
        SELECT target::regclass::oid UNION SELECT inhrelid FROM pg_inherits, parts WHERE inhparent = part)
    SELECT 'DROP TABLE ' || string_agg(part::regclass::text, ', ') FROM parts);
)sql" + definition +
           R"sql(
SELECT string_agg(quote_ident(attname), ', ') INTO columns FROM pg_attribute
WHERE attrelid = target::regclass AND attnum > 0;
EXECUTE format('INSERT INTO %1$I (%2$s) SELECT %2$s FROM muster_copy', target, columns);
EXECUTE format('DROP TABLE muster_copy; ALTER TABLE %I OWNER TO %s', target, former.owner);
FOR granted IN SELECT * FROM aclexplode(former.relacl) LOOP
    EXECUTE format('GRANT %s ON %I TO %s', granted.privilege_type, target,
        CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
END LOOP;
RAISE WARNING '% was divided, and is now one plain table with the same rows', target;
END IF; END $setup$;
)sql";
}

} // namespace muster::store
