-- What `release_ba81c75f write` of 0.5.0 stored: the statements of pg_dump --no-owner --inserts.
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

CREATE PROCEDURE public.muster_apply_1(IN numbers bigint[], IN texts bytea[], INOUT calls bigint, INOUT replies bytea[], INOUT failure text)
    LANGUAGE plpgsql
    AS $$
DECLARE
    c_kind bigint; c_number bigint; c_time bigint; c_retry_at bigint;
    c_cluster bytea; c_data_center bytea; c_type bytea; c_key bytea;
    c_fence bytea; c_name bytea; c_value bytea;
    r record;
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
        WHILE calls * 4 < cardinality(numbers) AND reply_bytes < 8388608 LOOP
            c_kind := numbers[calls * 4 + 1];
            c_number := numbers[calls * 4 + 2];
            c_cluster := texts[calls * 7 + 1];
            c_data_center := texts[calls * 7 + 2];
            c_type := texts[calls * 7 + 3];
            c_key := texts[calls * 7 + 4];
            c_fence := texts[calls * 7 + 5];
            c_value := texts[calls * 7 + 7];
            IF c_kind = 2 OR c_kind = 3 THEN -- save, erase
                UPDATE muster_entities SET version = c_number, state = c_value
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence AND version < c_number;
            ELSIF c_kind = 1 THEN -- load
                INSERT INTO muster_entities AS e (cluster, data_center, type, key, fence)
                VALUES (c_cluster, c_data_center, c_type, c_key, c_fence)
                ON CONFLICT (key, type, data_center, cluster) DO UPDATE
                SET fence = c_fence, sequence = -1,
                    prior_fence = e.fence, prior_version = e.version, prior_sequence = e.sequence
                WHERE e.fence < c_fence;
                SELECT version, state INTO r FROM muster_entities
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence;
                IF FOUND THEN
                    replies := array_append(replies, int8send(calls) || int8send(r.version) || int8send(0));
                    replies := array_append(replies, r.state);
                    reply_bytes := reply_bytes + coalesce(length(r.state), 0);
                END IF;
            ELSIF c_kind = 4 OR c_kind = 5 THEN -- set, clear a reminder
                c_name := texts[calls * 7 + 6];
                c_time := numbers[calls * 4 + 3];
                UPDATE muster_entities SET sequence = greatest(sequence, c_number)
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence;
                IF FOUND THEN
                    DELETE FROM muster_reminders
                    WHERE (key, type, data_center, cluster, name)
                        = (c_key, c_type, c_data_center, c_cluster, c_name)
                        AND (fence <> c_fence OR sequence < c_number);
                    IF c_kind = 4 THEN
                        INSERT INTO muster_reminders
                        VALUES (c_cluster, c_data_center, c_type, c_key, c_name,
                                c_fence, c_number, c_time, c_time, c_value)
                        ON CONFLICT DO NOTHING;
                    END IF;
                    calls := calls + 1;
                    CONTINUE;
                END IF;
            ELSIF c_kind = 6 THEN -- the due reminders of a key
                c_time := numbers[calls * 4 + 3];
                FOR r IN SELECT name, sequence, due, message FROM muster_reminders
                         WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                             AND due <= c_time ORDER BY due
                LOOP
                    replies := array_append(replies, int8send(calls) || int8send(r.sequence)
                                                     || int8send(r.due) || r.name);
                    replies := array_append(replies, r.message);
                    reply_bytes := reply_bytes + length(r.message);
                END LOOP;
            ELSIF c_kind = 7 THEN -- take the due reminders
                c_time := numbers[calls * 4 + 3];
                c_retry_at := numbers[calls * 4 + 4];
                FOR r IN SELECT key, name FROM muster_reminders
                         WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                             AND wake_at <= c_time
                         ORDER BY wake_at LIMIT c_number FOR UPDATE SKIP LOCKED
                LOOP
                    UPDATE muster_reminders SET wake_at = greatest(due, c_retry_at)
                    WHERE (key, type, data_center, cluster, name)
                        = (r.key, c_type, c_data_center, c_cluster, r.name);
                    replies := array_append(replies, int8send(calls) || int8send(0) || int8send(0) || r.key);
                    replies := array_append(replies, NULL);
                END LOOP;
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
                replies := array_append(replies, int8send(calls) || int8send(r.generation) || int8send(0));
                replies := array_append(replies, NULL);
            END IF;
            IF NOT FOUND AND c_kind BETWEEN 1 AND 5 THEN
                -- The lock makes the commit wait for standbys, also if the write was only a repetition.
                SELECT fence, version, prior_fence,
                    CASE WHEN c_kind > 3 THEN prior_sequence ELSE prior_version END AS prior
                INTO r FROM muster_entities
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                FOR UPDATE;
                IF r.fence IS DISTINCT FROM c_fence THEN
                    replies := array_append(replies, int8send(-1 - calls) || int8send(coalesce(r.prior, -1))
                                                     || int8send(0) || coalesce(r.prior_fence, ''));
                    replies := array_append(replies, NULL);
                ELSIF c_kind > 3 OR r.version < c_number THEN -- its own claim was committed only just now
                    RAISE serialization_failure;
                END IF;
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

CREATE PROCEDURE public.muster_apply_2(IN numbers bigint[], IN texts bytea[], IN r_numbers bigint[], IN r_texts bytea[], INOUT calls bigint, INOUT replies bytea[], INOUT failure text)
    LANGUAGE plpgsql
    AS $$
DECLARE
    c_kind bigint; c_number bigint; c_time bigint; c_retry_at bigint;
    c_cluster bytea; c_data_center bytea; c_type bytea; c_key bytea;
    c_fence bytea; c_name bytea; c_value bytea;
    first_change integer; last_change integer := -1; r record;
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
        WHILE calls * 4 < cardinality(numbers) AND reply_bytes < 8388608 LOOP
            c_kind := numbers[calls * 4 + 1];
            c_number := numbers[calls * 4 + 2];
            c_cluster := texts[calls * 7 + 1];
            c_data_center := texts[calls * 7 + 2];
            c_type := texts[calls * 7 + 3];
            c_key := texts[calls * 7 + 4];
            c_fence := texts[calls * 7 + 5];
            c_value := texts[calls * 7 + 7];
            IF c_kind IN (2, 3, 9) THEN -- save, erase, touch
                c_time := numbers[calls * 4 + 3];
                IF c_time > 0 THEN
                    UPDATE muster_entities e SET version = numbers[i * 4 + 2],
                        state = CASE WHEN numbers[i * 4 + 1] = 9 THEN e.state ELSE texts[i * 7 + 7] END
                    FROM generate_series(calls::integer, (calls + c_time - 1)::integer) i
                    WHERE e.key = ANY (ARRAY[texts[i * 7 + 4]])
                        AND (e.type, e.data_center, e.cluster)
                            = (texts[i * 7 + 3], texts[i * 7 + 2], texts[i * 7 + 1])
                        AND e.fence = texts[i * 7 + 5] AND e.version < numbers[i * 4 + 2];
                    GET DIAGNOSTICS c_number = ROW_COUNT;
                    IF c_number <> c_time THEN RAISE no_data_found; END IF;
                    calls := calls + c_time - 1;
                ELSE
                    UPDATE muster_entities
                    SET version = c_number, state = CASE WHEN c_kind = 9 THEN state ELSE c_value END
                    WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                        AND fence = c_fence AND version < c_number;
                END IF;
                first_change := last_change + 1;
                last_change := numbers[calls * 4 + 4] - 1;
                IF FOUND AND first_change <= last_change THEN
                    DELETE FROM muster_reminders e USING generate_series(first_change, last_change) i
                    WHERE r_numbers[i * 4 + 1] = 1 AND e.key = ANY (ARRAY[r_texts[i * 6 + 4]])
                        AND (e.type, e.data_center) = (r_texts[i * 6 + 3], r_texts[i * 6 + 2])
                        AND (e.cluster, e.name) = (r_texts[i * 6 + 1], r_texts[i * 6 + 5]);
                    INSERT INTO muster_reminders
                    SELECT r_texts[i * 6 + 1], r_texts[i * 6 + 2], r_texts[i * 6 + 3], r_texts[i * 6 + 4],
                        r_texts[i * 6 + 5], '', r_numbers[i * 4 + 2], r_numbers[i * 4 + 3],
                        r_numbers[i * 4 + 4], r_texts[i * 6 + 6]
                    FROM generate_series(first_change, last_change) i WHERE r_texts[i * 6 + 6] IS NOT NULL
                    ON CONFLICT DO NOTHING;
                    calls := calls + 1;
                    CONTINUE;
                END IF;
                c_kind := 2; -- all are refused as a save is
            ELSIF c_kind = 1 THEN -- load
                INSERT INTO muster_entities AS e (cluster, data_center, type, key, fence)
                VALUES (c_cluster, c_data_center, c_type, c_key, c_fence)
                ON CONFLICT (key, type, data_center, cluster) DO UPDATE
                SET fence = c_fence, sequence = -1,
                    prior_fence = e.fence, prior_version = e.version, prior_sequence = e.sequence
                WHERE e.fence < c_fence;
                IF FOUND AND texts[calls * 7 + 6] <> '' THEN
                    c_name := texts[calls * 7 + 6];
                    DELETE FROM muster_entities
                    WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                        AND prior_fence = '' AND version = 0 AND EXISTS (SELECT FROM muster_entities
                            WHERE (key, data_center, cluster) = (c_name, c_data_center, c_cluster)
                                AND type = 'muster.shards' AND fence > c_fence);
                END IF;
                SELECT version, state INTO r FROM muster_entities
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence;
                IF FOUND THEN
                    replies := array_append(replies, int8send(calls) || int8send(r.version) || int8send(0));
                    replies := array_append(replies, r.state);
                    reply_bytes := reply_bytes + coalesce(length(r.state), 0);
                END IF;
            ELSIF c_kind = 4 OR c_kind = 5 THEN -- set, clear a reminder
                c_name := texts[calls * 7 + 6];
                c_time := numbers[calls * 4 + 3];
                UPDATE muster_entities SET sequence = greatest(sequence, c_number)
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence;
                IF FOUND THEN
                    DELETE FROM muster_reminders
                    WHERE (key, type, data_center, cluster, name)
                        = (c_key, c_type, c_data_center, c_cluster, c_name)
                        AND (fence <> c_fence OR sequence < c_number);
                    IF c_kind = 4 THEN
                        INSERT INTO muster_reminders
                        VALUES (c_cluster, c_data_center, c_type, c_key, c_name,
                                c_fence, c_number, c_time, c_time, c_value)
                        ON CONFLICT DO NOTHING;
                    END IF;
                    calls := calls + 1;
                    CONTINUE;
                END IF;
            ELSIF c_kind = 6 THEN -- the due reminders of a key
                c_time := numbers[calls * 4 + 3];
                FOR r IN SELECT name, sequence, due, message FROM muster_reminders
                         WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                             AND due <= c_time ORDER BY due
                LOOP
                    replies := array_append(replies, int8send(calls) || int8send(r.sequence)
                                                     || int8send(r.due) || r.name);
                    replies := array_append(replies, r.message);
                    reply_bytes := reply_bytes + length(r.message);
                END LOOP;
            ELSIF c_kind = 7 THEN -- take the due reminders
                c_time := numbers[calls * 4 + 3];
                c_retry_at := numbers[calls * 4 + 4];
                FOR r IN SELECT key, name FROM muster_reminders
                         WHERE (cluster, data_center, type) = (c_cluster, c_data_center, c_type)
                             AND wake_at <= c_time
                         ORDER BY wake_at LIMIT c_number FOR UPDATE SKIP LOCKED
                LOOP
                    UPDATE muster_reminders SET wake_at = greatest(due, c_retry_at)
                    WHERE (key, type, data_center, cluster, name)
                        = (r.key, c_type, c_data_center, c_cluster, r.name);
                    replies := array_append(replies, int8send(calls) || int8send(0) || int8send(0) || r.key);
                    replies := array_append(replies, NULL);
                END LOOP;
            ELSIF c_kind = 8 THEN -- release
                c_name := texts[calls * 7 + 6];
                DELETE FROM muster_entities
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                    AND fence = c_fence AND version = 0
                    AND prior_sequence = -1 AND prior_fence < substr(c_fence, 1, 24)
                    AND NOT EXISTS (SELECT FROM muster_reminders
                        WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster));
                IF FOUND THEN -- only an owner's first release locks the shard's row
                    INSERT INTO muster_entities AS e (cluster, data_center, type, key, fence)
                    SELECT c_cluster, c_data_center, 'muster.shards', c_name, substr(c_fence, 1, 24)
                    WHERE NOT EXISTS (SELECT FROM muster_entities
                        WHERE (key, data_center, cluster) = (c_name, c_data_center, c_cluster)
                            AND type = 'muster.shards' AND fence >= substr(c_fence, 1, 24))
                    ON CONFLICT (key, type, data_center, cluster)
                    DO UPDATE SET fence = greatest(e.fence, excluded.fence);
                END IF;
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
                replies := array_append(replies, int8send(calls) || int8send(r.generation) || int8send(0));
                replies := array_append(replies, NULL);
            END IF;
            IF NOT FOUND AND c_kind BETWEEN 1 AND 5 THEN
                -- The lock makes the commit wait for standbys, also if the write was only a repetition.
                SELECT fence, version, prior_fence,
                    CASE WHEN c_kind > 3 THEN prior_sequence ELSE prior_version END AS prior
                INTO r FROM muster_entities
                WHERE (key, type, data_center, cluster) = (c_key, c_type, c_data_center, c_cluster)
                FOR UPDATE;
                IF r.fence IS DISTINCT FROM c_fence THEN
                    replies := array_append(replies, int8send(-1 - calls) || int8send(coalesce(r.prior, -1))
                                                     || int8send(0) || coalesce(r.prior_fence, ''));
                    replies := array_append(replies, NULL);
                ELSIF c_kind > 3 OR r.version < c_number THEN -- its own claim was committed only just now
                    RAISE serialization_failure;
                END IF;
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
    state bytea
)
WITH (fillfactor='70');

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
);

CREATE TABLE public.muster_schema (
    version integer NOT NULL,
    id bigint NOT NULL
);

INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x657261736564', '\x000000000000000100001522f020000100000000000000010000000000000003', 2, -1, '\x', 0, -1, NULL);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e736861726473', '\x6163636f756e74732f36', '\x000000000000000100001522f02000010000000000000001', 0, -1, '\x', 0, -1, NULL);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x000000000000000100001522f020000100000000000000010000000000000005', 1, -1, '\x', 0, -1, NULL);
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x626f62', '\x000000000000000100001522f020000100000000000000010000000000000006', 1, -1, '\x', 0, -1, '\xff1903ca0107616c6963652d3100');
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\x000000000000000100001522f020000100000000000000010000000000000001', 6, -1, '\x', 0, -1, '\xfffbbd01038a0001fbaf010a0300ff271102044f736c6f010102fb0b0102827878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787800090200010e02056c696d697400fd0000000000020000066f6666696365011102044265726e010406fbb70b0afca4052c931006fb620f02070214fe02fe0afe05');
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x00ff27', '\x000000000000000100001522f020000100000000000000010000000000000002', 2, -1, '\x', 0, -1, '\xfffbbd0103880001fbaf010a0300ff271102044f736c6f010102fb0b0102827878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787800090200010e02056c696d697400fd0000000000020000066f6666696365011102044265726e010406fbb70b0afca4052c931006fb620f02070214fe02fe0afe05');
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6d75737465722e6c69766573', '\x6163636f756e7473', '\x0000000000000000000000000000000000000000000000000000000000000000', 2, -1, '\x', 0, -1, '\xff460121313630303030303030303739362f38303130323435313630333430333930343532');
INSERT INTO public.muster_entities VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\x000000000000000100001522f020000100000000000000010000000000000007', 3, -1, '\x', 0, -1, NULL);

INSERT INTO public.muster_generations VALUES ('\x62616e6b', '\x313630303030303030303739362f38303130323435313630333430333930343532', 1);

INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x6166746572', '\x', 1, 1600000301162, 1600000301162, '\xff2d01066372656469740aff110202056166746572000000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x6174', '\x', 1, 1600000361162, 1600000361162, '\xff27010663726564697407ff0b0204026174000000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x666172', '\x', 1, 1915360001162, 1915360001162, '\xff29010663726564697408ff0d020803666172000000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x736c6565706572', '\x6f6674656e', '\x', 1, 1600000541162, 1600000541162, '\xff3501066372656469740aff110210056f6674656efcc07a10000000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d31', '\x', 2, 1600003620000, 1600003620000, '\xff3b01037061790cff1502c607616c6963652d310000fd2409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d32', '\x', 3, 1600003620000, 1600003620000, '\xff3b01037061790cff1502c207616c6963652d320000fd3409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d33', '\x', 4, 1600003620000, 1600003620000, '\xff3b01037061790cff1502ba07616c6963652d330000fd4409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d34', '\x', 5, 1600003620000, 1600003620000, '\xff3b01037061790cff1502aa07616c6963652d340000fd5409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x7661756c74', '\x', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000040000000000000001', '\x', 5, 0, 1600000004194, '\xff4101066372656469740cff15021007616c6963652d340000fd5409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x616c696365', '\xff7265706c79616c6963652d35', '\x', 6, 1600003620000, 1600003620000, '\xff3b01037061790cff15028a07616c6963652d350000fd6409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x7661756c74', '\x', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000050000000000000001', '\x', 6, 0, 1600000004202, '\xff4101066372656469740cff15022007616c6963652d350000fd6409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x00ff27', '\xff7265706c796f64642d31', '\x', 2, 1600003620000, 1600003620000, '\xff3701037061790aff110288056f64642d310000fd7409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000030000000000000001', '\x', 4, 0, 1600000007332, '\xff4101066372656469740cff15020807616c6963652d330000fd4409dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\xff73656e64bc2d6db1185023ae25fcaaf2e2ea602300000000000000010000000000000001', '\x', 2, 0, 1600000007332, '\xff3d01066372656469740aff110240056f64642d310001fdf020dd0ee9020000');
INSERT INTO public.muster_reminders VALUES ('\x62616e6b', '\x64656661756c74', '\x6163636f756e7473', '\x6361726f6c', '\xff73656e649198773c6f41a40d398cf1d7f611211400000000000000020000000000000001', '\x', 3, 0, 1600000010342, '\xff4101066372656469740cff15020407616c6963652d320002fdcc50dd0ee9020000');

INSERT INTO public.muster_schema VALUES (1, 6859197409516835840);

ALTER TABLE ONLY public.muster_entities
    ADD CONSTRAINT muster_entities_pkey PRIMARY KEY (key, type, data_center, cluster);

ALTER TABLE ONLY public.muster_generations
    ADD CONSTRAINT muster_generations_cluster_generation_key UNIQUE (cluster, generation);

ALTER TABLE ONLY public.muster_generations
    ADD CONSTRAINT muster_generations_pkey PRIMARY KEY (cluster, identity);

ALTER TABLE ONLY public.muster_reminders
    ADD CONSTRAINT muster_reminders_pkey PRIMARY KEY (key, type, data_center, cluster, name);

CREATE INDEX muster_reminders_due ON public.muster_reminders USING btree (cluster, data_center, type, wake_at) WHERE (wake_at IS NOT NULL);

CREATE INDEX muster_reminders_of_key ON public.muster_reminders USING btree (key, type, data_center, cluster, due) WHERE (due IS NOT NULL);
