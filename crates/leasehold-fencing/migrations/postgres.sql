-- One row per resource, with the sequence and holder of its newest token.
-- COLLATE "C" compares names byte by byte, regardless of the database's collation.
CREATE TABLE IF NOT EXISTS fence_mark (
    resource TEXT COLLATE "C" PRIMARY KEY,
    seq BIGINT NOT NULL,
    holder BYTEA NOT NULL
)
;
