-- migration: 1
-- What was in an artist's file when it had this size, time of change and number on the disk. `edits`:
-- the digest of what is different in the copy that `sha` and `blob_size` name; empty: nothing.
CREATE TABLE digests (
    path BLOB NOT NULL, edits BLOB NOT NULL,
    size INTEGER NOT NULL, mtime_ns INTEGER NOT NULL, inode INTEGER NOT NULL,
    sha TEXT NOT NULL, blob_size INTEGER NOT NULL, since_ms INTEGER NOT NULL,
    PRIMARY KEY (path, edits)
) WITHOUT ROWID, STRICT;
CREATE INDEX digests_by_age ON digests (since_ms);

-- name: known
SELECT sha, blob_size FROM digests
 WHERE path = ? AND edits = ? AND size = ? AND mtime_ns = ? AND inode = ? AND since_ms >= ?
-- name: keep
INSERT OR REPLACE INTO digests (path, edits, size, mtime_ns, inode, sha, blob_size, since_ms)
VALUES (?, ?, ?, ?, ?, ?, ?, ?)
-- name: forget_old
DELETE FROM digests WHERE since_ms < ?
