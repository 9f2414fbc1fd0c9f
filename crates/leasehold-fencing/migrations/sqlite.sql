-- One row per resource, with the sequence and holder of its newest token.
CREATE TABLE IF NOT EXISTS fence_mark (
    resource TEXT NOT NULL PRIMARY KEY COLLATE BINARY,
    seq INTEGER NOT NULL,
    holder BLOB NOT NULL CHECK (length(holder) = 16)
) WITHOUT ROWID
;
