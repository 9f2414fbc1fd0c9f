-- Installs the function fence_check(text) in the schema of the fence_mark table, which must exist.
-- This is one statement. It does nothing if the same or a later version is installed.
DO $install$
DECLARE
    marks CONSTANT regclass := 'fence_mark';
    -- The label of the function's body states its version.
    version_label CONSTANT text := '<<leasehold_v([0-9]+)>>';
    -- The installer replaces MARKS with the table's qualified name, so the caller's search_path does not matter.
    body text := $body$
<<leasehold_v1>>
DECLARE
    sorted text[];
    token text;
    token_number int := 0;
    encoded text;
    previous_encoded text;
    token_resource text;
    token_seq bigint;
    token_holder bytea;
    mark_seq bigint;
    mark_holder bytea;
    must_claim boolean;
    lock_key bigint;
    wait_started timestamptz;
    wait_logged boolean;
BEGIN
    -- A shortcut for a lock per request: one clock-based token without escapes claims a resource that nobody has
    -- locked. It does what the loop below would, in fewer statements, and leaves every other case to the loop.
    IF tokens ~ '^[-A-Za-z0-9._~/:]+@[1-8][0-9]*:[0-9a-f]+$'
        AND tokens LIKE '%@________________:________________________________' -- 16 and 32 digits
        AND octet_length(tokens) <= 1024
        AND current_setting('transaction_isolation') = 'read committed'
    THEN
        token_resource := left(tokens, -50);
        token_seq := left(right(tokens, 49), 16)::bigint;
        lock_key := hashtextextended(token_resource, 'MARKS'::regclass::oid::bigint);
        UPDATE MARKS SET seq = token_seq, holder = decode(right(tokens, 32), 'hex')
        WHERE resource = token_resource
            AND CASE WHEN resource = token_resource AND seq >= 1000000000000000 AND seq < token_seq THEN
                pg_try_advisory_xact_lock_shared((lock_key >> 32)::int, (token_seq >> 31)::int)
                AND pg_try_advisory_xact_lock_shared(~(lock_key >> 32)::int, (token_seq & 2147483647)::int)
                AND pg_try_advisory_xact_lock(lock_key) END;
        IF FOUND THEN
            RETURN;
        END IF;
        INSERT INTO MARKS (resource, seq, holder) SELECT token_resource, token_seq, decode(right(tokens, 32), 'hex')
        WHERE CASE WHEN NOT EXISTS (
            SELECT FROM MARKS WHERE resource IN (token_resource, '') AND (resource <> '' OR seq > token_seq)
        ) THEN
            pg_try_advisory_xact_lock_shared((lock_key >> 32)::int, (token_seq >> 31)::int)
            AND pg_try_advisory_xact_lock_shared(~(lock_key >> 32)::int, (token_seq & 2147483647)::int)
            AND pg_try_advisory_xact_lock(lock_key) END
        ON CONFLICT DO NOTHING;
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;

    -- Every client locks marks in the byte order of the tokens' text, so several tokens cannot deadlock.
    IF tokens ~ '^[!-~]+$' THEN
        sorted := ARRAY[tokens];
    ELSE
        sorted := ARRAY(
            SELECT DISTINCT part COLLATE "C" FROM regexp_split_to_table(tokens, '[[:space:]]+') AS part
            WHERE part <> '' ORDER BY 1);
        IF cardinality(sorted) = 0 THEN
            RAISE 'LH003 malformed token: the argument is NULL or empty' USING ERRCODE = 'LH003';
        END IF;
    END IF;

    FOREACH token IN ARRAY sorted LOOP
        token_number := token_number + 1;
        IF token !~ '^[-A-Za-z0-9._~/:%]+@(?:0|[1-9][0-9]{0,15}):[0-9a-f]{32}$' THEN
            RAISE 'LH003 malformed token: expected <resource>@<sequence>:<holder>' USING ERRCODE = 'LH003';
        END IF;
        encoded := split_part(token, '@', 1);
        token_resource := encoded;
        token_seq := left(split_part(token, '@', 2), -33)::bigint;
        token_holder := decode(right(token, 32), 'hex');
        IF strpos(encoded, '%') > 0 THEN
            IF encoded ~ '%(?![0-9A-F]{2})|%(?:2[D-F]|3[0-9A]|[46][1-9A-F]|[57][0-9A]|5F|7E)' THEN
                RAISE 'LH003 malformed token: the percent-encoding is not canonical' USING ERRCODE = 'LH003';
            END IF;
            BEGIN
                SELECT convert_from(string_agg(
                    CASE WHEN left(part[1], 1) = '%' THEN decode(right(part[1], 2), 'hex') ELSE part[1]::bytea END,
                    ''::bytea ORDER BY place), 'UTF8')
                INTO token_resource
                FROM regexp_matches(encoded, '%..|[^%]+', 'g') WITH ORDINALITY AS parts (part, place);
            EXCEPTION WHEN character_not_in_repertoire THEN
                RAISE 'LH003 malformed token: the resource is not UTF-8, or contains NUL' USING ERRCODE = 'LH003';
            END;
            IF starts_with(token_resource, '#floor:') THEN
                RAISE 'LH003 malformed token: the resource name is reserved' USING ERRCODE = 'LH003';
            END IF;
        END IF;
        IF token_seq > 9007199254740991 THEN
            RAISE 'LH003 malformed token: the sequence is above 2^53-1' USING ERRCODE = 'LH003';
        ELSIF octet_length(token_resource) > 1024 THEN
            RAISE 'LH003 malformed token: the resource is longer than 1024 bytes' USING ERRCODE = 'LH003';
        ELSIF encoded = previous_encoded THEN
            RAISE 'LH003 malformed token: two different tokens have the same resource' USING ERRCODE = 'LH003';
        END IF;
        previous_encoded := encoded;
        -- A shared row lock overtakes a waiting update, but advisory locks are granted in order.
        lock_key := hashtextextended(token_resource, 'MARKS'::regclass::oid::bigint);

        LOOP
            SELECT seq, holder INTO mark_seq, mark_holder FROM MARKS WHERE resource = token_resource;
            -- A pruned mark is replaced by a floor. Only clock-based tokens are pruned.
            IF token_seq >= 1000000000000000 AND COALESCE(mark_seq, 0) < 1000000000000000 THEN
                -- No floor is higher than the one with the empty name.
                PERFORM FROM MARKS WHERE resource = '' AND seq > token_seq;
                IF FOUND THEN
                    SELECT seq, holder INTO mark_seq, mark_holder FROM MARKS
                    WHERE seq > token_seq AND (
                        resource = '' AND NOT EXISTS (SELECT FROM MARKS WHERE resource = '#floor:')
                        OR resource >= '#floor:' AND resource < '#floor;'
                            AND starts_with(token_resource, substr(resource, 8)))
                    ORDER BY seq DESC LIMIT 1;
                END IF;
            END IF;
            must_claim := mark_seq IS NULL OR mark_seq < token_seq;

            IF must_claim THEN
                IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
                    RAISE 'LH004 fence_check cannot claim at this isolation level: first call it in a READ COMMITTED transaction and commit'
                    USING ERRCODE = 'LH004',
                        DETAIL = 'The snapshot could miss the last commit of the previous holder.';
                END IF;
                -- Other sessions cannot read an uncommitted mark. The first two locks show them its sequence
                -- in pg_locks, so that they can tell whether this transaction is stale.
                IF pg_try_advisory_xact_lock_shared((lock_key >> 32)::int, (token_seq >> 31)::int) IS NOT NULL
                    AND pg_try_advisory_xact_lock_shared(~(lock_key >> 32)::int, (token_seq & 2147483647)::int) IS NOT NULL
                    AND pg_try_advisory_xact_lock(lock_key)
                THEN
                    INSERT INTO MARKS AS mark (resource, seq, holder) VALUES (token_resource, token_seq, token_holder)
                    ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
                    WHERE mark.seq < excluded.seq;
                    EXIT WHEN FOUND;
                END IF;
            ELSIF mark_seq > token_seq THEN
                RAISE 'LH001 stale token (% of %), mark %:%, token %',
                    token_number, cardinality(sorted), mark_seq, encode(mark_holder, 'hex'), token
                USING ERRCODE = 'LH001';
            ELSIF mark_holder <> token_holder THEN
                RAISE 'LH002 duplicate token (% of %), mark %:%, token %',
                    token_number, cardinality(sorted), mark_seq, encode(mark_holder, 'hex'), token
                USING ERRCODE = 'LH002';
            ELSIF pg_try_advisory_xact_lock_shared(lock_key) THEN
                PERFORM FROM MARKS WHERE resource = token_resource AND seq = token_seq AND holder = token_holder
                FOR SHARE;
                EXIT WHEN FOUND;
            END IF;

            -- Another transaction has the mark, or has just changed it. Wait for up to a second, and read it again.
            wait_started := COALESCE(wait_started, clock_timestamp());
            DECLARE
                checked_at CONSTANT timestamptz := clock_timestamp();
                waited CONSTANT interval := checked_at - wait_started;
                user_timeout CONSTANT text := current_setting('lock_timeout');
                time_left CONSTANT interval := COALESCE(NULLIF(user_timeout::interval, '0'), '30 s') - waited;
                other record;
                blockers text;
                is_superseded boolean := false;
            BEGIN
                PERFORM pg_stat_clear_snapshot();
                FOR other IN
                    SELECT pid, has_lock, claimed_seq,
                        format('pid %s (role %s, application %L, %s)',
                            pid, usename, application_name, COALESCE(state, 'state not visible')) AS description,
                        wait_event_type = 'Client' AND state_change < checked_at - interval '5 s' AS is_frozen,
                        CASE WHEN is_claim THEN claimed_seq
                            ELSE (SELECT seq FROM MARKS WHERE resource = token_resource) END < token_seq AS is_older
                    FROM (
                        SELECT pid,
                            bool_or(granted) FILTER (WHERE is_mark_lock) AS has_lock,
                            bool_or(mode = 'ExclusiveLock') FILTER (WHERE is_mark_lock) AS is_claim,
                            max(objid::bigint) FILTER (WHERE objsubid = 2 AND classid = (lock_key >> 32)::int::oid) << 31
                                | max(objid::bigint) FILTER (WHERE objsubid = 2 AND classid = (~(lock_key >> 32))::int::oid)
                                AS claimed_seq
                        FROM pg_locks,
                            LATERAL (SELECT objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = lock_key)
                                AS test (is_mark_lock)
                        WHERE locktype = 'advisory' AND pid <> pg_backend_pid()
                            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
                        GROUP BY pid
                    ) AS locks JOIN pg_stat_activity USING (pid)
                    WHERE has_lock IS NOT NULL
                LOOP
                    IF NOT other.has_lock THEN
                        is_superseded := is_superseded OR COALESCE(other.claimed_seq > token_seq, false);
                        CONTINUE;
                    END IF;
                    blockers := concat_ws(', ', blockers, other.description);
                    IF other.is_frozen AND other.is_older THEN
                        BEGIN
                            PERFORM pg_terminate_backend(other.pid);
                            RAISE WARNING 'fence_check ended the session of a frozen holder of %: %',
                                encoded, other.description;
                        EXCEPTION WHEN insufficient_privilege THEN
                            NULL; -- The warning and the error below name the session.
                        END;
                    END IF;
                END LOOP;
                blockers := COALESCE(blockers, 'an unknown session');

                -- The call of a cancelled request keeps running. It gives way to the next request's call, so
                -- that such calls do not use up the client's connections.
                IF time_left <= '0' OR must_claim AND is_superseded AND waited >= '1 s' THEN
                    RAISE 'fence_check gave up waiting for the mark of %, which is locked by %', encoded, blockers
                    USING ERRCODE = 'lock_not_available';
                ELSIF waited >= '1 s' AND wait_logged IS NULL THEN
                    RAISE WARNING 'fence_check is waiting for the mark of %, which is locked by %', encoded, blockers;
                    wait_logged := true;
                END IF;

                BEGIN
                    PERFORM set_config(
                        'lock_timeout', ceil(extract(epoch FROM LEAST(time_left, '1 s')) * 1000)::int::text, true);
                    IF must_claim THEN
                        PERFORM pg_advisory_xact_lock(lock_key);
                        IF NOT EXISTS (SELECT FROM MARKS WHERE resource = token_resource AND seq >= token_seq) THEN
                            PERFORM set_config('lock_timeout', user_timeout, true);
                            CONTINUE;
                        END IF;
                    ELSE
                        PERFORM pg_advisory_xact_lock_shared(lock_key);
                    END IF;
                    -- Rolling back this block releases the lock. An exclusive one is no longer needed, and a shared
                    -- one may have been granted only because a newer claim is between two waits.
                    RAISE lock_not_available;
                EXCEPTION WHEN lock_not_available THEN
                    IF NOT must_claim THEN
                        PERFORM pg_sleep(0.05); -- Lets that claim queue again.
                    END IF;
                END;
            END;
        END LOOP;
    END LOOP;
END
$body$;
    home text;
    installed text;
BEGIN
    SELECT quote_ident(nspname) INTO home
    FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace WHERE pg_class.oid = marks;
    -- Without this lock, an earlier version could replace a later one that is being installed.
    PERFORM pg_advisory_xact_lock(hashtextextended('', marks::oid::bigint));
    SELECT prosrc INTO installed FROM pg_proc WHERE oid = to_regprocedure(home || '.fence_check(text)');
    IF installed !~ version_label THEN
        RAISE 'another function is already named %.fence_check(text)', home USING ERRCODE = 'duplicate_function';
    ELSIF substring(installed FROM version_label)::int >= substring(body FROM version_label)::int THEN
        RETURN;
    END IF;
    -- One pass of format() inserts both forms of the name, which can contain any text.
    body := replace(replace(replace(body, '%', '%%'), '''MARKS''', '%1$L'), 'MARKS', '%1$s');
    EXECUTE format(
        'CREATE OR REPLACE FUNCTION %s.fence_check(tokens text) RETURNS void LANGUAGE plpgsql AS %L',
        home, format(body, home || '.fence_mark'));
END
$install$
