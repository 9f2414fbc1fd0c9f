-- Installs the procedure fence_check, which uses the fence_mark table of its own database.
-- This is one statement. It needs MySQL 8.0.29 or MariaDB 10.6, and never replaces an installed version.
CREATE PROCEDURE IF NOT EXISTS fence_check(tokens MEDIUMTEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
SQL SECURITY INVOKER
COMMENT 'leasehold_v1'
BEGIN
    -- Lists of tokens, with one space between two tokens.
    DECLARE remaining, sorted, later MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT '';
    DECLARE token, neighbour, encoded MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
    DECLARE token_count, token_number INT DEFAULT 0;
    DECLARE token_resource MEDIUMBLOB;
    DECLARE token_seq, mark_seq BIGINT;
    DECLARE token_holder, mark_holder BINARY(16);
    -- The numbers of the tokens that have to claim, separated by commas.
    DECLARE to_claim MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT '';
    DECLARE is_autocommit, is_locking_pass, is_cluster, has_earlier_statement BOOLEAN DEFAULT FALSE;
    DECLARE rollbacks_before BIGINT;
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
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    -- Outside a transaction, a savepoint disappears at once.
    BEGIN
        DECLARE CONTINUE HANDLER FOR 1305 SET is_autocommit = TRUE;
        SAVEPOINT leasehold_check;
        RELEASE SAVEPOINT leasehold_check;
    END;
    IF is_autocommit THEN
        START TRANSACTION;
    END IF;

    -- Galera, or Group Replication in multi-primary mode. A server that lacks a variable fails to parse its name.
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

    -- Every client locks marks in the byte order of the tokens' text, so several tokens cannot deadlock.
    SET remaining = TRIM(REGEXP_REPLACE(COALESCE(tokens, ''), '[[:space:]]+', ' '));
    IF remaining = '' THEN
        SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the argument is NULL or empty';
    END IF;
    WHILE remaining <> '' DO
        SET token = SUBSTRING_INDEX(remaining, ' ', 1);
        SET remaining = SUBSTRING(remaining, CHAR_LENGTH(token) + 2);
        IF token NOT REGEXP '^[-A-Za-z0-9._~/:%]+@(0|[1-9][0-9]{0,15}):[0-9a-f]{32}$' THEN
            SIGNAL SQLSTATE 'LH003'
            SET MESSAGE_TEXT = 'LH003 malformed token: expected <resource>@<sequence>:<holder>';
        ELSEIF token REGEXP '%(?![0-9A-F]{2})|%(2[D-F]|3[0-9A]|[46][1-9A-F]|[57][0-9A]|5F|7E)' THEN
            SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the percent-encoding is not canonical';
        END IF;
        SET later = '';
        SET neighbour = SUBSTRING_INDEX(sorted, ' ', -1);
        WHILE neighbour > token DO
            SET later = CONCAT(' ', neighbour, later);
            SET sorted = LEFT(sorted, CHAR_LENGTH(sorted) - CHAR_LENGTH(neighbour) - 1);
            SET neighbour = SUBSTRING_INDEX(sorted, ' ', -1);
        END WHILE;
        IF neighbour <> token THEN
            IF LOCATE(CONCAT(' ', SUBSTRING_INDEX(token, '@', 1), '@'), CONCAT(' ', neighbour, later)) > 0 THEN
                SIGNAL SQLSTATE 'LH003'
                SET MESSAGE_TEXT = 'LH003 malformed token: two different tokens have the same resource';
            END IF;
            SET sorted = CONCAT_WS(' ', NULLIF(sorted, ''), token);
            SET token_count = token_count + 1;
        END IF;
        SET sorted = TRIM(CONCAT(sorted, later));
    END WHILE;

    -- The first pass reads the marks to find out which lock each needs, because two claims that both upgrade a
    -- shared lock would deadlock. The second pass takes the locks and decides.
    SAVEPOINT leasehold_check;
    passes: LOOP
        SET remaining = sorted;
        SET token_number = 0;
        WHILE remaining <> '' DO
            SET token = SUBSTRING_INDEX(remaining, ' ', 1);
            SET remaining = SUBSTRING(remaining, CHAR_LENGTH(token) + 2);
            SET token_number = token_number + 1;
            SET token_seq = SUBSTRING_INDEX(SUBSTRING_INDEX(token, '@', -1), ':', 1);
            SET token_holder = UNHEX(RIGHT(token, 32));
            SET encoded = SUBSTRING_INDEX(token, '@', 1);
            SET token_resource = '';
            WHILE LOCATE('%', encoded) > 0 AND LENGTH(token_resource) <= 1024 DO
                SET token_resource = CONCAT(
                    token_resource,
                    CAST(SUBSTRING_INDEX(encoded, '%', 1) AS BINARY),
                    UNHEX(SUBSTRING(encoded, LOCATE('%', encoded) + 1, 2)));
                SET encoded = SUBSTRING(encoded, LOCATE('%', encoded) + 3);
            END WHILE;
            SET token_resource = CONCAT(token_resource, CAST(encoded AS BINARY));
            SET mark_seq = NULL;

            IF NOT is_locking_pass THEN
                IF token_seq > 9007199254740991 THEN
                    SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the sequence is above 2^53-1';
                ELSEIF LENGTH(token_resource) > 1024 THEN
                    SIGNAL SQLSTATE 'LH003'
                    SET MESSAGE_TEXT = 'LH003 malformed token: the resource is longer than 1024 bytes';
                ELSEIF NOT CAST(CONVERT(token_resource USING utf8mb4) AS BINARY) <=> token_resource THEN
                    SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the resource is not UTF-8';
                ELSEIF LEFT(token_resource, 7) = '#floor:' THEN
                    SIGNAL SQLSTATE 'LH003' SET MESSAGE_TEXT = 'LH003 malformed token: the resource name is reserved';
                END IF;
                SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark WHERE resource = token_resource;
                -- A pruned mark is replaced by a floor. Only clock-based tokens are pruned.
                IF token_seq >= 1000000000000000 AND COALESCE(mark_seq, 0) < 1000000000000000 THEN
                    SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark
                    WHERE seq > token_seq AND (
                        resource = '' AND NOT EXISTS (SELECT 1 FROM fence_mark WHERE resource = '#floor:')
                        OR resource >= '#floor:' AND resource < '#floor;'
                            AND SUBSTRING(resource, 8) = LEFT(token_resource, LENGTH(resource) - 7))
                    ORDER BY seq DESC LIMIT 1;
                END IF;
                IF mark_seq IS NULL OR mark_seq < token_seq THEN
                    SET to_claim = CONCAT(to_claim, token_number, ',');
                END IF;
            ELSE
                IF FIND_IN_SET(token_number, to_claim) > 0 THEN
                    -- Each assignment sees the earlier ones, so their order matters.
                    INSERT INTO fence_mark (resource, seq, holder) VALUES (token_resource, token_seq, token_holder)
                    ON DUPLICATE KEY UPDATE
                        holder = IF(seq < token_seq, token_holder, holder), seq = GREATEST(seq, token_seq);
                ELSEIF is_cluster THEN
                    -- Row locks stay on one node, and a cluster detects conflicts only between changed rows.
                    UPDATE fence_mark SET seq = -1 WHERE resource = token_resource AND seq = token_seq;
                    UPDATE fence_mark SET seq = token_seq WHERE resource = token_resource AND seq = -1;
                END IF;
                -- A locking read sees the latest commit, even if the transaction has an older snapshot.
                SELECT seq, holder INTO mark_seq, mark_holder FROM fence_mark WHERE resource = token_resource
                LOCK IN SHARE MODE;
                IF mark_seq IS NULL OR mark_seq < token_seq THEN
                    SIGNAL SQLSTATE '40001'
                    SET MESSAGE_TEXT = 'the mark was pruned or rolled back during fence_check: repeat the transaction';
                END IF;
            END IF;

            IF mark_seq > token_seq OR mark_seq = token_seq AND mark_holder <> token_holder THEN
                SET message = LEFT(CONCAT(
                    IF(mark_seq > token_seq, 'LH001 stale', 'LH002 duplicate'), ' token (', token_number, ' of ',
                    token_count, '), mark ', mark_seq, ':', LOWER(HEX(mark_holder)), ', token ', token), 128);
                IF mark_seq > token_seq THEN
                    SIGNAL SQLSTATE 'LH001' SET MESSAGE_TEXT = message;
                END IF;
                SIGNAL SQLSTATE 'LH002' SET MESSAGE_TEXT = message;
            END IF;
        END WHILE;
        IF is_locking_pass THEN
            LEAVE passes;
        END IF;
        SET is_locking_pass = TRUE;

        -- The first pass has taken a snapshot, which would miss a commit that a claim waits for. If InnoDB joined
        -- the transaction after the savepoint, this ends InnoDB's part of it, including the snapshot.
        IF to_claim = '' OR is_autocommit THEN
            ROLLBACK TO SAVEPOINT leasehold_check;
        ELSE
            -- After an earlier statement, the snapshot remains. Handler_rollback counts the rollback only if it has
            -- ended an engine's part, and needs no privilege. The counter's table depends on the server.
            SET @leasehold_query = CONCAT(
                'SELECT variable_value INTO @leasehold_rollbacks FROM ',
                IF(VERSION() LIKE '%MariaDB%', 'information_schema', 'performance_schema'),
                '.session_status WHERE variable_name = ''Handler_rollback''');
            PREPARE leasehold_probe FROM @leasehold_query;
            EXECUTE leasehold_probe;
            SET rollbacks_before = @leasehold_rollbacks;
            ROLLBACK TO SAVEPOINT leasehold_check;
            EXECUTE leasehold_probe;
            DEALLOCATE PREPARE leasehold_probe;
            SET has_earlier_statement = COALESCE(@leasehold_rollbacks = rollbacks_before, TRUE);
        END IF;
        RELEASE SAVEPOINT leasehold_check;
    END LOOP;

    -- This comes last, so that a stale token is reported as stale.
    IF has_earlier_statement THEN
        SIGNAL SQLSTATE 'LH004' SET MESSAGE_TEXT =
            'LH004 fence_check cannot claim after another statement: call it first, or commit a call before this transaction';
    END IF;
    IF is_autocommit THEN
        COMMIT AND NO CHAIN NO RELEASE;
    END IF;
END
