-- Installs the procedure fence_check(tokens). It needs MySQL 8.0.29 or MariaDB 10.6.
--
-- The procedure fails unless every token is the newest one of its resource, and keeps newer tokens out until the
-- transaction ends. Call it first in the transaction. TRUNCATE and other statements that commit implicitly end that
-- protection without an error. A claim that is not first fails, unless the session is at READ COMMITTED. If such a
-- session raises the level of one transaction, a claim that is not first can miss the previous holder's last commit.
--
-- A token has the form <resource>@<sequence>:<holder>. Each new holder of a lock gets a higher sequence. A resource's
-- row in fence_mark, its mark, has the newest token so far. To claim a resource is to store a newer token there.
-- Step 5, below, has the rule by which a token is accepted or refused.
--
-- Tables
--   The procedure reads and writes fence_mark in its own database. A claim above READ COMMITTED also reads the session's
--   counters in session_status.
--
-- Locks, all held until the caller's transaction ends
--   The procedure locks the row of each token's mark. The lock is exclusive for a claim and in a cluster with several
--   primaries, and shared otherwise. InnoDB does not limit the number of row locks.
--
-- Waiting
--   A claim waits for the open transactions of the previous holder, and other calls for that resource wait for the
--   claim. Each wait ends after innodb_lock_wait_timeout. The procedure never ends another session.
--
-- The caller's session
--   After an error, the procedure rolls the transaction back and starts a read-only one. Outside a transaction, it fails
--   and starts none. It uses a savepoint, a prepared statement and a variable whose names start with leasehold_.
--
-- Privileges
--   The procedure runs with the caller's privileges: EXECUTE on it, and SELECT, INSERT and UPDATE on fence_mark.
--
-- This file is one statement. In MariaDB, running it again replaces any version and keeps its grants. In MySQL, it
-- leaves an installed version alone. Do not let a tool strip the executable comments in it.
-- A dump includes the procedure only with the option --routines.
CREATE /*M! OR REPLACE */ PROCEDURE /*!80029 IF NOT EXISTS */ fence_check(tokens MEDIUMTEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
SQL SECURITY INVOKER
COMMENT 'leasehold_v4'
BEGIN
    -- Each entry has the form <token>,<resource in hexadecimal>. The lists have a space before each entry.
    DECLARE entries, remaining, entry, token MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT '';
    DECLARE token_count, place INT DEFAULT 0;
    DECLARE token_resource MEDIUMBLOB;
    DECLARE token_seq, mark_seq BIGINT;
    DECLARE token_holder, mark_holder BINARY(16);
    -- One letter for each token: y if it has to claim, and otherwise n.
    DECLARE claims MEDIUMBLOB DEFAULT '';
    DECLARE is_claim, is_autocommit, is_cluster, has_old_snapshot BOOLEAN DEFAULT FALSE;
    DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;

    -- An error does not abort a transaction in MySQL. A read-only transaction takes the place of the caller's,
    -- so that a caller who ignores the error cannot write.
    DECLARE EXIT HANDLER FOR SQLEXCEPTION
    BEGIN
        ROLLBACK AND NO CHAIN NO RELEASE;
        IF NOT is_autocommit THEN
            START TRANSACTION READ ONLY;
        END IF;
        RESIGNAL;
    END;
    DECLARE CONTINUE HANDLER FOR NOT FOUND SET mark_seq = -1;

    -- Outside a transaction, a savepoint disappears at once.
    BEGIN
        DECLARE CONTINUE HANDLER FOR 1305 SET is_autocommit = TRUE;
        SAVEPOINT leasehold_check;
        RELEASE SAVEPOINT leasehold_check;
    END;

    -- Step 1: parse the tokens and sort them. All clients lock marks in this order, so two calls cannot deadlock.
    SET remaining = TRIM(REGEXP_REPLACE(COALESCE(tokens, ''), _utf8mb4 X'5B090A0C0D5D', ' ')); -- [\t\n\f\r]
    IF remaining = '' THEN
        SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the argument is NULL or empty';
    END IF;
    parse: WHILE LENGTH(remaining) > 0 DO
    BEGIN
        DECLARE encoded, later MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT '';
        SET token = SUBSTRING_INDEX(remaining, ' ', 1);
        SET remaining = LTRIM(SUBSTRING(remaining, CHAR_LENGTH(token) + 1));
        SET encoded = SUBSTRING_INDEX(token, '@', 1);
        IF token NOT REGEXP '^[-A-Za-z0-9._~/:%]+@(0|[1-9][0-9]{0,15}):[0-9a-f]{32}$'
            OR LENGTH(SUBSTRING_INDEX(token, ':', -1)) <> 32
        THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: expected <resource>@<sequence>:<holder>';
        ELSEIF CAST(SUBSTRING_INDEX(SUBSTRING_INDEX(token, '@', -1), ':', 1) AS SIGNED) > 9007199254740991 THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the sequence is above 2^53-1';
        ELSEIF LOCATE(CONCAT(' ', token, ','), entries) > 0 THEN
            ITERATE parse; -- A repeated token counts once.
        ELSEIF LOCATE(CONCAT(' ', encoded, '@'), entries) > 0 THEN
            SIGNAL SQLSTATE 'LH003'
            SET MESSAGE_TEXT = 'LH003 malformed token: two different tokens have the same resource';
        -- An escape has two upper-case digits, and is not used for a character that needs none.
        ELSEIF encoded REGEXP '%(?![0-9A-F]{2})|%(2[D-F]|3[0-9A]|[46][1-9A-F]|[57][0-9A]|5F|7E)' THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the percent-encoding is not canonical';
        END IF;

        SET token_resource = '';
        WHILE LOCATE('%', encoded) > 0 AND LENGTH(token_resource) <= 1024 DO
            SET token_resource = CONCAT(
                token_resource,
                CAST(SUBSTRING_INDEX(encoded, '%', 1) AS BINARY),
                UNHEX(SUBSTRING(encoded, LOCATE('%', encoded) + 1, 2)));
            SET encoded = SUBSTRING(encoded, LOCATE('%', encoded) + 3);
        END WHILE;
        SET token_resource = CONCAT(token_resource, CAST(encoded AS BINARY));
        IF LENGTH(token_resource) > 1024 THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the resource is longer than 1024 bytes';
        -- The conversion accepts surrogates, which start with ED A or ED B.
        ELSEIF NOT CAST(CONVERT(token_resource USING utf8mb4) AS BINARY) <=> token_resource
            OR token REGEXP '%ED%[AB]'
        THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the resource is not UTF-8';
        ELSEIF LEFT(token_resource, 7) = '#floor:' THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the resource name is reserved';
        END IF;

        WHILE SUBSTRING_INDEX(entries, ' ', -1) > token DO
            SET entry = CONCAT(' ', SUBSTRING_INDEX(entries, ' ', -1));
            SET later = CONCAT(entry, later);
            SET entries = LEFT(entries, LENGTH(entries) - LENGTH(entry));
        END WHILE;
        SET entries = CONCAT(entries, ' ', token, ',', HEX(token_resource), later);
        SET token_count = token_count + 1;
    END;
    END WHILE;

    IF is_autocommit THEN
        SIGNAL SQLSTATE 'LH005' SET MESSAGE_TEXT =
            'LH005 fence_check protects nothing in autocommit mode: call it after BEGIN, in the transaction that reads and writes';
    END IF;

    -- Step 2: read the marks without locks, to learn which tokens have to claim. Two claims that both upgraded a shared
    -- lock would deadlock.
    SAVEPOINT leasehold_check;
    SET place = 0;
    WHILE place < token_count DO
        SET place = place + 1;
        SET entry = SUBSTRING_INDEX(SUBSTRING_INDEX(entries, ' ', place + 1), ' ', -1);
        SET token_resource = UNHEX(SUBSTRING_INDEX(entry, ',', -1));
        SET token_seq = SUBSTRING_INDEX(SUBSTRING_INDEX(entry, '@', -1), ':', 1);
        SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark WHERE resource = token_resource;
        -- A sequence of 10^15 or more is a Unix time in microseconds. Only such marks are pruned. Pruning leaves floors,
        -- which are rows that refuse the older tokens of resources without a mark. mysql_fence_prune.sql describes them.
        IF token_seq >= 1000000000000000 AND mark_seq < 1000000000000000 THEN
            SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark
            WHERE seq > token_seq AND (
                resource = '' AND NOT EXISTS (SELECT 1 FROM fence_mark WHERE resource = '#floor:')
                OR resource >= '#floor:' AND resource < '#floor;'
                    AND SUBSTRING(resource, 8) = LEFT(token_resource, LENGTH(resource) - 7))
            ORDER BY seq DESC LIMIT 1;
        END IF;
        -- A token that is already known to be stale does not wait for a lock.
        IF mark_seq > token_seq THEN
            SET message = LEFT(CONCAT('LH001 stale token (', place, ' of ', token_count, '), mark ', mark_seq, ':',
                LOWER(HEX(mark_holder)), ', token ', SUBSTRING_INDEX(entry, ',', 1)), 128);
            SIGNAL SQLSTATE 'LH001' SET MESSAGE_TEXT = message;
        END IF;
        SET claims = CONCAT(claims, IF(mark_seq < token_seq, 'y', 'n'));
    END WHILE;

    -- Step 3: discard the snapshot that those reads have taken, because it would miss a commit that a claim waits for.
    -- That fails silently if the caller had already used a table, which matters only above READ COMMITTED. The server
    -- shows the session's isolation level, but not one that SET TRANSACTION has chosen.
    BEGIN
        DECLARE savepoints, rollbacks, rollbacks_after BIGINT DEFAULT 0;
        IF LOCATE('y', claims) > 0
            AND /*M! @@tx_isolation */ /*!80000 @@transaction_isolation */ IN ('REPEATABLE-READ', 'SERIALIZABLE')
        THEN
            SELECT SUM(IF(variable_name = 'Handler_savepoint', variable_value, 0)),
                SUM(IF(variable_name = 'Handler_rollback', variable_value, 0)) INTO savepoints, rollbacks
            FROM /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */
            WHERE variable_name IN ('Handler_savepoint', 'Handler_rollback');
        END IF;
        ROLLBACK TO SAVEPOINT leasehold_check;
        -- The server counts the rollback only if it has discarded the snapshot. This query is slow, so it is skipped if
        -- the session has never counted a savepoint, which it does for each one that follows the use of a table.
        IF NOT savepoints <=> 0 THEN
            SELECT variable_value INTO rollbacks_after
            FROM /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */
            WHERE variable_name = 'Handler_rollback';
            SET has_old_snapshot = COALESCE(rollbacks_after = rollbacks, TRUE);
        END IF;
    END;
    RELEASE SAVEPOINT leasehold_check;

    -- Step 4: unless every token claims, find out whether this is a cluster with several primaries. That is Galera or
    -- Group Replication. An unknown variable is a parse error, so the queries use PREPARE.
    IF LOCATE('n', claims) > 0 THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1193 BEGIN END;
            PREPARE leasehold_probe FROM 'SET @leasehold_cluster = @@wsrep_on';
            EXECUTE leasehold_probe;
            DEALLOCATE PREPARE leasehold_probe;
            SET is_cluster = @leasehold_cluster;
        END;
        BEGIN
            DECLARE EXIT HANDLER FOR 1193 BEGIN END;
            PREPARE leasehold_probe FROM 'SET @leasehold_cluster = NOT @@group_replication_single_primary_mode';
            EXECUTE leasehold_probe;
            DEALLOCATE PREPARE leasehold_probe;
            SET is_cluster = is_cluster OR @leasehold_cluster;
        END;
    END IF;

    -- Step 5, the safety rule: lock each mark, compare it with the token, and claim.
    SET place = 0;
    WHILE place < token_count DO
        SET place = place + 1;
        SET entry = SUBSTRING_INDEX(SUBSTRING_INDEX(entries, ' ', place + 1), ' ', -1);
        SET token = SUBSTRING_INDEX(entry, ',', 1);
        SET token_resource = UNHEX(SUBSTRING_INDEX(entry, ',', -1));
        SET token_seq = SUBSTRING_INDEX(SUBSTRING_INDEX(token, '@', -1), ':', 1);
        SET token_holder = UNHEX(RIGHT(token, 32));
        SET is_claim = SUBSTRING(claims, place, 1) = 'y';

        IF is_claim OR is_cluster THEN
            -- Locks the row exclusively, and creates it if it is missing. FOR UPDATE would lock a gap in that case.
            INSERT INTO fence_mark (resource, seq, holder) VALUES (token_resource, 0, token_holder)
            ON DUPLICATE KEY UPDATE seq = seq;
        END IF;
        -- A locking read sees the latest commit, even if the transaction has an older snapshot.
        SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark WHERE resource = token_resource LOCK IN SHARE MODE;

        IF mark_seq > token_seq OR mark_seq = token_seq AND mark_holder <> token_holder THEN
            SET message = LEFT(CONCAT(IF(mark_seq > token_seq, 'LH001 stale', 'LH002 duplicate'), ' token (', place,
                ' of ', token_count, '), mark ', mark_seq, ':', LOWER(HEX(mark_holder)), ', token ', token), 128);
            IF mark_seq > token_seq THEN
                SIGNAL SQLSTATE 'LH001' SET MESSAGE_TEXT = message;
            END IF;
            SIGNAL SQLSTATE 'LH002' SET MESSAGE_TEXT = message;
        ELSEIF mark_seq < token_seq AND NOT is_claim THEN
            SIGNAL SQLSTATE '40001'
            SET MESSAGE_TEXT = 'the mark was pruned or rolled back during fence_check: repeat the transaction';
        ELSEIF mark_seq < token_seq THEN
            UPDATE fence_mark SET seq = token_seq, holder = token_holder WHERE resource = token_resource;
        ELSEIF is_claim OR is_cluster THEN
            -- Row locks stay on one node of a cluster, which detects conflicts only between changed rows.
            UPDATE fence_mark SET seq = -1 WHERE resource = token_resource;
            UPDATE fence_mark SET seq = token_seq WHERE resource = token_resource;
        END IF;
    END WHILE;

    -- This comes last, so that a stale token is reported as stale.
    IF has_old_snapshot THEN
        SIGNAL SQLSTATE 'LH004' SET MESSAGE_TEXT =
            'LH004 fence_check cannot claim after another statement: call it first, or commit a call in an earlier transaction';
    END IF;
END;
