// SPDX-License-Identifier: Apache-2.0
#pragma once
/// muster_apply_3, which runs the calls of a batch. Databases keep the released text of it and
/// of its functions, so that text never changes. A node calls only muster_apply_5, which shares most of these
/// functions. It still creates this procedure, because 0.15.0 requires it.
///
/// No plan rests on statistics or on the predicate of an index. Sequential scans and sorts are disabled, and
/// each lookup in a table with several indexes asks for an order that only one of them has. That is why a
/// lookup of one name is written as a range. A row is then changed by its ctid, or by ON CONFLICT.
#include "postgres_functions_keys.hpp"
#include "postgres_functions_reads.hpp"
#include "postgres_functions_writes.hpp"

namespace muster::store {

/// postgres_steps.hpp describes the arrays. Each function returns its rows as rows.hpp lists them, with two
/// elements per row.
inline constexpr const char* postgres_procedure_3 = R"sql(
-- A step has 3 numbers: its calls, its items, and the actions of those. A call has 4 numbers and 7 texts, an
-- item 4 numbers and 6 texts. `calls` returns how many were committed. If `failure` is set, nothing was
-- committed, and `calls` is the index of the first call of the step that failed.
CREATE OR REPLACE PROCEDURE muster_apply_3(
    steps integer[], numbers bigint[], texts bytea[], item_numbers bigint[], item_texts bytea[],
    INOUT calls integer, INOUT replies bytea[], INOUT failure text)
LANGUAGE plpgsql AS $$
DECLARE
    items integer := 0;
    kind bigint;
    part bytea[];
    element bytea;
    reply_bytes bigint := 0;
    ignored text;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        COMMIT;
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    END IF;
    IF current_setting('synchronous_commit') NOT IN ('on', 'remote_apply') THEN
        ignored := set_config('synchronous_commit', 'on', true);
    END IF;
    ignored := set_config('lock_timeout', '5', true) || set_config('client_min_messages', 'warning', true)
        || set_config('plan_cache_mode', 'force_generic_plan', true) || set_config('jit', 'off', true)
        || set_config('enable_seqscan', 'off', true) || set_config('enable_sort', 'off', true);
    calls := 0;
    replies := '{}';
    BEGIN
        FOR step IN 1 .. cardinality(steps) BY 3 LOOP
            kind := numbers[calls * 4 + 1];
            IF kind IN (2, 3, 9) THEN
                part := muster_write_3(calls, calls + steps[step] - 1, items, items + steps[step + 1] - 1,
                    steps[step + 2], numbers, texts, item_numbers, item_texts);
            ELSIF kind IN (0, 1, 4, 5, 8, 12) THEN
                part := muster_claim_3(calls, kind, numbers[calls * 4 + 2], numbers[calls * 4 + 3],
                    texts[calls * 7 + 1], texts[calls * 7 + 2], texts[calls * 7 + 3], texts[calls * 7 + 4],
                    texts[calls * 7 + 5], texts[calls * 7 + 6], texts[calls * 7 + 7]);
            ELSIF kind IN (7, 17) THEN
                part := muster_take_3(calls, kind = 17, numbers[calls * 4 + 2], numbers[calls * 4 + 3],
                    numbers[calls * 4 + 4], texts[calls * 7 + 1], texts[calls * 7 + 2], texts[calls * 7 + 3]);
            ELSIF kind IN (11, 18, 19) THEN
                part := muster_list_3(calls, kind, numbers[calls * 4 + 2], numbers[calls * 4 + 3],
                    numbers[calls * 4 + 4], texts[calls * 7 + 1], texts[calls * 7 + 2], texts[calls * 7 + 3],
                    texts[calls * 7 + 4], texts[calls * 7 + 6], texts[calls * 7 + 7]);
            ELSE
                part := muster_read_3(calls, kind, numbers[calls * 4 + 2], numbers[calls * 4 + 3],
                    texts[calls * 7 + 1], texts[calls * 7 + 2], texts[calls * 7 + 3], texts[calls * 7 + 4],
                    items, items + steps[step + 1] - 1, item_numbers, item_texts);
            END IF;
            calls := calls + steps[step];
            items := items + steps[step + 1];
            CONTINUE WHEN part IS NULL;
            FOREACH element IN ARRAY part LOOP
                replies := array_append(replies, element);
                reply_bytes := reply_bytes + coalesce(length(element), 0);
            END LOOP;
            EXIT WHEN reply_bytes >= 8388608;
        END LOOP;
    EXCEPTION WHEN OTHERS THEN
        replies := '{}';
        failure := SQLSTATE || SQLERRM;
    END;
    COMMIT;
END
$$;
)sql";

} // namespace muster::store
