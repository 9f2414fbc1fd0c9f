-- Installs two functions in the schema of the table fence_mark, which must exist. It needs PostgreSQL 11.
--
--   fence_check(tokens)       fails unless every token is the newest one of its resource, and keeps newer tokens out
--                             until the transaction ends. Call it first in the transaction.
--   fence_prune(scope, age)   deletes old marks.
--
-- A token has the form <resource>@<sequence>:<holder>. Each new holder of a lock gets a higher sequence. A resource's
-- row in fence_mark, its mark, has the newest token so far. To claim a resource is to store a newer token there.
-- fence_try_lock, below, has the rule by which a token is accepted or refused. A claim needs READ COMMITTED.
--
-- Tables
--   The functions read and write fence_mark. fence_check also reads pg_cursors, and a call that waits reads pg_locks,
--   pg_stat_activity and pg_database. fence_prune also reads pg_locks and pg_database.
--
-- Trigger
--   The deferred trigger fence_refuse_autocommit on fence_mark fails a call in autocommit mode. It runs only after a
--   write of fence_check, which describes its statement in the transaction's setting leasehold.claim. A call that does
--   not claim, but has started its transaction, may write one of 16 rows '#floor:#call<number>' for that purpose.
--
-- Locks, all held until the caller's transaction ends
--   For each token, fence_check takes an advisory lock and locks the mark's row. Both are exclusive for a claim, and
--   shared otherwise. A claim takes two more shared advisory locks, which show its sequence to other sessions.
--   * Advisory locks use the server's lock table, which has max_locks_per_transaction entries per connection. A
--     transaction that claims thousands of resources can fill it.
--   * At READ COMMITTED, only one of a token's overlapping transactions locks the row, and a second advisory lock
--     selects it. The others call pg_logical_emit_message and roll that back, so logical decoding delivers no message.
--   * At higher levels, or without the privilege to call that function, they share the row lock. Each then creates a
--     multixact with one member per open transaction. Before PostgreSQL 19, the server can store 4 billion members, and
--     autovacuum must free them.
--
-- Waiting
--   A claim waits for the open transactions of the previous holder, and other calls for that resource wait for the
--   claim. A call gives up after lock_timeout, or after 30 s if that is not set. A claim also gives up after 1 s if a
--   newer claim is waiting. Only lock_timeout limits the wait for a row that fence_prune or other SQL has locked.
--
-- Ending other sessions
--   A session is frozen if it has been waiting for its client for 5 s. A waiting call ends a frozen session with
--   pg_terminate_backend if that session has the mark locked with an older token. To change the time, set
--   leasehold.frozen_timeout for the waiting session to an interval such as '30s'. 'off' or '0' turns this off.
--
-- Privileges
--   The functions run with the caller's privileges. fence_check needs SELECT, INSERT and UPDATE on fence_mark, and
--   fence_prune also needs DELETE. A call can end a session that has logged in as the same user, for which it briefly
--   undoes SET ROLE. To end other sessions, it needs pg_read_all_stats and pg_signal_backend.
--
-- This file is one statement. Running it again replaces the functions and keeps their grants, unless a later version is
-- installed. That undoes changes made with ALTER FUNCTION. Only their owner can replace them. Other roles get a warning
-- if the functions are outdated, and an error if they need a repair, as they do after their schema has been renamed.
--
-- Creating the trigger needs the privilege TRIGGER on fence_mark. It waits for up to 1 s for open claims, and blocks new
-- ones until the migration commits. If it fails, the file raises a warning, and the functions work without the trigger.
DO $install$
DECLARE
    -- The installer at the end of this file replaces @schema@, so the caller's search_path does not matter.
    functions CONSTANT text := $functions$

CREATE OR REPLACE FUNCTION @schema@.fence_check(tokens text) RETURNS void LANGUAGE plpgsql AS $body$
<<leasehold_v6>>
DECLARE
    sorted CONSTANT text[] := @schema@.fence_split(tokens);
    token record;
    busy_lock text;
    wait_started timestamptz;
    has_warned boolean := false;
BEGIN
    FOR place IN 1 .. cardinality(sorted) LOOP
        token := @schema@.fence_parse(sorted[place]);
        LOOP
            busy_lock := @schema@.fence_try_lock(token.resource, token.seq, token.holder, sorted, place);
            EXIT WHEN busy_lock IS NULL;
            wait_started := COALESCE(wait_started, clock_timestamp());
            has_warned := @schema@.fence_wait(sorted[place], busy_lock = 'exclusive', wait_started, has_warned);
        END LOOP;
    END LOOP;

    -- A claim or an earlier call may already have arranged the check for autocommit mode.
    IF current_setting('leasehold.claim', true) <> '' THEN
        RETURN;
    ELSIF statement_timestamp() = transaction_timestamp() THEN
        -- A message of the simple protocol has started the transaction.
        PERFORM @schema@.fence_queue_trigger();
    ELSIF current_setting('transaction_isolation') NOT IN ('repeatable read', 'serializable') THEN
        -- Binding a prepared statement creates a portal, whose time shows whether that has started the transaction. It
        -- does not if the client sent the statement's text in the same batch. The higher levels are left out, because
        -- the transaction may be a valid pipeline, in which the write could cause a serialization failure.
        PERFORM @schema@.fence_queue_trigger() FROM pg_cursors WHERE creation_time = transaction_timestamp();
    END IF;
END
$body$;

-- The safety rule. Refuses the token with an error, or locks its mark and returns NULL. If another transaction
-- blocks it, returns the lock to wait for: 'exclusive' or 'shared'. The last two arguments are only for error messages.
CREATE OR REPLACE FUNCTION @schema@.fence_try_lock(
    token_resource text, token_seq bigint, token_holder bytea, tokens text[], place int
) RETURNS text LANGUAGE plpgsql AS $body$
DECLARE
    -- A shared row lock can overtake a waiting update. Advisory locks are granted in order, so they come first.
    lock_key CONSTANT bigint := @schema@.fence_lock_key(token_resource);
    mark record;
    ignored text;
BEGIN
    SELECT seq, holder INTO mark FROM @schema@.fence_mark WHERE resource = token_resource;
    -- A sequence of 10^15 or more is a Unix time in microseconds. Only such marks are pruned, and leave a floor.
    IF token_seq >= 1000000000000000 AND COALESCE(mark.seq, 0) < 1000000000000000 THEN
        SELECT seq, holder INTO mark FROM @schema@.fence_floor_above(token_resource, token_seq);
    END IF;

    IF mark.seq > token_seq THEN
        RAISE 'LH001 stale token (% of %), mark %:%, token %',
            place, cardinality(tokens), mark.seq, encode(mark.holder, 'hex'), tokens[place] USING ERRCODE = 'LH001';
    ELSIF mark.seq = token_seq AND mark.holder <> token_holder THEN
        RAISE 'LH002 duplicate token (% of %), mark %:%, token %',
            place, cardinality(tokens), mark.seq, encode(mark.holder, 'hex'), tokens[place] USING ERRCODE = 'LH002';
    ELSIF mark.seq = token_seq THEN
        -- This token has already claimed. The query finds no row if the mark has changed since it was read.
        IF NOT pg_try_advisory_xact_lock_shared(lock_key) THEN
            RETURN 'shared';
        END IF;
        -- The advisory lock keeps claims out. A row lock that several transactions share would create multixacts. At
        -- higher isolation levels, only the row lock detects a claim that was committed after the snapshot.
        -- 3577 is pg_logical_emit_message, whose signature depends on the server's version.
        IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable')
            OR pg_try_advisory_xact_lock(~lock_key)
            OR has_function_privilege(3577::oid, 'EXECUTE') IS NOT TRUE
        THEN
            PERFORM FROM @schema@.fence_mark
            WHERE resource = token_resource AND seq = token_seq AND holder = token_holder FOR SHARE;
        ELSE
            -- The claim may not be on disk yet. A commit flushes it only if the transaction has written to the WAL, as
            -- a row lock does. A message that is rolled back does that too, and has no other effect.
            BEGIN
                ignored := pg_logical_emit_message(true, 'leasehold', '');
                RAISE raise_exception;
            EXCEPTION WHEN raise_exception THEN
                NULL;
            END;
            PERFORM FROM @schema@.fence_mark
            WHERE resource = token_resource AND seq = token_seq AND holder = token_holder;
        END IF;
        RETURN CASE WHEN NOT FOUND THEN 'shared' END;
    END IF;

    -- The token is newer than the mark, or there is no mark, so it claims the resource.
    IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
        RAISE 'LH004 fence_check cannot claim at this isolation level: first call it in a READ COMMITTED transaction and commit'
        USING ERRCODE = 'LH004', DETAIL = 'The snapshot could miss the last commit of the previous holder.';
    END IF;
    IF NOT @schema@.fence_try_claim_lock(lock_key, token_seq) THEN
        RETURN 'exclusive';
    END IF;
    -- Any value enables the trigger. The statement is described only afterwards, because SET CONSTRAINTS ALL IMMEDIATE
    -- makes the trigger run within the INSERT, where it must not fail.
    ignored := set_config('leasehold.claim', 'started', true);
    INSERT INTO @schema@.fence_mark AS stored (resource, seq, holder) VALUES (token_resource, token_seq, token_holder)
    ON CONFLICT (resource) DO UPDATE SET seq = token_seq, holder = token_holder WHERE stored.seq < token_seq;
    ignored := set_config('leasehold.claim', concat(statement_timestamp(), '|', current_query()), true);
    RETURN CASE WHEN NOT FOUND THEN 'exclusive' END;
END
$body$;

-- Returns whether a client's message is one SELECT, which calls no other function except in fence_check's argument.
CREATE OR REPLACE FUNCTION @schema@.fence_is_only_call(message text) RETURNS boolean LANGUAGE plpgsql AS $body$
DECLARE
    string_or_comment CONSTANT text := E'''[^'']*''|-{2}[^\n\r]*|/[*](?:(?!/[*]|[*]/).)*[*]/';
    only_the_call CONSTANT text :=
        E'^[\\s;]*select[^(;]*\\mfence_check"?\\s*[(](?:[^();]|[(][^();]*[)])*[)][^(;]*[\\s;]*$';
BEGIN
    RETURN regexp_replace(message, string_or_comment, ' ', 'g') ~* only_the_call;
END
$body$;

-- Makes the trigger run at the commit of a call that has not claimed, by writing a spare row. Writing the mark would
-- block those transactions of the hold that lock its row. No token can have the spare row's name, and as a floor of 0
-- the row refuses nothing.
CREATE OR REPLACE FUNCTION @schema@.fence_queue_trigger() RETURNS void LANGUAGE plpgsql AS $body$
DECLARE
    spare_row CONSTANT text := concat('#floor:#call', pg_backend_pid() % 16);
    ignored text;
BEGIN
    ignored := set_config('leasehold.claim', concat(statement_timestamp(), '|', current_query()), true);
    IF @schema@.fence_is_only_call(current_query()) IS NOT TRUE THEN
        RETURN;
    END IF;
    -- If another transaction has the row, the call goes unchecked, because a valid one must not wait.
    IF pg_try_advisory_xact_lock(@schema@.fence_lock_key(spare_row)) THEN
        INSERT INTO @schema@.fence_mark (resource, seq, holder) VALUES (spare_row, 0, decode(repeat('00', 16), 'hex'))
        ON CONFLICT (resource) DO UPDATE SET seq = 0;
    END IF;
END
$body$;

-- Runs when a call that has written a row commits, and fails if the call was a transaction of its own. The call cannot
-- tell that itself: a client may send further statements before it ends an implicit transaction.
CREATE OR REPLACE FUNCTION @schema@.fence_refuse_autocommit() RETURNS trigger LANGUAGE plpgsql AS $body$
BEGIN
    -- Every later message with a statement, including COMMIT, has a new timestamp.
    IF NOT starts_with(current_setting('leasehold.claim'), concat(statement_timestamp(), '|')) THEN
        RETURN NULL;
    END IF;
    DECLARE
        claim CONSTANT text := current_setting('leasehold.claim');
        message CONSTANT text := substr(claim, strpos(claim, '|') + 1);
    BEGIN
        -- The transaction's other claims need not repeat this check.
        PERFORM set_config('leasehold.claim', '', true);
        IF NOT @schema@.fence_is_only_call(message) THEN
            RETURN NULL;
        END IF;
    END;
    -- A call at the end of a pipeline protects the writes before it.
    IF EXISTS (
        SELECT FROM pg_locks JOIN pg_class ON pg_class.oid = relation
        WHERE pid = pg_backend_pid() AND mode <> 'AccessShareLock' AND relkind <> 'i' AND relation <> TG_RELID)
    THEN
        RETURN NULL;
    END IF;
    RAISE 'LH005 fence_check protects nothing in autocommit mode: call it after BEGIN, in the transaction that reads and writes'
    USING ERRCODE = 'LH005', HINT = 'To commit only the claim, run BEGIN, the call and COMMIT.';
END
$body$;

-- Returns the highest floor that refuses a token whose mark is missing. A floor is a row that fence_prune has written:
--   '#floor:<prefix>'   applies to the resources that start with <prefix>, which may be empty.
--   ''                  is the highest floor. It applies to all resources if there is no row '#floor:'.
CREATE OR REPLACE FUNCTION @schema@.fence_floor_above(token_resource text, token_seq bigint)
RETURNS TABLE (seq bigint, holder bytea) LANGUAGE sql STABLE AS $body$
    SELECT seq, holder FROM @schema@.fence_mark
    WHERE EXISTS (SELECT FROM @schema@.fence_mark WHERE resource = '' AND seq > token_seq)
        AND seq > token_seq
        AND (resource >= '#floor:' AND resource < '#floor;' AND starts_with(token_resource, substr(resource, 8))
            OR resource = '' AND NOT EXISTS (SELECT FROM @schema@.fence_mark WHERE resource = '#floor:'))
    ORDER BY seq DESC LIMIT 1
$body$;

-- Returns the key of a resource's advisory lock.
CREATE OR REPLACE FUNCTION @schema@.fence_lock_key(resource text) RETURNS bigint LANGUAGE sql STABLE AS $body$
    SELECT hashtextextended(resource, '@schema@.fence_mark'::regclass::oid::bigint)
$body$;

-- Tries to take the exclusive advisory lock. Other sessions cannot read an uncommitted claim, so two shared locks each
-- show half of its sequence in pg_locks, where fence_sessions reads it.
CREATE OR REPLACE FUNCTION @schema@.fence_try_claim_lock(lock_key bigint, seq bigint)
RETURNS boolean LANGUAGE plpgsql AS $body$
DECLARE
    tag CONSTANT int := lock_key >> 32;
    ignored boolean;
BEGIN
    ignored := pg_try_advisory_xact_lock_shared(tag, (seq >> 31)::int);
    ignored := pg_try_advisory_xact_lock_shared(~tag, (seq & 2147483647)::int);
    RETURN pg_try_advisory_xact_lock(lock_key);
END
$body$;

-- Splits the argument at white space, and sorts the tokens. All clients lock marks in this order, so two calls cannot
-- deadlock.
CREATE OR REPLACE FUNCTION @schema@.fence_split(tokens text) RETURNS text[] LANGUAGE plpgsql AS $body$
DECLARE
    sorted text[];
BEGIN
    -- One token needs no query.
    IF tokens ~ '^[!-~]+$' THEN
        RETURN ARRAY[tokens];
    END IF;
    sorted := ARRAY(
        SELECT DISTINCT token COLLATE "C" FROM regexp_split_to_table(tokens, E'[ \t\n\f\r]+') AS token
        WHERE token <> '' ORDER BY 1);
    IF cardinality(sorted) = 0 THEN
        RAISE 'LH003 malformed token: the argument is NULL or empty' USING ERRCODE = 'LH003';
    ELSIF EXISTS (SELECT FROM unnest(sorted) AS token GROUP BY split_part(token, '@', 1) HAVING count(*) > 1) THEN
        RAISE 'LH003 malformed token: two different tokens have the same resource' USING ERRCODE = 'LH003';
    END IF;
    RETURN sorted;
END
$body$;

-- Parses one token. The resource is percent-encoded, and the holder has 32 hexadecimal digits.
CREATE OR REPLACE FUNCTION @schema@.fence_parse(token text, OUT resource text, OUT seq bigint, OUT holder bytea)
LANGUAGE plpgsql AS $body$
DECLARE
    after_resource CONSTANT text := split_part(token, '@', 2);
    seq_text CONSTANT text := split_part(after_resource, ':', 1);
    holder_text CONSTANT text := split_part(after_resource, ':', 2);
BEGIN
    IF token !~ '^[-A-Za-z0-9._~/:%]+@(?:0|[1-9][0-9]*):[0-9a-f]+$' OR octet_length(holder_text) <> 32 THEN
        RAISE 'LH003 malformed token: expected <resource>@<sequence>:<holder>' USING ERRCODE = 'LH003';
    ELSIF octet_length(seq_text) > 16 OR seq_text::bigint > 9007199254740991 THEN
        RAISE 'LH003 malformed token: the sequence is above 2^53-1' USING ERRCODE = 'LH003';
    END IF;
    resource := split_part(token, '@', 1);
    seq := seq_text::bigint;
    holder := decode(holder_text, 'hex');

    IF strpos(resource, '%') > 0 THEN
        -- An escape has two upper-case digits, and is not used for a character that needs none.
        IF resource ~ '%(?![0-9A-F]{2})|%(?:2[D-F]|3[0-9A]|[46][1-9A-F]|[57][0-9A]|5F|7E)' THEN
            RAISE 'LH003 malformed token: the percent-encoding is not canonical' USING ERRCODE = 'LH003';
        END IF;
        BEGIN
            SELECT convert_from(string_agg(
                CASE WHEN left(part[1], 1) = '%' THEN decode(right(part[1], 2), 'hex') ELSE part[1]::bytea END,
                ''::bytea ORDER BY place), 'UTF8')
            INTO resource
            FROM regexp_matches(resource, '%..|[^%]+', 'g') WITH ORDINALITY AS parts (part, place);
        EXCEPTION WHEN character_not_in_repertoire THEN
            RAISE 'LH003 malformed token: the resource is not UTF-8, or contains NUL' USING ERRCODE = 'LH003';
        END;
    END IF;
    IF starts_with(resource, '#floor:') THEN
        RAISE 'LH003 malformed token: the resource name is reserved' USING ERRCODE = 'LH003';
    ELSIF octet_length(resource) > 1024 THEN
        RAISE 'LH003 malformed token: the resource is longer than 1024 bytes' USING ERRCODE = 'LH003';
    END IF;
END
$body$;

-- Waits for up to a second until a mark is unlocked, after ending the sessions of frozen holders. Fails if the call has
-- waited for too long since `started`, and warns once after a second.
CREATE OR REPLACE FUNCTION @schema@.fence_wait(
    token text, is_claim boolean, started timestamptz, INOUT has_warned boolean
) LANGUAGE plpgsql AS $body$
DECLARE
    printable_name CONSTANT text := split_part(token, '@', 1);
    token_resource CONSTANT text := (@schema@.fence_parse(token)).resource;
    token_seq CONSTANT bigint := (@schema@.fence_parse(token)).seq;
    lock_key CONSTANT bigint := @schema@.fence_lock_key(token_resource);
    checked_at CONSTANT timestamptz := clock_timestamp();
    waited CONSTANT interval := checked_at - started;
    user_timeout CONSTANT text := current_setting('lock_timeout');
    time_left CONSTANT interval := COALESCE(NULLIF(user_timeout::interval, '0'), '30 s') - waited;
    other record;
    blockers text;
    is_superseded boolean := false;
BEGIN
    PERFORM pg_stat_clear_snapshot();
    FOR other IN SELECT * FROM @schema@.fence_sessions(token_resource) LOOP
        IF other.has_lock THEN
            blockers := concat_ws(', ', blockers, other.description);
        END IF;
        IF other.has_lock AND other.seq < token_seq AND @schema@.fence_end_if_frozen(other.pid, checked_at) THEN
            RAISE WARNING 'fence_check ended the session of a frozen holder of %: %', printable_name, other.description;
        ELSIF NOT other.has_lock AND other.seq > token_seq THEN
            is_superseded := true;
        END IF;
    END LOOP;
    blockers := COALESCE(blockers, 'an unknown session');

    -- The call of a cancelled request keeps running. It yields to a waiting call with a newer token, so that such
    -- calls do not use up the client's connections.
    IF time_left <= '0' OR is_claim AND is_superseded AND waited >= '1 s' THEN
        RAISE 'fence_check gave up waiting for the mark of %, which is locked by %', printable_name, blockers
        USING ERRCODE = 'lock_not_available';
    ELSIF waited >= '1 s' AND NOT has_warned THEN
        RAISE WARNING 'fence_check is waiting for the mark of %, which is locked by %', printable_name, blockers;
        has_warned := true;
    END IF;

    -- An error rolls this block back, which releases its lock and restores lock_timeout.
    BEGIN
        PERFORM set_config('lock_timeout', ceil(extract(epoch FROM LEAST(time_left, '1 s')) * 1000)::int::text, true);
        IF is_claim THEN
            PERFORM pg_advisory_xact_lock(lock_key);
            -- The claim keeps the lock, unless another transaction has made the claim unnecessary.
            IF NOT EXISTS (SELECT FROM @schema@.fence_mark WHERE resource = token_resource AND seq >= token_seq) THEN
                PERFORM set_config('lock_timeout', user_timeout, true);
                RETURN;
            END IF;
        ELSE
            -- This lock may be granted only because a newer claim is between two waits, so it is not kept.
            PERFORM pg_advisory_xact_lock_shared(lock_key);
        END IF;
        RAISE lock_not_available;
    EXCEPTION WHEN lock_not_available THEN
        -- The pause lets that claim queue again. It is no longer than this wait, because a short wait is usually for
        -- another transaction of the same hold.
        IF NOT is_claim THEN
            PERFORM pg_sleep(LEAST(extract(epoch FROM clock_timestamp() - checked_at), 0.25));
        END IF;
    END;
END
$body$;

-- Lists the other sessions that hold or await a resource's advisory lock, each with the sequence of its token.
CREATE OR REPLACE FUNCTION @schema@.fence_sessions(token_resource text)
RETURNS TABLE (pid int, has_lock boolean, seq bigint, description text) LANGUAGE sql AS $body$
    WITH advisory AS (
        SELECT pid, granted, mode, objsubid, classid::bigint AS high, objid::bigint AS low
        FROM pg_locks
        WHERE locktype = 'advisory' AND pid <> pg_backend_pid()
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    ), announced AS (
        SELECT pid, max(low) FILTER (WHERE high = tag::oid::bigint) << 31
            | max(low) FILTER (WHERE high = (~tag)::oid::bigint) AS seq
        FROM advisory, CAST(@schema@.fence_lock_key(token_resource) >> 32 AS int) AS tag
        WHERE objsubid = 2 GROUP BY pid
    ), lockers AS (
        SELECT pid, bool_or(granted) AS has_lock, bool_or(mode = 'ExclusiveLock') AS is_claim
        FROM advisory
        WHERE objsubid = 1 AND (high << 32 | low) = @schema@.fence_lock_key(token_resource) GROUP BY pid
    )
    SELECT pid, has_lock,
        -- A shared lock belongs to the token in the committed mark.
        CASE WHEN is_claim THEN announced.seq
            ELSE (SELECT seq FROM @schema@.fence_mark WHERE resource = token_resource) END,
        format('pid %s (role %s, application %L, %s)',
            pid, usename, application_name, COALESCE(state, 'state not visible'))
    FROM lockers LEFT JOIN announced USING (pid) JOIN pg_stat_activity USING (pid)
$body$;

-- Ends a session that had been waiting for its client for leasehold.frozen_timeout at the time `checked_at`, and still
-- is. Such a session is still in the transaction whose lock the caller has seen. Returns whether it was ended.
CREATE OR REPLACE FUNCTION @schema@.fence_end_if_frozen(session_pid int, checked_at timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $body$
DECLARE
    setting CONSTANT text := COALESCE(NULLIF(lower(current_setting('leasehold.frozen_timeout', true)), ''), '5s');
    user_role CONSTANT text := current_setting('role');
    was_ended boolean;
BEGIN
    -- Every role may call this function, but only one that can claim may end a session.
    IF NOT has_column_privilege('@schema@.fence_mark'::regclass, 'seq', 'UPDATE') THEN
        RETURN false;
    ELSIF setting = 'off' OR setting::interval <= '0' THEN
        RETURN false;
    END IF;
    -- The server compares the caller's current role with the other session's login.
    IF user_role <> 'none' AND NOT pg_has_role(session_user, 'USAGE')
        AND (SELECT usename FROM pg_stat_activity WHERE pid = session_pid) = session_user
    THEN
        SET LOCAL ROLE NONE;
    END IF;
    SELECT pg_terminate_backend(pid) INTO was_ended FROM pg_stat_activity
    WHERE pid = session_pid AND wait_event_type = 'Client' AND state_change < checked_at - setting::interval;
    IF current_setting('role') <> user_role THEN
        PERFORM set_config('role', user_role, true);
    END IF;
    RETURN was_ended IS TRUE;
EXCEPTION
    WHEN insufficient_privilege THEN
        RETURN false; -- The caller names the session in its warning and its error.
    WHEN invalid_datetime_format THEN
        RAISE 'leasehold.frozen_timeout must be an interval such as ''30s'', or ''off'', but is %', quote_literal(setting)
        USING ERRCODE = 'invalid_parameter_value';
END
$body$;

-- Deletes the marks whose tokens are older than `age` and whose names start with `<scope>:` or `<scope>/`, or any names
-- if `scope` is NULL. A scope that ends in `:` or `/` is itself the start of the names. Skips the marks that are locked,
-- and returns the number of deleted ones. The floors that it writes keep refusing all tokens up to the newest deleted
-- one, so `age` must be well above the longest time for which a lock is held.
CREATE OR REPLACE FUNCTION @schema@.fence_prune(scope text, age interval) RETURNS bigint LANGUAGE plpgsql AS $body$
DECLARE
    prefixes CONSTANT text[] := CASE
        WHEN scope IS NULL THEN ARRAY['']
        WHEN right(scope, 1) IN (':', '/') THEN ARRAY[scope]
        ELSE ARRAY[scope || ':', scope || '/'] END;
    cutoff CONSTANT numeric := extract(epoch FROM clock_timestamp() - age) * 1000000;
    no_holder CONSTANT bytea := decode(repeat('00', 16), 'hex');
    prefix text;
    deleted bigint;
    new_floor bigint;
    total bigint := 0;
BEGIN
    IF age IS NULL OR age < '0' THEN
        RAISE 'the age of fence_prune must not be NULL or negative' USING ERRCODE = 'invalid_parameter_value';
    END IF;
    FOREACH prefix IN ARRAY prefixes LOOP
        WITH old_marks AS (
            SELECT resource FROM @schema@.fence_mark
            WHERE resource > prefix AND starts_with(resource, prefix) AND NOT starts_with(resource, '#floor:')
                AND seq >= 1000000000000000 AND seq < cutoff
                -- An open transaction may have only the advisory lock.
                AND @schema@.fence_lock_key(resource) NOT IN (
                    SELECT classid::bigint << 32 | objid::bigint FROM pg_locks
                    WHERE locktype = 'advisory' AND objsubid = 1
                        AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))
            FOR UPDATE SKIP LOCKED
        ), deleted_marks AS (
            DELETE FROM @schema@.fence_mark WHERE resource IN (SELECT resource FROM old_marks) RETURNING seq
        )
        SELECT count(*), max(seq) + 1 INTO deleted, new_floor FROM deleted_marks;
        CONTINUE WHEN deleted = 0;
        total := total + deleted;

        -- This creates or locks the highest floor, so that no other transaction changes a floor meanwhile.
        INSERT INTO @schema@.fence_mark AS stored (resource, seq, holder) VALUES ('', 1000000000000000, no_holder)
        ON CONFLICT (resource) DO UPDATE SET seq = stored.seq;
        IF prefix <> '' THEN
            -- The highest floor is about to become too high for other scopes, so this saves its value for them.
            INSERT INTO @schema@.fence_mark (resource, seq, holder)
            SELECT '#floor:', seq, holder FROM @schema@.fence_mark WHERE resource = ''
            ON CONFLICT (resource) DO NOTHING;
            INSERT INTO @schema@.fence_mark (resource, seq, holder) VALUES ('#floor:' || prefix, new_floor, no_holder)
            ON CONFLICT (resource) DO NOTHING;
        END IF;
        UPDATE @schema@.fence_mark SET seq = GREATEST(seq, new_floor) WHERE resource IN ('', '#floor:' || prefix);
    END LOOP;
    RETURN total;
END
$body$;

-- Whoever may call fence_check must be able to call its helpers, whatever the default privileges are. They run with the
-- caller's privileges, and the one that ends sessions does nothing unless the caller may update the marks.
GRANT EXECUTE ON FUNCTION
    @schema@.fence_try_lock, @schema@.fence_floor_above, @schema@.fence_lock_key, @schema@.fence_try_claim_lock,
    @schema@.fence_split, @schema@.fence_parse, @schema@.fence_wait, @schema@.fence_sessions,
    @schema@.fence_end_if_frozen, @schema@.fence_is_only_call, @schema@.fence_queue_trigger,
    @schema@.fence_refuse_autocommit
TO PUBLIC;

$functions$;
    marks CONSTANT regclass := 'fence_mark';
    marks_schema CONSTANT text := (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = marks);
    version_label CONSTANT text := 'leasehold_v([0-9]+)';
    version CONSTANT int := substring(functions FROM version_label);
    -- Matches a comment, or captures a lexeme: a string, a quoted name, a word or a symbol. The start and the end of a
    -- comment that contains another one count as code.
    lexeme CONSTANT text := E'-{2}[^\n\r]*|/[*](?:(?!/[*]|[*]/).)*[*]/|(''[^'']*''|"[^"]*"|\\w+|\\S)';
    installed_body text;
    installed_version int;
    template text;
    script text;
    needs_repair boolean;
    user_timeout CONSTANT text := current_setting('lock_timeout');
BEGIN
    -- Without this lock, an earlier version could replace a later one that is being installed.
    PERFORM pg_advisory_xact_lock(hashtextextended('', marks::oid::bigint));
    SELECT prosrc INTO installed_body FROM pg_proc WHERE oid = to_regprocedure(marks_schema || '.fence_check(text)');
    installed_version := substring(installed_body FROM version_label);
    IF installed_body IS NOT NULL AND installed_version IS NULL THEN
        RAISE 'another function is already named %.fence_check(text)', marks_schema USING ERRCODE = 'duplicate_function';
    ELSIF installed_version > version THEN
        RETURN;
    ELSIF strpos(marks_schema, '$body$') > 0 THEN
        RAISE 'the name of the schema must not contain $body$' USING ERRCODE = 'invalid_name';
    END IF;

    -- One pass of format() inserts both forms of the name, which can contain any text.
    template := replace(functions, '%', '%%');
    template := replace(template, '''@schema@.fence_mark''', '%2$L');
    template := replace(template, '@schema@', '%1$s');
    script := format(template, marks_schema, marks_schema || '.fence_mark');
    BEGIN
        EXECUTE script;
    EXCEPTION WHEN insufficient_privilege THEN
        IF installed_version IS NULL THEN
            RAISE;
        ELSIF installed_version < version THEN
            -- Every version names its schema, and stops working if that is renamed.
            needs_repair := strpos(installed_body, ' ' || marks_schema || '.fence_') = 0;
        ELSE
            -- Every second part of the script is the body of a function. Editors and migration tools change white
            -- space and comments, so only the lexemes are compared.
            needs_repair := EXISTS (
                SELECT array_remove(ARRAY(SELECT unnest(regexp_matches(body, lexeme, 'g'))), NULL)
                FROM unnest(string_to_array(script, '$body$')) WITH ORDINALITY AS parts (body, place)
                WHERE place % 2 = 0
                EXCEPT
                SELECT array_remove(ARRAY(SELECT unnest(regexp_matches(prosrc, lexeme, 'g'))), NULL)
                FROM pg_proc WHERE pronamespace = marks_schema::regnamespace AND starts_with(proname, 'fence_'));
        END IF;
        IF needs_repair THEN
            RAISE 'fence_check or a related function is missing, was changed or names another schema, and was not '
                'repaired (%); run this migration as its owner', SQLERRM USING ERRCODE = 'insufficient_privilege';
        ELSIF installed_version < version THEN
            RAISE WARNING 'fence_check was not upgraded (%); run this migration as its owner', SQLERRM;
            RETURN;
        END IF;
    END;

    IF EXISTS (SELECT FROM pg_trigger WHERE tgrelid = marks AND tgname = 'fence_refuse_autocommit') THEN
        RETURN;
    END IF;
    BEGIN
        -- CREATE TRIGGER would lock the table before it checks the privilege.
        IF NOT has_table_privilege(marks, 'TRIGGER') THEN
            RAISE 'this role lacks the privilege TRIGGER' USING ERRCODE = 'insufficient_privilege';
        END IF;
        -- New claims queue behind CREATE TRIGGER, so it must not wait long for a frozen holder.
        IF user_timeout::interval NOT BETWEEN '1 ms' AND '1 s' THEN
            SET LOCAL lock_timeout = '1s';
        END IF;
        EXECUTE format(
            'CREATE CONSTRAINT TRIGGER fence_refuse_autocommit AFTER INSERT OR UPDATE ON %1$s.fence_mark '
            'INITIALLY DEFERRED FOR EACH ROW WHEN (current_setting(''leasehold.claim'', true) <> '''') '
            'EXECUTE FUNCTION %1$s.fence_refuse_autocommit()', marks_schema);
        PERFORM set_config('lock_timeout', user_timeout, true);
    EXCEPTION WHEN insufficient_privilege OR lock_not_available OR deadlock_detected THEN
        RAISE WARNING 'fence_check cannot refuse calls in autocommit mode, because its trigger was not created (%); '
            'run this migration again as the owner of fence_mark, while no claim stays open', SQLERRM;
    END;
END
$install$;
