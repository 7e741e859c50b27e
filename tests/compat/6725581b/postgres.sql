-- What `reader write` of 0.15.0 stored: the statements of pg_dump --no-owner --inserts.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE PROCEDURE public.muster_apply_3(IN steps integer[], IN numbers bigint[], IN texts bytea[], IN item_numbers bigint[], IN item_texts bytea[], INOUT calls integer, INOUT replies bytea[], INOUT failure text)
    LANGUAGE plpgsql
    AS $$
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
CREATE PROCEDURE public.muster_apply_5(IN steps integer[], IN numbers bigint[], IN texts bytea[], IN item_numbers bigint[], IN item_texts bytea[], INOUT calls integer, INOUT replies bytea[], INOUT failure text)
    LANGUAGE plpgsql
    AS $$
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
                part := muster_write_5(calls, calls + steps[step] - 1, items, items + steps[step + 1] - 1,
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
            ELSIF kind = 16 THEN
                part := muster_find_5(calls, texts[calls * 7 + 1], texts[calls * 7 + 2], texts[calls * 7 + 3],
                    texts[calls * 7 + 4], items, items + steps[step + 1] - 1, item_texts);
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
CREATE FUNCTION public.muster_claim_3(call bigint, c_kind bigint, c_number bigint, c_time bigint, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, c_fence bytea, c_name bytea, c_value bytea) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    r record;
    part bytea[];
    target tid;
BEGIN
    IF c_kind IN (1, 12) THEN -- load
        INSERT INTO muster_entities AS e (cluster, data_center, type, key, fence)
        VALUES (c_cluster, c_data_center, c_type, c_key, c_fence)
        ON CONFLICT (key, type, data_center, cluster) DO UPDATE
        SET fence = c_fence, sequence = -1,
            prior_fence = e.fence, prior_version = e.version, prior_sequence = e.sequence
        WHERE e.fence < c_fence;
        IF FOUND AND c_name <> '' THEN
            DELETE FROM muster_entities
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND prior_fence = '' AND version = 0 AND EXISTS (SELECT FROM muster_entities
                    WHERE (key, data_center, cluster) = (c_name, c_data_center, c_cluster)
                        AND type = 'muster.shards' AND fence > c_fence);
        END IF;
        IF c_kind = 1 THEN
            SELECT ARRAY[int8send(call) || int8send(version) || int8send(0), state]
            INTO part FROM muster_entities
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND fence = c_fence;
        ELSE
            SELECT ARRAY[
                int8send(call) || int8send(version)
                    || int8send(coalesce(CASE WHEN shape_version = version THEN shape END, 0)),
                state,
                int8send(call) || int8send((SELECT count(*) FROM (
                    SELECT FROM muster_reminders
                    WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                        AND name >= decode('ff', 'hex') || 'send' AND name < decode('ff', 'hex') || 'sene'
                    ORDER BY name LIMIT 1024) sends))
                || int8send(coalesce((
                    SELECT 1 FROM muster_replies
                    WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    ORDER BY name LIMIT 1), 0)),
                NULL]
            INTO part FROM muster_entities
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND fence = c_fence;
        END IF;
        IF FOUND THEN RETURN part; END IF;
    ELSIF c_kind IN (4, 5) THEN -- set, clear a reminder
        UPDATE muster_entities SET sequence = greatest(sequence, c_number)
        WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
            AND fence = c_fence;
        IF FOUND THEN
            SELECT ctid INTO target FROM muster_reminders
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND name BETWEEN c_name AND c_name AND (fence <> c_fence OR sequence < c_number)
            ORDER BY name LIMIT 1 FOR UPDATE;
            IF FOUND THEN DELETE FROM muster_reminders WHERE ctid = target; END IF;
            IF c_kind = 4 THEN
                INSERT INTO muster_reminders
                VALUES (c_cluster, c_data_center, c_type, c_key, c_name,
                        c_fence, c_number, c_time, c_time, c_value)
                ON CONFLICT DO NOTHING;
            END IF;
            RETURN NULL;
        END IF;
    ELSIF c_kind = 8 THEN -- release
        DELETE FROM muster_entities
        WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
            AND fence = c_fence AND version = 0 AND prior_sequence = -1
            AND prior_fence < substr(c_fence, 1, 24)
            AND (SELECT name FROM muster_reminders
                 WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                 ORDER BY name LIMIT 1) IS NULL;
        IF FOUND THEN -- only an owner's first release locks the shard's row
            INSERT INTO muster_entities AS e (cluster, data_center, type, key, fence)
            SELECT c_cluster, c_data_center, 'muster.shards', c_name, substr(c_fence, 1, 24)
            WHERE NOT EXISTS (SELECT FROM muster_entities
                WHERE (key, data_center, cluster) = (c_name, c_data_center, c_cluster)
                    AND type = 'muster.shards' AND fence >= substr(c_fence, 1, 24))
            ON CONFLICT (key, type, data_center, cluster)
            DO UPDATE SET fence = greatest(e.fence, excluded.fence);
        END IF;
        RETURN NULL;
    ELSE -- generation
        LOOP
            SELECT generation INTO r FROM muster_generations
            WHERE (cluster, identity) = (c_cluster, c_key) FOR UPDATE;
            EXIT WHEN FOUND;
            INSERT INTO muster_generations
            SELECT c_cluster, c_key, coalesce(max(generation), 0) + 1
            FROM muster_generations WHERE cluster = c_cluster
            ON CONFLICT DO NOTHING;
        END LOOP;
        RETURN ARRAY[int8send(call) || int8send(r.generation) || int8send(0), NULL];
    END IF;
    RETURN muster_refuse_3(call, c_kind, 0, -1, false, c_cluster, c_data_center, c_type, c_key, c_fence);
END
$$;
CREATE FUNCTION public.muster_erase_3(c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, c_version bigint, c_message bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    ff CONSTANT bytea := decode('ff', 'hex');
    targets tid[];
BEGIN
    targets := ARRAY(
        SELECT e.ctid
        FROM (VALUES ('', ff || 'reply'), (ff || 'replz', ff || 'send'),
                     (ff || 'sene', decode(repeat('ff', 256), 'hex'))) names (low, high), LATERAL (
            SELECT ctid FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (c_cluster, c_data_center, c_type, c_key)
                AND name >= low AND name < high ORDER BY name FOR UPDATE) e);
    DELETE FROM muster_reminders WHERE ctid = ANY (targets);
    targets := ARRAY(
        SELECT ctid FROM muster_reminders
        WHERE (cluster, data_center, type, key) = (c_cluster, c_data_center, c_type, c_key)
            AND name >= ff || 'reply' AND name < ff || 'replz' AND message <> c_message
        ORDER BY name FOR UPDATE);
    UPDATE muster_reminders SET message = c_message WHERE ctid = ANY (targets);
    LOOP -- an earlier erase marker. A poll may replace it while this waits for its lock.
        targets := ARRAY(
            SELECT ctid FROM muster_replies
            WHERE (cluster, data_center, type, key) = (c_cluster, c_data_center, c_type, c_key)
                AND name < ff ORDER BY name);
        EXIT WHEN targets = '{}';
        DELETE FROM muster_replies WHERE ctid = ANY (targets);
    END LOOP;
    PERFORM muster_scrub_3(c_cluster, c_data_center, c_type, c_key, ff, c_version, c_message);
END
$$;
CREATE FUNCTION public.muster_find_5(call bigint, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, first_item integer, last_item integer, item_texts bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        WITH marker AS MATERIALIZED (
            SELECT sequence, message FROM muster_replies
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND name < decode('ff', 'hex') ORDER BY name LIMIT 1)
        SELECT unnest(ARRAY[int8send(call) || int8send(e.sequence) || int8send(e.due) || e.name,
                            coalesce((SELECT message FROM marker WHERE sequence > e.sequence), e.message)])
        FROM generate_series(first_item, last_item) i, LATERAL (
            SELECT name, sequence, due, message FROM muster_replies
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
            ORDER BY name LIMIT 1) e);
END
$$;
CREATE FUNCTION public.muster_list_3(call bigint, c_kind bigint, count_max bigint, c_wake_by bigint, c_from bigint, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, c_name bytea, c_end bytea) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    stop_key bytea;
    stop_at bigint;
    bytes bigint := 0;
    replies bytea[];
    r record;
BEGIN
    IF c_kind = 11 THEN -- the keys that have a state
        SELECT key INTO stop_key FROM muster_entities WHERE key > c_key AND key < c_end
        ORDER BY key LIMIT 1 OFFSET 50000;
        FOR r IN SELECT version, octet_length(state) AS size, key FROM muster_entities
                 WHERE key >= c_key AND key < coalesce(stop_key, c_end) AND octet_length(state) >= 0
                     AND (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                 ORDER BY key LIMIT count_max + 1
        LOOP
            replies := array_append(replies,
                int8send(call) || int8send(r.version) || int8send(r.size) || r.key);
            replies := array_append(replies, NULL);
        END LOOP;
        IF stop_key IS NULL THEN RETURN replies; END IF;
        RETURN replies || ARRAY[int8send(call) || int8send(-1) || int8send(0) || stop_key, NULL];
    ELSIF c_kind = 18 THEN -- the upcoming rows
        SELECT wake_at INTO stop_at FROM muster_reminders
        WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
            AND wake_at > c_from AND wake_at <= c_wake_by ORDER BY wake_at LIMIT 1 OFFSET 10000;
        FOR r IN SELECT *, substr(name, 1, 5) = decode('ff', 'hex') || 'send' AND (
                         SELECT true FROM muster_reminders
                         WHERE (key, type, data_center, cluster) = (e.key, c_type, c_data_center, c_cluster)
                             AND name >= substr(e.name, 1, 21) AND name < e.name
                         ORDER BY name DESC LIMIT 1) AS is_behind
                 FROM (
                     SELECT * FROM (
                         SELECT wake_at, key, name, sequence, due, message FROM muster_reminders
                         WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                             AND wake_at >= c_from AND wake_at <= coalesce(stop_at - 1, c_wake_by)
                         ORDER BY wake_at OFFSET 0) due
                     WHERE (wake_at, key, name) >= (c_from, c_key, c_name)
                         AND substr(name, 1, 6) <> decode('ff', 'hex') || 'reply'
                     ORDER BY wake_at, key, name LIMIT count_max + 1) e
        LOOP
            IF count_max = 0 OR bytes >= 4194304 THEN
                RETURN replies ||
                    ARRAY[int8send(call) || int8send(-1) || int8send(r.wake_at) || r.name, r.key];
            END IF;
            count_max := count_max - 1;
            CONTINUE WHEN r.is_behind;
            replies := array_append(replies, int8send(call) || int8send(0) || int8send(0) || r.key);
            replies := array_append(replies, NULL);
            replies := array_append(replies,
                int8send(call) || int8send(r.sequence) || int8send(r.due) || r.name);
            replies := array_append(replies, r.message);
            bytes := bytes + length(r.message);
        END LOOP;
        IF stop_at IS NULL THEN RETURN replies; END IF;
        RETURN replies || ARRAY[int8send(call) || int8send(-1) || int8send(stop_at), ''];
    END IF;
    c_type := ''; -- the overdue types. The condition on wake_at admits the partial index.
    LOOP
        SELECT type INTO c_type FROM muster_reminders
        WHERE (cluster, data_center) = (c_cluster, c_data_center) AND type >= c_type
            AND wake_at <= 9223372036854775807 ORDER BY type, wake_at LIMIT 1;
        EXIT WHEN NOT FOUND;
        SELECT wake_at INTO stop_at FROM (
            SELECT wake_at, name FROM muster_reminders
            WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type) AND wake_at <= c_wake_by
            ORDER BY wake_at LIMIT 1001) e
        WHERE substr(name, 1, 6) <> decode('ff', 'hex') || 'reply' LIMIT 1;
        IF FOUND THEN
            replies := replies || ARRAY[int8send(call) || int8send(0) || int8send(stop_at) || c_type, NULL];
        END IF;
        c_type := c_type || decode('00', 'hex');
    END LOOP;
    RETURN replies;
END
$$;
CREATE FUNCTION public.muster_lock_3(first_item integer, last_item integer, actions integer, skipped bigint[], item_numbers bigint[], item_texts bytea[]) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT e.ctid FROM generate_series(first_item, last_item) i, LATERAL (
            SELECT ctid FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                       item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
            ORDER BY name LIMIT 1 FOR UPDATE) e
        WHERE item_numbers[i * 4 + 1] & actions <> 0 AND item_numbers[i * 4 + 2] <> ALL (skipped));
END
$$;
CREATE FUNCTION public.muster_lock_5(first_item integer, last_item integer, actions integer, applies boolean[], item_numbers bigint[], item_texts bytea[]) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT e.ctid FROM generate_series(first_item, last_item) i, LATERAL (
            SELECT ctid FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                       item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
            ORDER BY name LIMIT 1 FOR UPDATE) e
        WHERE item_numbers[i * 4 + 1] & actions <> 0 AND applies[item_numbers[i * 4 + 2]]);
END
$$;
CREATE FUNCTION public.muster_page_3(call bigint, bytes_left bigint, reminders_left bigint, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, first_item integer, last_item integer, item_numbers bigint[], item_texts bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    low_due bigint; high_due bigint; low bytea; high bytea;
    sender bytea; senders_left bigint; rows_left bigint;
    replies bytea[];
    r record;
BEGIN
    FOR i IN first_item .. last_item LOOP
        low := item_texts[i * 6 + 5];
        IF item_numbers[i * 4 + 1] = 1 THEN
            CONTINUE WHEN reminders_left = 0;
            low_due := item_numbers[i * 4 + 3];
            high_due := item_numbers[i * 4 + 4];
            FOR r IN SELECT * FROM (
                         SELECT name, sequence, due, message FROM muster_reminders
                         WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                             AND due >= low_due AND due <= coalesce((
                                 SELECT due FROM muster_reminders
                                 WHERE (key, type, data_center, cluster)
                                         = (c_key, c_type, c_data_center, c_cluster)
                                     AND due > low_due AND due <= high_due
                                     AND substr(name, 1, 6) <> decode('ff', 'hex') || 'reply'
                                     AND substr(name, 1, 5) <> decode('ff', 'hex') || 'send'
                                 ORDER BY due LIMIT 1 OFFSET reminders_left - 1), high_due)
                         ORDER BY due OFFSET 0) e
                     WHERE (due > low_due OR name >= low)
                         AND substr(name, 1, 6) <> decode('ff', 'hex') || 'reply'
                         AND substr(name, 1, 5) <> decode('ff', 'hex') || 'send'
                     ORDER BY due, name LIMIT reminders_left
            LOOP
                replies := array_append(replies, int8send(call) || int8send(r.sequence) || int8send(r.due)
                                                 || r.name);
                replies := array_append(replies, r.message);
                reminders_left := reminders_left - 1;
                bytes_left := bytes_left - length(r.message);
                IF bytes_left <= 0 THEN RETURN replies; END IF;
            END LOOP;
            CONTINUE;
        END IF;
        high := item_texts[i * 6 + 6];
        senders_left := item_numbers[i * 4 + 3];
        sender := '';
        <<senders>>
        WHILE senders_left > 0 LOOP
            FOR r IN SELECT name, sequence, due, message FROM muster_reminders
                     WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                         AND name >= low AND name < high ORDER BY name
            LOOP
                IF substr(r.name, 1, 21) <> sender THEN
                    EXIT senders WHEN senders_left = 0;
                    sender := substr(r.name, 1, 21);
                    senders_left := senders_left - 1;
                    rows_left := item_numbers[i * 4 + 4];
                ELSIF rows_left = 0 THEN -- skip the sender's other rows
                    low := sender || decode(repeat('ff', 235), 'hex');
                    CONTINUE senders;
                END IF;
                replies := array_append(replies, int8send(call) || int8send(r.sequence) || int8send(r.due)
                                                 || r.name);
                replies := array_append(replies, r.message);
                rows_left := rows_left - 1;
                bytes_left := bytes_left - length(r.message);
                IF bytes_left <= 0 THEN RETURN replies; END IF;
            END LOOP;
            EXIT;
        END LOOP;
    END LOOP;
    RETURN replies;
END
$$;
CREATE PROCEDURE public.muster_poll_4(IN numbers bigint[], IN texts bytea[], INOUT calls integer, INOUT replies bytea[], INOUT failure text)
    LANGUAGE plpgsql
    AS $$
DECLARE
    send_front CONSTANT bytea := decode('ff', 'hex') || 'send';
    reply_front CONSTANT bytea := decode('ff', 'hex') || 'reply';
    count_max bigint; c_now bigint; c_retry_at bigint; c_expired_by bigint; c_replies_wake_at bigint;
    c_cluster bytea; c_data_center bytea; c_type bytea;
    taken tid[]; expired tid[]; unexpired tid[]; parked tid[];
    swept integer;
    ignored text;
    r record;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        COMMIT;
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    END IF;
    ignored := set_config('synchronous_commit', 'off', true)
        || set_config('lock_timeout', '5', true) || set_config('client_min_messages', 'warning', true)
        || set_config('plan_cache_mode', 'force_generic_plan', true) || set_config('jit', 'off', true)
        || set_config('enable_seqscan', 'off', true) || set_config('enable_sort', 'off', true);
    calls := 0;
    replies := '{}';
    BEGIN
        WHILE calls * 5 < cardinality(numbers) AND cardinality(replies) < 16384 LOOP
            count_max := numbers[calls * 5 + 1]; c_now := numbers[calls * 5 + 2];
            c_retry_at := numbers[calls * 5 + 3]; c_expired_by := numbers[calls * 5 + 4];
            c_replies_wake_at := numbers[calls * 5 + 5];
            c_cluster := texts[calls * 3 + 1]; c_data_center := texts[calls * 3 + 2];
            c_type := texts[calls * 3 + 3];
            taken := '{}'; expired := '{}'; unexpired := '{}'; parked := '{}'; swept := 0;
            PERFORM muster_take_3(calls, true, 0, c_expired_by, 0, c_cluster, c_data_center, c_type);
            FOR r IN SELECT ctid, key, name, due, substr(name, 1, 5) = send_front AND (
                             SELECT true FROM muster_reminders
                             WHERE (key, type, data_center, cluster)
                                     = (e.key, c_type, c_data_center, c_cluster)
                                 AND name >= substr(e.name, 1, 21) AND name < e.name
                             ORDER BY name DESC LIMIT 1 FOR KEY SHARE SKIP LOCKED) AS is_behind
                     FROM (SELECT ctid, key, name, due FROM muster_reminders
                           WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                               AND wake_at <= c_now AND count_max > 0
                           ORDER BY wake_at FOR UPDATE SKIP LOCKED) e
            LOOP
                IF substr(r.name, 1, 6) = reply_front THEN
                    IF r.due <= c_expired_by THEN
                        expired := array_append(expired, r.ctid);
                    ELSE
                        unexpired := array_append(unexpired, r.ctid);
                    END IF;
                    swept := swept + 1;
                ELSIF r.is_behind THEN
                    parked := array_append(parked, r.ctid);
                    swept := swept + 2;
                ELSE
                    taken := array_append(taken, r.ctid);
                    replies := array_append(replies,
                        int8send(calls::bigint) || int8send(0) || int8send(0) || r.key);
                    replies := array_append(replies, r.name);
                END IF;
                EXIT WHEN swept >= 8192 OR cardinality(taken) >= count_max;
            END LOOP;
            IF swept > 0 THEN
                DELETE FROM muster_reminders WHERE ctid = ANY (expired);
                UPDATE muster_reminders SET wake_at = greatest(due, c_replies_wake_at)
                WHERE ctid = ANY (unexpired);
                UPDATE muster_reminders
                SET wake_at = greatest(due, least(c_now, 9223372036851175807) + 3600000)
                WHERE ctid = ANY (parked);
            END IF;
            IF swept >= 8192 THEN -- the rows that fell due last need not wait for the rest of the sweep
                FOR r IN SELECT ctid, key, name FROM (
                             SELECT ctid, key, name FROM muster_reminders
                             WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                                 AND wake_at <= c_now ORDER BY wake_at DESC LIMIT 4096) e
                         WHERE substr(name, 1, 6) <> reply_front AND CASE
                             WHEN substr(name, 1, 5) = send_front THEN (
                                 SELECT true FROM muster_reminders
                                 WHERE (key, type, data_center, cluster)
                                         = (e.key, c_type, c_data_center, c_cluster)
                                     AND name >= substr(e.name, 1, 21) AND name < e.name
                                 ORDER BY name DESC LIMIT 1) END IS NULL
                LOOP
                    EXIT WHEN cardinality(taken) >= count_max;
                    CONTINUE WHEN r.ctid = ANY (taken);
                    PERFORM FROM muster_reminders WHERE ctid = r.ctid FOR UPDATE SKIP LOCKED;
                    CONTINUE WHEN NOT FOUND;
                    taken := array_append(taken, r.ctid);
                    replies := array_append(replies,
                        int8send(calls::bigint) || int8send(0) || int8send(0) || r.key);
                    replies := array_append(replies, r.name);
                END LOOP;
            END IF;
            IF taken <> '{}' THEN
                UPDATE muster_reminders SET wake_at = greatest(due, c_retry_at),
                    due = CASE WHEN due = 0 AND substr(name, 1, 5) <> send_front THEN 1 ELSE due END
                WHERE ctid = ANY (taken);
            END IF;
            calls := calls + 1;
        END LOOP;
    EXCEPTION WHEN OTHERS THEN
        replies := '{}';
        failure := SQLSTATE || SQLERRM;
    END;
    COMMIT;
END
$$;
CREATE FUNCTION public.muster_read_3(call bigint, c_kind bigint, c_number bigint, c_time bigint, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, first_item integer, last_item integer, item_numbers bigint[], item_texts bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    ff CONSTANT bytea := decode('ff', 'hex');
    replies bytea[];
    r record;
BEGIN
    IF c_kind = 13 THEN
        RETURN muster_page_3(call, c_number, c_time, c_cluster, c_data_center, c_type, c_key,
                             first_item, last_item, item_numbers, item_texts);
    ELSIF c_kind = 6 THEN -- the due rows
        FOR r IN SELECT name, sequence, due, message FROM muster_reminders
                 WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                     AND due <= c_time ORDER BY due
        LOOP
            replies := array_append(replies,
                int8send(call) || int8send(r.sequence) || int8send(r.due) || r.name);
            replies := array_append(replies, r.message);
        END LOOP;
    ELSIF c_kind = 15 THEN -- the recent replies
        FOR r IN SELECT name, sequence, due, message FROM muster_reminders
                 WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                     AND name >= ff || 'reply' AND name < ff || 'replz' ORDER BY name
        LOOP
            replies := array_append(replies,
                int8send(call) || int8send(r.sequence) || int8send(r.due) || r.name);
            replies := array_append(replies, r.message);
        END LOOP;
    ELSIF c_kind = 16 THEN -- the archived replies that the items name
        FOR r IN WITH marker AS (
                     SELECT sequence, message FROM muster_replies
                     WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                         AND name < ff ORDER BY name LIMIT 1)
                 SELECT e.name, e.sequence, e.due,
                     coalesce((SELECT message FROM marker WHERE sequence > e.sequence), e.message) AS message
                 FROM generate_series(first_item, last_item) i, LATERAL (
                     SELECT name, sequence, due, message FROM muster_replies
                     WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                         AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
                     ORDER BY name LIMIT 1) e
        LOOP
            replies := array_append(replies,
                int8send(call) || int8send(r.sequence) || int8send(r.due) || r.name);
            replies := array_append(replies, r.message);
        END LOOP;
    ELSIF c_kind = 14 THEN -- count, up to c_number in each range of names
        SELECT count(*) AS total, count(*) FILTER (WHERE low = ff || 'reply') AS kept,
            count(*) FILTER (WHERE low = ff || 'send') AS sends,
            coalesce(sum(size) FILTER (WHERE low = ff || 'send'), 0) AS send_bytes,
            (SELECT count(*) FROM (
                SELECT FROM muster_replies
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND name >= ff ORDER BY name LIMIT c_number) archive) AS archived
        INTO r
        FROM (VALUES ('', ff || 'reply'), (ff || 'reply', ff || 'replz'), (ff || 'replz', ff || 'send'),
                     (ff || 'send', ff || 'sene'), (ff || 'sene', decode(repeat('ff', 256), 'hex')))
            names (low, high), LATERAL (
            SELECT octet_length(message) AS size FROM muster_reminders
            WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                AND name >= low AND name < high ORDER BY name LIMIT c_number) e;
        replies := ARRAY[
            int8send(call) || int8send(r.sends) || int8send(r.send_bytes), NULL,
            int8send(call) || int8send(r.total - r.sends - r.kept) || int8send(r.kept + r.archived), NULL];
    ELSE -- the state, without a claim
        SELECT ARRAY[int8send(call) || int8send(version) || int8send(0), state] INTO replies
        FROM muster_entities
        WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster);
    END IF;
    RETURN replies;
END
$$;
CREATE FUNCTION public.muster_refuse_3(call bigint, c_kind bigint, c_version bigint, c_base bigint, sends_changed boolean, c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, c_fence bytea) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    verdict bigint := 0; -- 0 fenced, 1 sends changed, 2 row behind
    r record;
BEGIN
    -- The lock makes the commit wait for standbys, also if the write was only a repetition.
    SELECT fence, version, prior_fence,
        CASE WHEN c_kind IN (4, 5) THEN prior_sequence ELSE prior_version END AS prior
    INTO r FROM muster_entities
    WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster) FOR UPDATE;
    IF r.fence IS DISTINCT FROM c_fence THEN
        IF c_base >= 0 AND coalesce(r.fence < c_fence, true) THEN verdict := 2; END IF;
    ELSIF c_kind IN (2, 3, 9) AND r.version >= c_version THEN
        RETURN NULL;
    ELSIF r.version < c_base THEN
        verdict := 2;
    ELSIF sends_changed THEN
        verdict := 1;
    ELSE -- its own claim, or its previous commit, was committed only just now
        RAISE serialization_failure;
    END IF;
    RETURN ARRAY[int8send(-1 - call) || int8send(coalesce(r.prior, -1)) || int8send(verdict)
                 || coalesce(r.prior_fence, ''), NULL];
END
$$;
CREATE FUNCTION public.muster_scrub_3(c_cluster bytea, c_data_center bytea, c_type bytea, c_key bytea, c_from bytea, c_version bigint, c_message bytea) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    targets tid[] := '{}';
    r record;
BEGIN
    FOR r IN SELECT ctid, name FROM muster_replies
             WHERE (cluster, data_center, type, key) = (c_cluster, c_data_center, c_type, c_key)
                 AND name >= c_from ORDER BY name LIMIT 8193
    LOOP
        IF cardinality(targets) < 8192 THEN
            targets := array_append(targets, r.ctid);
        ELSE
            INSERT INTO muster_replies VALUES (c_cluster, c_data_center, c_type, c_key,
                decode('00', 'hex') || r.name, c_version, -9223372036854775807, c_message);
        END IF;
    END LOOP;
    UPDATE muster_replies SET message = c_message
    WHERE ctid = ANY (targets) AND sequence < c_version AND message <> c_message;
END
$$;
CREATE FUNCTION public.muster_take_3(call bigint, sweeps boolean, count_max bigint, c_now bigint, c_retry_at bigint, c_cluster bytea, c_data_center bytea, c_type bytea) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    taken tid[] := '{}';
    expired tid[] := '{}';
    parked tid[] := '{}';
    swept integer := 0;
    replies bytea[];
    marker record;
    r record;
BEGIN
    IF sweeps THEN
        DELETE FROM muster_replies WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM muster_replies
            WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                AND due > -9223372036854775807 AND due <= c_now
            ORDER BY due LIMIT 8192 FOR UPDATE SKIP LOCKED));
        SELECT ctid, key, name, sequence, message INTO marker FROM muster_replies -- an erase marker
        WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
            AND due <= -9223372036854775807 ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED;
        IF FOUND THEN
            DELETE FROM muster_replies WHERE ctid = marker.ctid;
            IF get_byte(marker.name, 0) = 0 THEN -- otherwise a reply, which has expired
                PERFORM muster_scrub_3(c_cluster, c_data_center, c_type, marker.key, substr(marker.name, 2),
                                       marker.sequence, marker.message);
            END IF;
        END IF;
    END IF;
    IF count_max = 0 THEN RETURN NULL; END IF;
    FOR r IN SELECT ctid, key, sweeps AND substr(name, 1, 6) = decode('ff', 'hex') || 'reply' AS is_reply,
                 sweeps AND substr(name, 1, 5) = decode('ff', 'hex') || 'send' AND (
                     SELECT true FROM muster_reminders
                     WHERE (key, type, data_center, cluster) = (e.key, c_type, c_data_center, c_cluster)
                         AND name >= substr(e.name, 1, 21) AND name < e.name
                     ORDER BY name DESC LIMIT 1 FOR KEY SHARE SKIP LOCKED) AS is_behind
             FROM (SELECT ctid, key, name FROM muster_reminders
                   WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                       AND wake_at <= c_now
                   ORDER BY wake_at FOR UPDATE SKIP LOCKED) e
    LOOP
        IF r.is_reply THEN
            expired := array_append(expired, r.ctid);
            swept := swept + 1;
        ELSIF r.is_behind THEN
            parked := array_append(parked, r.ctid);
            swept := swept + 2;
        ELSE
            taken := array_append(taken, r.ctid);
            replies := array_append(replies, int8send(call) || int8send(0) || int8send(0) || r.key);
            replies := array_append(replies, NULL);
        END IF;
        EXIT WHEN swept >= 8192 OR cardinality(taken) >= count_max;
    END LOOP;
    IF swept > 0 THEN
        DELETE FROM muster_reminders WHERE ctid = ANY (expired);
        UPDATE muster_reminders SET wake_at = greatest(due, least(c_now, 9223372036851175807) + 3600000)
        WHERE ctid = ANY (parked);
    END IF;
    IF swept >= 8192 THEN -- the rows that fell due last need not wait for the rest of the sweep
        FOR r IN SELECT ctid, key FROM (
                     SELECT ctid, key, name FROM muster_reminders
                     WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                         AND wake_at <= c_now ORDER BY wake_at DESC LIMIT 4096) e
                 WHERE substr(name, 1, 6) <> decode('ff', 'hex') || 'reply' AND CASE
                     WHEN substr(name, 1, 5) = decode('ff', 'hex') || 'send' THEN (
                         SELECT true FROM muster_reminders
                         WHERE (key, type, data_center, cluster) = (e.key, c_type, c_data_center, c_cluster)
                             AND name >= substr(e.name, 1, 21) AND name < e.name
                         ORDER BY name DESC LIMIT 1) END IS NULL
        LOOP
            EXIT WHEN cardinality(taken) >= count_max;
            CONTINUE WHEN r.ctid = ANY (taken);
            PERFORM FROM muster_reminders WHERE ctid = r.ctid FOR UPDATE SKIP LOCKED;
            CONTINUE WHEN NOT FOUND;
            taken := array_append(taken, r.ctid);
            replies := array_append(replies, int8send(call) || int8send(0) || int8send(0) || r.key);
            replies := array_append(replies, NULL);
        END LOOP;
    END IF;
    IF replies IS NULL THEN RETURN NULL; END IF;
    UPDATE muster_reminders SET wake_at = greatest(due, c_retry_at),
        due = CASE WHEN sweeps AND due = 0 AND substr(name, 1, 5) <> decode('ff', 'hex') || 'send'
                   THEN 1 ELSE due END
    WHERE ctid = ANY (taken);
    RETURN replies;
END
$$;
CREATE FUNCTION public.muster_write_3(first_call integer, last_call integer, first_item integer, last_item integer, actions integer, numbers bigint[], texts bytea[], item_numbers bigint[], item_texts bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    skipped bigint[] := '{}';
    written integer[];
    consumed tid[];
    targets tid[];
    affected integer;
    replies bytea[];
    r record;
BEGIN
    IF actions = 0 THEN -- the UPDATE below, without the cost of RETURNING. That one then sees repetitions.
        UPDATE muster_entities e SET version = numbers[i * 4 + 2],
            state = CASE WHEN numbers[i * 4 + 1] = 9 THEN e.state ELSE texts[i * 7 + 7] END,
            shape = CASE WHEN numbers[i * 4 + 1] <> 9 THEN numbers[i * 4 + 4]
                         WHEN e.shape_version = e.version THEN e.shape END,
            shape_version = numbers[i * 4 + 2]
        FROM generate_series(first_call, last_call) i
        WHERE e.key = ANY (ARRAY[texts[i * 7 + 4]])
            AND (e.type, e.data_center, e.cluster) = (texts[i * 7 + 3], texts[i * 7 + 2], texts[i * 7 + 1])
            AND e.fence = texts[i * 7 + 5] AND e.version < numbers[i * 4 + 2]
            AND e.version >= numbers[i * 4 + 3];
        GET DIAGNOSTICS affected = ROW_COUNT;
        IF affected > last_call - first_call THEN RETURN NULL; END IF;
    ELSIF actions & 8 <> 0 THEN -- consume: no other send lies between the item's value and its name
        SELECT array_agg(e.ctid) FILTER (WHERE item_numbers[i * 4 + 1] & 8 <> 0),
            coalesce(array_agg(item_numbers[i * 4 + 2]) FILTER (
                WHERE coalesce(e.name <> item_texts[i * 6 + 5], item_numbers[i * 4 + 1] & 8 <> 0)), '{}')
        INTO consumed, skipped
        FROM generate_series(first_item, last_item) i LEFT JOIN LATERAL (
            SELECT ctid, name FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                       item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                AND name BETWEEN item_texts[i * 6 + 6] AND item_texts[i * 6 + 5]
            ORDER BY name LIMIT 1) e ON true
        WHERE item_numbers[i * 4 + 1] & 24 <> 0;
    END IF;
    WITH changed AS (
        UPDATE muster_entities e SET version = numbers[i * 4 + 2],
            state = CASE WHEN numbers[i * 4 + 1] = 9 THEN e.state ELSE texts[i * 7 + 7] END,
            shape = CASE WHEN numbers[i * 4 + 1] <> 9 THEN numbers[i * 4 + 4]
                         WHEN e.shape_version = e.version THEN e.shape END,
            shape_version = numbers[i * 4 + 2]
        FROM generate_series(first_call, last_call) i
        WHERE e.key = ANY (ARRAY[texts[i * 7 + 4]])
            AND (e.type, e.data_center, e.cluster) = (texts[i * 7 + 3], texts[i * 7 + 2], texts[i * 7 + 1])
            AND e.fence = texts[i * 7 + 5] AND e.version < numbers[i * 4 + 2]
            AND e.version >= numbers[i * 4 + 3] AND i <> ALL (skipped)
        RETURNING i)
    SELECT array_agg(i) INTO written FROM changed;
    IF written IS NULL OR cardinality(written) <= last_call - first_call THEN
        FOR i IN first_call .. last_call LOOP
            CONTINUE WHEN i = ANY (written);
            replies := replies || muster_refuse_3(i, numbers[i * 4 + 1], numbers[i * 4 + 2],
                numbers[i * 4 + 3], i = ANY (skipped), texts[i * 7 + 1], texts[i * 7 + 2], texts[i * 7 + 3],
                texts[i * 7 + 4], texts[i * 7 + 5]);
            skipped := array_append(skipped, i::bigint);
        END LOOP;
    END IF;
    IF actions = 0 THEN RETURN replies; END IF;
    IF actions & 128 <> 0 THEN -- erase
        PERFORM muster_erase_3(item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3],
                               item_texts[i * 6 + 4], numbers[item_numbers[i * 4 + 2] * 4 + 2],
                               item_texts[i * 6 + 6])
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] & 128 <> 0 AND item_numbers[i * 4 + 2] <> ALL (skipped);
    END IF;
    IF actions & 8 <> 0 AND skipped = '{}' THEN
        DELETE FROM muster_reminders WHERE ctid = ANY (consumed);
        GET DIAGNOSTICS affected = ROW_COUNT;
        -- A row that was postponed or parked meanwhile has another ctid.
        IF affected = cardinality(consumed) THEN actions := actions - 8; END IF;
    END IF;
    IF actions & 12 <> 0 THEN -- remove
        targets := muster_lock_3(first_item, last_item, actions & 12, skipped, item_numbers, item_texts);
        DELETE FROM muster_reminders WHERE ctid = ANY (targets);
    END IF;
    IF actions & 2 <> 0 THEN -- set
        INSERT INTO muster_reminders
        SELECT item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3], item_texts[i * 6 + 4],
            item_texts[i * 6 + 5], '', numbers[item_numbers[i * 4 + 2] * 4 + 2], item_numbers[i * 4 + 3],
            item_numbers[i * 4 + 4], item_texts[i * 6 + 6]
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] = 2 AND item_numbers[i * 4 + 2] <> ALL (skipped)
            -- A checked commit brings back no send that the database has lost.
            AND CASE WHEN numbers[item_numbers[i * 4 + 2] * 4 + 3] < 0
                          OR substr(item_texts[i * 6 + 5], 1, 5) <> decode('ff', 'hex') || 'send' THEN true
                ELSE (SELECT true FROM muster_reminders
                      WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                                 item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                          AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
                      ORDER BY name LIMIT 1) END
        ON CONFLICT (key, type, data_center, cluster, name) DO UPDATE
        SET (fence, sequence, due, wake_at, message)
            = (excluded.fence, excluded.sequence, excluded.due, excluded.wake_at, excluded.message);
    END IF;
    IF actions & 1 <> 0 THEN -- send
        INSERT INTO muster_reminders
        SELECT item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3], item_texts[i * 6 + 4],
            item_texts[i * 6 + 5], '', numbers[item_numbers[i * 4 + 2] * 4 + 2], item_numbers[i * 4 + 3],
            item_numbers[i * 4 + 4], item_texts[i * 6 + 6]
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] = 1 AND item_numbers[i * 4 + 2] <> ALL (skipped)
        ON CONFLICT DO NOTHING;
    END IF;
    IF actions & 64 <> 0 THEN -- archive
        targets := muster_lock_3(first_item, last_item, 64, skipped, item_numbers, item_texts);
        WITH moved AS (DELETE FROM muster_reminders WHERE ctid = ANY (targets)
                       RETURNING cluster, data_center, type, key, name, sequence, due, message)
        INSERT INTO muster_replies TABLE moved
        ON CONFLICT (key, type, data_center, cluster, name) DO UPDATE
        SET (sequence, due, message) = (excluded.sequence, excluded.due, excluded.message);
    END IF;
    IF actions & 32 <> 0 THEN -- wake the first send of the item's sender; no name reaches 256 bytes
        FOR r IN SELECT e.ctid, item_numbers[i * 4 + 4] AS wake_at
                 FROM generate_series(first_item, last_item) i, LATERAL (
                     SELECT ctid, wake_at FROM muster_reminders
                     WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                                item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                         AND name BETWEEN substr(item_texts[i * 6 + 5], 1, 21)
                             AND substr(item_texts[i * 6 + 5], 1, 21) || decode(repeat('ff', 235), 'hex')
                     ORDER BY name LIMIT 1) e
                 WHERE item_numbers[i * 4 + 1] & 32 <> 0 AND item_numbers[i * 4 + 2] <> ALL (skipped)
                     AND e.wake_at > item_numbers[i * 4 + 4]
        LOOP
            UPDATE muster_reminders SET wake_at = greatest(due, r.wake_at) WHERE ctid = r.ctid;
        END LOOP;
    END IF;
    RETURN replies;
END
$$;
CREATE FUNCTION public.muster_write_5(first_call integer, last_call integer, first_item integer, last_item integer, actions integer, numbers bigint[], texts bytea[], item_numbers bigint[], item_texts bytea[]) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    applies boolean[] := array_fill(true, ARRAY[last_call - first_call + 1], ARRAY[first_call]); -- by call
    has_its_sends boolean[] := applies;
    failed_checks integer[];
    call integer;
    written integer[];
    consumed tid[];
    targets tid[];
    affected integer;
    replies bytea[];
    refusal bytea[];
    wake_times bigint[];
BEGIN
    IF actions = 0 THEN -- the UPDATE below, without the cost of RETURNING. That one then sees repetitions.
        UPDATE muster_entities e SET version = numbers[i * 4 + 2],
            state = CASE WHEN numbers[i * 4 + 1] = 9 THEN e.state ELSE texts[i * 7 + 7] END,
            shape = CASE WHEN numbers[i * 4 + 1] <> 9 THEN numbers[i * 4 + 4]
                         WHEN e.shape_version = e.version THEN e.shape END,
            shape_version = numbers[i * 4 + 2]
        FROM generate_series(first_call, last_call) i
        WHERE e.key = ANY (ARRAY[texts[i * 7 + 4]])
            AND (e.type, e.data_center, e.cluster) = (texts[i * 7 + 3], texts[i * 7 + 2], texts[i * 7 + 1])
            AND e.fence = texts[i * 7 + 5] AND e.version < numbers[i * 4 + 2]
            AND e.version >= numbers[i * 4 + 3];
        GET DIAGNOSTICS affected = ROW_COUNT;
        IF affected > last_call - first_call THEN RETURN NULL; END IF;
    ELSIF actions & 8 <> 0 THEN -- consume: no other send lies between the item's value and its name
        SELECT array_agg(e.ctid) FILTER (WHERE item_numbers[i * 4 + 1] & 8 <> 0),
            coalesce(array_agg(item_numbers[i * 4 + 2]::integer) FILTER (
                WHERE coalesce(e.name <> item_texts[i * 6 + 5], item_numbers[i * 4 + 1] & 8 <> 0)), '{}')
        INTO consumed, failed_checks
        FROM generate_series(first_item, last_item) i LEFT JOIN LATERAL (
            SELECT ctid, name FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                       item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                AND name BETWEEN item_texts[i * 6 + 6] AND item_texts[i * 6 + 5]
            ORDER BY name LIMIT 1) e ON true
        WHERE item_numbers[i * 4 + 1] & 24 <> 0;
        FOREACH call IN ARRAY failed_checks LOOP has_its_sends[call] := false; END LOOP;
    END IF;
    WITH changed AS (
        UPDATE muster_entities e SET version = numbers[i * 4 + 2],
            state = CASE WHEN numbers[i * 4 + 1] = 9 THEN e.state ELSE texts[i * 7 + 7] END,
            shape = CASE WHEN numbers[i * 4 + 1] <> 9 THEN numbers[i * 4 + 4]
                         WHEN e.shape_version = e.version THEN e.shape END,
            shape_version = numbers[i * 4 + 2]
        FROM generate_series(first_call, last_call) i
        WHERE e.key = ANY (ARRAY[texts[i * 7 + 4]])
            AND (e.type, e.data_center, e.cluster) = (texts[i * 7 + 3], texts[i * 7 + 2], texts[i * 7 + 1])
            AND e.fence = texts[i * 7 + 5] AND e.version < numbers[i * 4 + 2]
            AND e.version >= numbers[i * 4 + 3] AND has_its_sends[i]
        RETURNING i)
    SELECT coalesce(array_agg(i), '{}') INTO written FROM changed;
    IF cardinality(written) < cardinality(applies) THEN
        applies := array_fill(false, ARRAY[cardinality(applies)], ARRAY[first_call]);
        FOREACH call IN ARRAY written LOOP applies[call] := true; END LOOP;
        FOR i IN first_call .. last_call LOOP
            CONTINUE WHEN applies[i];
            refusal := muster_refuse_3(i, numbers[i * 4 + 1], numbers[i * 4 + 2], numbers[i * 4 + 3],
                NOT has_its_sends[i], texts[i * 7 + 1], texts[i * 7 + 2], texts[i * 7 + 3], texts[i * 7 + 4],
                texts[i * 7 + 5]);
            CONTINUE WHEN refusal IS NULL;
            replies := array_append(replies, refusal[1]);
            replies := array_append(replies, refusal[2]);
        END LOOP;
    END IF;
    IF actions = 0 THEN RETURN replies; END IF;
    IF actions & 128 <> 0 THEN -- erase
        PERFORM muster_erase_3(item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3],
                               item_texts[i * 6 + 4], numbers[item_numbers[i * 4 + 2] * 4 + 2],
                               item_texts[i * 6 + 6])
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] & 128 <> 0 AND applies[item_numbers[i * 4 + 2]];
    END IF;
    IF actions & 8 <> 0 AND cardinality(written) = cardinality(applies) THEN
        DELETE FROM muster_reminders WHERE ctid = ANY (consumed);
        GET DIAGNOSTICS affected = ROW_COUNT;
        -- A row that was postponed or parked meanwhile has another ctid.
        IF affected = cardinality(consumed) THEN actions := actions - 8; END IF;
    END IF;
    IF actions & 12 <> 0 THEN -- remove
        targets := muster_lock_5(first_item, last_item, actions & 12, applies, item_numbers, item_texts);
        DELETE FROM muster_reminders WHERE ctid = ANY (targets);
    END IF;
    IF actions & 2 <> 0 THEN -- set
        INSERT INTO muster_reminders
        SELECT item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3], item_texts[i * 6 + 4],
            item_texts[i * 6 + 5], '', numbers[item_numbers[i * 4 + 2] * 4 + 2], item_numbers[i * 4 + 3],
            item_numbers[i * 4 + 4], item_texts[i * 6 + 6]
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] = 2 AND applies[item_numbers[i * 4 + 2]]
            -- A checked commit brings back no send that the database has lost.
            AND CASE WHEN numbers[item_numbers[i * 4 + 2] * 4 + 3] < 0
                          OR substr(item_texts[i * 6 + 5], 1, 5) <> decode('ff', 'hex') || 'send' THEN true
                ELSE (SELECT true FROM muster_reminders
                      WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                                 item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                          AND name BETWEEN item_texts[i * 6 + 5] AND item_texts[i * 6 + 5]
                      ORDER BY name LIMIT 1) END
        ON CONFLICT (key, type, data_center, cluster, name) DO UPDATE
        SET (fence, sequence, due, wake_at, message)
            = (excluded.fence, excluded.sequence, excluded.due, excluded.wake_at, excluded.message);
    END IF;
    IF actions & 1 <> 0 THEN -- send
        INSERT INTO muster_reminders
        SELECT item_texts[i * 6 + 1], item_texts[i * 6 + 2], item_texts[i * 6 + 3], item_texts[i * 6 + 4],
            item_texts[i * 6 + 5], '', numbers[item_numbers[i * 4 + 2] * 4 + 2], item_numbers[i * 4 + 3],
            item_numbers[i * 4 + 4], item_texts[i * 6 + 6]
        FROM generate_series(first_item, last_item) i
        WHERE item_numbers[i * 4 + 1] = 1 AND applies[item_numbers[i * 4 + 2]]
        ON CONFLICT DO NOTHING;
    END IF;
    IF actions & 64 <> 0 THEN -- archive
        targets := muster_lock_5(first_item, last_item, 64, applies, item_numbers, item_texts);
        WITH moved AS (DELETE FROM muster_reminders WHERE ctid = ANY (targets)
                       RETURNING cluster, data_center, type, key, name, sequence, due, message)
        INSERT INTO muster_replies TABLE moved
        ON CONFLICT (key, type, data_center, cluster, name) DO UPDATE
        SET (sequence, due, message) = (excluded.sequence, excluded.due, excluded.message);
    END IF;
    IF actions & 32 <> 0 THEN -- wake the first send of the item's sender; no name reaches 256 bytes
        SELECT array_agg(e.ctid), array_agg(item_numbers[i * 4 + 4]) INTO targets, wake_times
        FROM generate_series(first_item, last_item) i, LATERAL (
            SELECT ctid, wake_at FROM muster_reminders
            WHERE (cluster, data_center, type, key) = (item_texts[i * 6 + 1], item_texts[i * 6 + 2],
                                                       item_texts[i * 6 + 3], item_texts[i * 6 + 4])
                AND name BETWEEN substr(item_texts[i * 6 + 5], 1, 21)
                    AND substr(item_texts[i * 6 + 5], 1, 21) || decode(repeat('ff', 235), 'hex')
            ORDER BY name LIMIT 1) e
        WHERE item_numbers[i * 4 + 1] & 32 <> 0 AND applies[item_numbers[i * 4 + 2]]
            AND e.wake_at > item_numbers[i * 4 + 4];
        FOR n IN 1 .. coalesce(cardinality(targets), 0) LOOP
            UPDATE muster_reminders SET wake_at = greatest(due, wake_times[n]) WHERE ctid = targets[n];
        END LOOP;
    END IF;
    RETURN replies;
END
$$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.muster_entities (
    cluster bytea NOT NULL,
    data_center bytea NOT NULL,
    type bytea NOT NULL,
    key bytea NOT NULL,
    fence bytea NOT NULL,
    version bigint DEFAULT 0 NOT NULL,
    sequence bigint DEFAULT '-1'::integer NOT NULL,
    prior_fence bytea DEFAULT '\x'::bytea NOT NULL,
    prior_version bigint DEFAULT 0 NOT NULL,
    prior_sequence bigint DEFAULT '-1'::integer NOT NULL,
    state bytea,
    shape bigint,
    shape_version bigint
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.05');
ALTER TABLE ONLY public.muster_entities ALTER COLUMN state SET COMPRESSION lz4;
CREATE TABLE public.muster_generations (
    cluster bytea NOT NULL,
    identity bytea NOT NULL,
    generation bigint NOT NULL
);
CREATE TABLE public.muster_reminders (
    cluster bytea NOT NULL,
    data_center bytea NOT NULL,
    type bytea NOT NULL,
    key bytea NOT NULL,
    name bytea NOT NULL,
    fence bytea NOT NULL,
    sequence bigint NOT NULL,
    due bigint NOT NULL,
    wake_at bigint NOT NULL,
    message bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='1000', vacuum_truncate='false');
CREATE TABLE public.muster_replies (
    cluster bytea NOT NULL,
    data_center bytea NOT NULL,
    type bytea NOT NULL,
    key bytea NOT NULL,
    name bytea NOT NULL,
    sequence bigint NOT NULL,
    due bigint NOT NULL,
    message bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05', vacuum_truncate='false');
CREATE TABLE public.muster_schema (
    version integer NOT NULL,
    id bigint NOT NULL
);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e736861706573', '\x636162696e657473', '\x0000000000000000000000000000000000000000000000000000000000000000', 1, -1, '\x', 0, -1, '\xff370101157374727563743c646f63756d656e74733a6936343e000000', 0, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\x00000000000000010000d364fe30000100000000000000010000000000000003', 6, -1, '\x', 0, -1, '\xff0702c800', 7166547284773220037, 6);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x636162696e657473', '\x6b657074', '\x00000000000000010000d364fe10000100000000000000010000000000000001', 2, -1, '\x', 0, -1, '\xff050104', 665551774503615836, 2);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e736861726473', '\x636162696e6574732f30', '\x00000000000000010000d364fe10000100000000000000010000000000000003', 0, -1, '\x', 0, -1, NULL, NULL, NULL);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e736861706573', '\x66616d696c696573', '\x0000000000000000000000000000000000000000000000000000000000000000', 1, -1, '\x', 0, -1, '\xff970101457374727563743c616e6e3a6f7074696f6e3c7374727563743c63656e74733a6936343e3e2c6368696c643a6f7074696f6e3c23313e2c626f623a6f7074696f6e3c23313e3e000000', 0, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x66616d696c696573', '\x736d697468', '\x00000000000000010000d364fe20000100000000000000010000000000000001', 1, -1, '\x', 0, -1, '\xff4dfc03000040010501140105011401050114fffd5125a9562f9f19980302000002000011000000', 1534490420743211128, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e736861706573', '\x6163636f756e7473', '\x0000000000000000000000000000000000000000000000000000000000000000', 1, -1, '\x', 0, -1, '\xff550101247374727563743c63656e74733a6936342c6e6f7465733a6c6973743c737472696e673e3e000000', 0, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x626f62', '\x00000000000000010000d364fe30000100000000000000010000000000000002', 1, -1, '\x', 0, -1, '\xff1702ca0107616c6963652d31', 7166547284773220037, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\x00000000000000010000d364fe30000100000000000000010000000000000001', 3, -1, '\x', 0, -1, '\xff0702ba00', 7166547284773220037, 3);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6572696e', '\x00000000000000010000d364fe30000100000000000000010000000000000004', 1, -1, '\x', 0, -1, '\xff0702c800', 7166547284773220037, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x00000000000000010000d364fe30000100000000000000010000000000000005', 1, -1, '\x', 0, -1, '\xff0702c800', 7166547284773220037, 1);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e6c69766573', '\x6163636f756e7473', '\x0000000000000000000000000000000000000000000000000000000000000000', 10, -1, '\x', 0, -1, '\xff87020121313739393530303030303639302f35383132323938383733323035383734323739fdc90466dfb2c47c83000001fdc90466dfb2c47c83fda83d1ff54503000000', 0, 10);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e6c69766573', '\x636162696e657473', '\x0000000000000000000000000000000000000000000000000000000000000000', 11, -1, '\x', 0, -1, '\xff87020121313739393530303030303639302f35383132323938383733323035383734323739fdc90466dfb2c47c83000001fdc90466dfb2c47c83fdaa3d1ff54503000000', 0, 11);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e6c69766573', '\x66616d696c696573', '\x0000000000000000000000000000000000000000000000000000000000000000', 10, -1, '\x', 0, -1, '\xff87020121313739393530303030303639302f35383132323938383733323035383734323739fdc90466dfb2c47c83000001fdc90466dfb2c47c83fdaa3d1ff54503000000', 0, 10);
INSERT INTO public.muster_generations VALUES ('\x62616e6b', '\x313739393530303030303639302f35383132323938383733323035383734323739', 1);
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x636162696e657473', '\x6b657074', '\xff7265706c79696e766f6963652d31', '\x', 1, 1799591040000, 1799591040000, '\xfffb2b010407696e766f69636502ff020000fd6edc1df54503000000000000000000000003693634700d946001a96a421e306b8b1e60f49ce2029d22295992252c0bc9b6bf96a1889710d822361dc57a7f12a3311c3612529e1baeaff718a839e624db178b7439611e3ddf767d0fd784b4416909066ab7ed275ff1718e6cfb68cfa219ea2c89025cc1cc7707debcfed649fec5213f0fd784b4');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x636162696e657473', '\x6b657074', '\xff7265706c7963656e7375732d31', '\x', 2, 1799591040000, 1799591040000, '\xfffbe901040663656e73757302ff040000fd88dc1df54503000000000000000000000003693634d0b5e5d6dfb718ff2206f7c4fc0091025d267e847b6cfb68cf2a0eda993fa207b13152ba114d197e6f31a5fb936c0ac96637f15b1f52abf6e539608f425c5a04ab3aa4a760d7d6aae4440921ab0fd784b44740bf4dd7d6aae4479166fc0dedf5cb4b2f00ec0fd784b44c1895a35c5a04ab6b350e462e304e036b5d18fd4d197e6f799327280dedf5cb7e6fe1e16cfb68cf82583f990dedf5cb91ce8fa76c0ac966aa93a29b2e304e03b461f78f6c0ac966b5e3120752abf6e5c8627ed23fa207b1ca586bffd7d6aae4cabf1d185c5a04ab');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d31', '\x', 1, 1799591040000, 1799591040000, '\xff93040370617902ffc60000fdb6df1df5450300000000000000000000000369363428d24daf52612267f5515ef515051bf12c519d3334664e9d79a6f12be70fd784b4fae958680db1931f');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d32', '\x', 2, 1799591040000, 1799591040000, '\xff93040370617902ffc20000fdc2df1df5450300000000000000000000000369363428d24daf52612267f5fd796371a5a0cc13519d3334f103c970a6f12be70dedf5cbfae95868950710a8');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d33', '\x', 3, 1799591040000, 1799591040000, '\xff93040370617902ffba0000fdc8df1df5450300000000000000000000000369363428d24daf52612267f55025133a1beb4e36519d3334cf67565ea6f12be76c0ac966fae95868950710a8');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6572696e', '\x726566756e64', '\x', 1, 1799500301265, 1799500301265, '\xff7f04066372656469740bff13020a06726566756e640000000000000000000000001d7374727563743c63656e74733a6936342c6e6f74653a737472696e673e00');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x696e746572657374', '\x', 1, 1799500301270, 1799500301270, '\xff8b04066372656469740dff17021008696e746572657374fc00b84c0a00000000000000000000001d7374727563743c63656e74733a6936342c6e6f74653a737472696e673e00');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000020000000000000001ccc60271e468e669', '\x', 3, 0, 1799503604444, '\xffbb04066372656469740cff15020807616c6963652d330000fdc8df1df545030000086163636f756e747305616c69636500fdc8df1df54503000000000000001d7374727563743c63656e74733a6936342c6e6f74653a737472696e673e00');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000010000000000000001ccc60271e468e669', '\x', 5, 0, 1799500094541, '\xfffb230104066372656469740cff15020407616c6963652d320005fd9ab820f545030000086163636f756e747305616c69636500fdc2df1df545030000346170706c69636174696f6e206572726f722028636f646520343233293b20746865206163636f756e7420697320626c6f636b6564000000001d7374727563743c63656e74733a6936342c6e6f74653a737472696e673e00');
INSERT INTO public.muster_schema VALUES (1, 6386161887567714304);
ALTER TABLE ONLY public.muster_entities
    ADD CONSTRAINT muster_entities_pkey PRIMARY KEY (key, type, data_center, cluster);
ALTER TABLE ONLY public.muster_generations
    ADD CONSTRAINT muster_generations_cluster_generation_key UNIQUE (cluster, generation);
ALTER TABLE ONLY public.muster_generations
    ADD CONSTRAINT muster_generations_pkey PRIMARY KEY (cluster, identity);
ALTER TABLE ONLY public.muster_reminders
    ADD CONSTRAINT muster_reminders_pkey PRIMARY KEY (key, type, data_center, cluster, name);
ALTER TABLE ONLY public.muster_replies
    ADD CONSTRAINT muster_replies_pkey PRIMARY KEY (key, type, data_center, cluster, name);
CREATE INDEX muster_reminders_due ON public.muster_reminders USING btree (cluster, data_center, type, wake_at) WHERE (wake_at IS NOT NULL);
CREATE INDEX muster_reminders_of_key ON public.muster_reminders USING btree (key, type, data_center, cluster, due) WHERE (due IS NOT NULL);
CREATE INDEX muster_replies_due ON public.muster_replies USING btree (cluster, data_center, type, due);
