-- migration: 1
-- What the worker could not deliver yet; `id` is the order in which it must arrive.
-- `may_have_arrived`: it was sent at least once, and no answer came.
CREATE TABLE updates (
    id INTEGER PRIMARY KEY, task TEXT NOT NULL, body BLOB NOT NULL,
    final INTEGER NOT NULL, may_have_arrived INTEGER NOT NULL
) STRICT;
-- Files that the run in hand (an attempt at a task) has finished, should the worker die before it
-- reports them.
CREATE TABLE finished_files (run TEXT NOT NULL, path TEXT NOT NULL, PRIMARY KEY (run, path))
WITHOUT ROWID, STRICT;
-- migration: 2
-- Each beginning of a run, the latest last: a run that begins again and again ends this program each time.
CREATE TABLE begun_runs (id INTEGER PRIMARY KEY, run TEXT NOT NULL) STRICT;

-- name: append
INSERT INTO updates (task, body, final, may_have_arrived) VALUES (?, ?, ?, ?)
-- name: first
SELECT id, task, body, final, may_have_arrived FROM updates ORDER BY id LIMIT 1
-- name: count
SELECT count(*) FROM updates
-- name: forget
DELETE FROM updates WHERE id = ?
-- name: put_last
UPDATE updates SET id = (SELECT max(id) + 1 FROM updates) WHERE id = ?
-- name: all_may_have_arrived
UPDATE updates SET may_have_arrived = 1
-- name: add_finished_file
INSERT OR IGNORE INTO finished_files (run, path) VALUES (?, ?)
-- name: finished_files
SELECT path FROM finished_files WHERE run = ?
-- name: forget_other_runs
DELETE FROM finished_files WHERE run <> ?
-- name: add_begun_run
INSERT INTO begun_runs (run) VALUES (?)
-- name: forget_old_runs
DELETE FROM begun_runs WHERE id <= (SELECT max(id) FROM begun_runs) - 100
-- name: count_begun
SELECT count(*) FROM begun_runs WHERE run = ?
