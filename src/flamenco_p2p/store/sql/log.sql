-- migration: 1
-- The durable log of decisions: one row is one batch, one fsync. Local to this node.
CREATE TABLE log (
    idx INTEGER PRIMARY KEY, term INTEGER NOT NULL, node_id BLOB NOT NULL,
    payload BLOB NOT NULL, crc32 INTEGER NOT NULL
) STRICT;
-- migration: 2
-- The log of a farm with many voters. `log_v1` is empty and not used any more.
ALTER TABLE log RENAME TO log_v1;

-- What was promised, where the log begins and what is half done: one row, as msgpack.
CREATE TABLE hard (
    one INTEGER PRIMARY KEY CHECK (one = 1), words BLOB NOT NULL, crc32 INTEGER NOT NULL
) STRICT;

-- Generations, written out once and named by a number in the entries.
CREATE TABLE gids (no INTEGER PRIMARY KEY, gid BLOB NOT NULL UNIQUE) STRICT;

CREATE TABLE entries (
    idx INTEGER PRIMARY KEY, gid_no INTEGER NOT NULL, term INTEGER NOT NULL,
    kind INTEGER NOT NULL, payload BLOB NOT NULL, crc32 INTEGER NOT NULL
) STRICT;

-- name: hard
SELECT words, crc32 FROM hard
-- name: set_hard
INSERT INTO hard (one, words, crc32) VALUES (1, ?, ?)
ON CONFLICT (one) DO UPDATE SET words = excluded.words, crc32 = excluded.crc32
-- name: gids
SELECT no, gid FROM gids
-- name: insert_gid
INSERT INTO gids (no, gid) VALUES (?, ?)
-- name: extent
SELECT count(*), min(idx), max(idx), coalesce(sum(length(payload)), 0) FROM entries
-- name: append
INSERT INTO entries (idx, gid_no, term, kind, payload, crc32) VALUES (?, ?, ?, ?, ?, ?)
-- name: from
SELECT idx, gid_no, term, kind, payload, crc32 FROM entries WHERE idx >= ? ORDER BY idx
-- name: bytes_between
SELECT coalesce(sum(length(payload)), 0) FROM entries WHERE idx BETWEEN ? AND ?
-- name: delete_between
DELETE FROM entries WHERE idx BETWEEN ? AND ?
