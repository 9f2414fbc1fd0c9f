-- One row per resource, with the sequence and holder of its newest token.
-- The columns are binary because MySQL's text collations ignore case and trailing spaces.
-- InnoDB is explicit because fencing needs transactions.
CREATE TABLE IF NOT EXISTS fence_mark (
    resource VARBINARY(1024) NOT NULL PRIMARY KEY,
    seq BIGINT NOT NULL,
    holder BINARY(16) NOT NULL
) ENGINE = InnoDB
;
