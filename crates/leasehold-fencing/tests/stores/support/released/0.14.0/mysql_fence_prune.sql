-- Installs the procedure fence_prune(scope, age_seconds, OUT deleted). It needs MySQL 8.0.29 or MariaDB 10.6.
--
-- The procedure deletes the marks whose tokens are older than the age and whose names start with `<scope>:` or
-- `<scope>/`, or any names if the scope is NULL. A scope that ends in `:` or `/` is itself the start of the names.
-- The procedure skips the marks that are locked. In place of the deleted marks it writes floors, which keep refusing
-- all tokens up to the newest deleted one. The age must be well above the longest hold plus the longest wait for a
-- mark, because fence_check reads the floors before it waits. A floor is a row of fence_mark:
--   '#floor:<prefix>'   applies to the resources that start with <prefix>, which may be empty.
--   ''                  is the highest floor. It applies to all resources if there is no row '#floor:'.
--
-- Call it outside a transaction, because it commits after every 500 marks. Until then, it locks those rows and the
-- floors. It runs with the caller's privileges: EXECUTE on it, and SELECT, INSERT, UPDATE and DELETE on fence_mark.
--
-- This file is one statement. In MariaDB, running it again replaces any version and keeps its grants. In MySQL, it
-- leaves an installed version alone. Do not let a tool strip the executable comments in it.
CREATE /*M! OR REPLACE */ PROCEDURE /*!80029 IF NOT EXISTS */ fence_prune(
    scope VARCHAR(1024) CHARACTER SET utf8mb4, age_seconds BIGINT, OUT deleted BIGINT)
MODIFIES SQL DATA
SQL SECURITY INVOKER
COMMENT 'leasehold_v4'
BEGIN
    DECLARE cutoff DECIMAL(30) DEFAULT (UNIX_TIMESTAMP() - CAST(age_seconds AS DECIMAL(20))) * 1000000;
    DECLARE prefix, last_resource VARBINARY(4100)
        DEFAULT COALESCE(IF(RIGHT(CAST(scope AS BINARY), 1) IN (':', '/'), scope, CONCAT(scope, ':')), '');
    DECLARE mark_seq, new_floor, highest_floor BIGINT;
    DECLARE is_batch_done BOOLEAN;
    -- The byte FF does not occur in UTF-8, so it ends the range of the names with the prefix.
    DECLARE old_marks CURSOR FOR
        SELECT resource, seq FROM fence_mark
        WHERE resource > last_resource AND resource < CONCAT(prefix, X'FF') AND LEFT(resource, 7) <> '#floor:'
            AND seq >= 1000000000000000 AND seq < cutoff
        ORDER BY resource LIMIT 500 FOR UPDATE SKIP LOCKED;
    DECLARE CONTINUE HANDLER FOR NOT FOUND SET is_batch_done = TRUE;

    IF age_seconds IS NULL OR age_seconds < 0 THEN
        SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT = 'the age of fence_prune must not be NULL or negative';
    END IF;
    SET deleted = 0;
    batches: LOOP
        -- At higher levels, the search would keep every row locked that it has visited.
        SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        START TRANSACTION;
        SET new_floor = 0, is_batch_done = FALSE;
        BEGIN
            DECLARE EXIT HANDLER FOR SQLEXCEPTION
            BEGIN
                ROLLBACK AND NO CHAIN NO RELEASE;
                RESIGNAL;
            END;
            OPEN old_marks;
            FETCH old_marks INTO last_resource, mark_seq;
            IF NOT is_batch_done THEN
                -- This creates or locks the highest floor, so that no other transaction changes a floor meanwhile.
                INSERT INTO fence_mark (resource, seq, holder) VALUES ('', 1000000000000000, '')
                ON DUPLICATE KEY UPDATE seq = seq;
                -- That floor is about to become too high for other scopes, so '#floor:' saves its value for them.
                IF scope IS NOT NULL THEN
                    SELECT seq INTO highest_floor FROM fence_mark WHERE resource = '';
                    INSERT INTO fence_mark (resource, seq, holder)
                    VALUES ('#floor:', highest_floor, ''), (CONCAT('#floor:', prefix), mark_seq + 1, '')
                    ON DUPLICATE KEY UPDATE seq = seq;
                END IF;
            END IF;
            WHILE NOT is_batch_done DO
                -- The floors come first, because KILL QUERY stops the procedure without a rollback.
                IF mark_seq >= new_floor THEN
                    SET new_floor = mark_seq + 1;
                    UPDATE fence_mark SET seq = GREATEST(seq, new_floor) WHERE resource = '';
                    UPDATE fence_mark SET seq = GREATEST(seq, new_floor) WHERE resource = CONCAT('#floor:', prefix);
                END IF;
                DELETE FROM fence_mark WHERE resource = last_resource;
                SET deleted = deleted + 1;
                FETCH old_marks INTO last_resource, mark_seq;
            END WHILE;
            CLOSE old_marks;
        END;
        COMMIT AND NO CHAIN NO RELEASE;

        IF new_floor = 0 AND prefix = CONCAT(scope, ':') THEN
            SET prefix = CONCAT(scope, '/'), last_resource = prefix;
        ELSEIF new_floor = 0 THEN
            LEAVE batches;
        END IF;
    END LOOP;
END;
