-- migration: 1
-- Folders of this machine's artists into which results come, one `id` for each submission: that is
-- all the farm knows of them. `job`: whose results may come there, once it has been seen.
CREATE TABLE homes (
    id TEXT PRIMARY KEY, folder TEXT NOT NULL, job BLOB
) WITHOUT ROWID, STRICT;
-- What this node has put there, by its path below the folder. While a file is being replaced, both
-- what was there and what is to come have a row.
CREATE TABLE delivered (
    folder TEXT NOT NULL, path TEXT NOT NULL, sha TEXT NOT NULL, size INTEGER NOT NULL,
    PRIMARY KEY (folder, path, sha, size)
) WITHOUT ROWID, STRICT;
-- migration: 2
-- Where the disk of a folder was mounted when the folder was named; "": nobody has looked. An empty
-- mount point is a folder like any other, on the wrong disk.
ALTER TABLE homes ADD COLUMN disk TEXT NOT NULL DEFAULT '';
-- migration: 3
-- A file belongs to the job that made it: another job never replaces it. `job`: its id in hexadecimal,
-- or for rows of older versions, which did not know, the time until which jobs count as the owner
-- (milliseconds since 1970, as ids of jobs begin).
CREATE TABLE delivered_by_job (
    folder TEXT NOT NULL, path TEXT NOT NULL, job TEXT NOT NULL, sha TEXT NOT NULL, size INTEGER NOT NULL,
    PRIMARY KEY (folder, path, job, sha, size)
) WITHOUT ROWID, STRICT;
INSERT INTO delivered_by_job (folder, path, job, sha, size)
SELECT folder, path, printf('%012x', CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)), sha, size
  FROM delivered;
DROP TABLE delivered;
ALTER TABLE delivered_by_job RENAME TO delivered;
-- migration: 4
-- The id of a folder also contains its path, encrypted with one of these keys. So a node that was restored
-- from a backup finds the folders of later jobs.
CREATE TABLE keys (key BLOB PRIMARY KEY) WITHOUT ROWID, STRICT;
-- Folders that were renamed or deleted before all of a job's results were there. `job`: its id in
-- hexadecimal. `at_ms`: when this was noticed, since 1970.
CREATE TABLE lost_folders (
    job TEXT PRIMARY KEY, folder TEXT NOT NULL, at_ms INTEGER NOT NULL
) WITHOUT ROWID, STRICT;
-- migration: 5
-- A file of version 4 may have some of these tables already.
-- Results of canceled or deleted jobs whose names were taken. The farm counts them as delivered.
CREATE TABLE IF NOT EXISTS withheld (job BLOB, path TEXT, PRIMARY KEY (job, path)) WITHOUT ROWID, STRICT;
-- Jobs to which people have gone back. `rank_ms` takes the place of the job's creation time when it is
-- decided whose files replace whose. `is_done`: all its results have returned.
CREATE TABLE IF NOT EXISTS reverts (
    job BLOB PRIMARY KEY, rank_ms INTEGER NOT NULL, is_done INTEGER NOT NULL
) WITHOUT ROWID, STRICT;
-- The beginnings of the digests of all results that this node has written, and of people's retouches that
-- jobs have kept as results. They outlast jobs and folders, as people move their projects.
CREATE TABLE IF NOT EXISTS contents (digest BLOB PRIMARY KEY, is_retouch INTEGER NOT NULL) WITHOUT ROWID, STRICT;
INSERT OR IGNORE INTO contents (digest, is_retouch)
SELECT CAST(substr(sha, 1, 32) AS BLOB), 0 FROM delivered WHERE NOT EXISTS (SELECT 1 FROM contents);
-- The state of each file just after this node has written it. `inode` is a text, as it may have 128 bits.
CREATE TABLE IF NOT EXISTS written (
    folder TEXT NOT NULL, path TEXT NOT NULL, sha TEXT NOT NULL, size INTEGER NOT NULL,
    mtime_ns INTEGER NOT NULL, inode TEXT NOT NULL, PRIMARY KEY (folder, path)
) WITHOUT ROWID, STRICT;
-- The writer's record of each place of a picture (`common/results/places`). `folder` is the one
-- that has the file itself.
CREATE TABLE IF NOT EXISTS places (
    folder TEXT NOT NULL, name TEXT NOT NULL, record TEXT NOT NULL, PRIMARY KEY (folder, name)
) WITHOUT ROWID, STRICT;
-- The picture under each retouch that a job has kept as its result. `digest`: as in `contents`.
CREATE TABLE IF NOT EXISTS retouched_pictures (digest BLOB PRIMARY KEY, picture TEXT NOT NULL) WITHOUT ROWID, STRICT;
-- The retouches that an attempt at a final video has got instead of the job's results.
CREATE TABLE IF NOT EXISTS video_retouches (
    job BLOB NOT NULL, attempt TEXT NOT NULL, path TEXT NOT NULL, sha TEXT NOT NULL, size INTEGER NOT NULL,
    PRIMARY KEY (job, attempt, path)
) WITHOUT ROWID, STRICT;

-- name: other_names_table
-- Results that are at `path` instead of their `own_name`. `is_news`: the name was taken, and
-- people have yet to deal with that.
CREATE TABLE other_names (
    folder TEXT NOT NULL, own_name TEXT NOT NULL, path TEXT NOT NULL, job BLOB NOT NULL DEFAULT x'',
    is_news INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (folder, own_name, path, job)
) WITHOUT ROWID, STRICT
-- name: other_names_of_older_versions
INSERT OR IGNORE INTO other_names (folder, own_name, path)
SELECT folder, own_name(path), path FROM delivered WHERE own_name(path) <> path
-- name: add
INSERT INTO homes (id, folder, disk) VALUES (?, ?, ?)
-- name: folder_of
SELECT folder FROM homes WHERE id = ?
-- name: disk_of
SELECT disk FROM homes WHERE id = ?
-- name: keys
SELECT key FROM keys
-- name: add_key
INSERT INTO keys (key) VALUES (?)
-- name: claim
UPDATE homes SET job = ?2 WHERE id = ?1 AND job IS NULL
-- name: folder_of_job
SELECT folder FROM homes WHERE id = ? AND job = ?
-- name: begin_delivery
INSERT OR IGNORE INTO delivered (folder, path, job, sha, size) VALUES (?, ?, ?, ?, ?)
-- name: share
-- A job whose result equals another job's file owns it, too.
INSERT OR IGNORE INTO delivered (folder, path, job, sha, size)
SELECT folder, path, ?3, sha, size FROM delivered
 WHERE folder = ?1 AND path = ?2 AND sha = ?4 AND size = ?5
-- name: end_delivery
DELETE FROM delivered
 WHERE folder = ?1 AND path = ?2 AND (job = ?3 OR (length(job) = 12 AND ?3 < job))
   AND NOT (sha = ?4 AND size = ?5)
-- name: is_used
SELECT EXISTS (SELECT 1 FROM delivered
                WHERE folder = ?1 AND path >= ?2 AND path < ?2 || char(0x10FFFF) AND job = ?3)
-- name: delivered
SELECT sha, size FROM delivered AS own
 WHERE folder = ?1 AND path = ?2 AND (job = ?3 OR (length(job) = 12 AND ?3 < job))
   AND NOT EXISTS (SELECT 1 FROM delivered AS other
                    WHERE other.folder = ?1 AND other.path = ?2
                      AND other.sha = own.sha AND other.size = own.size
                      AND NOT (other.job = ?3 OR (length(other.job) = 12 AND ?3 < other.job)))
-- name: deliveries_in
SELECT path, sha, size FROM delivered WHERE folder = ?
-- name: release
UPDATE OR REPLACE delivered SET job = ?1
 WHERE folder = ?2 AND (length(job) = 12 OR path IN (SELECT value FROM json_each(?3)))
-- name: other_jobs_at
SELECT DISTINCT job FROM delivered WHERE folder = ? AND path = ? AND job <> ? AND length(job) = 32
-- name: take_over
UPDATE OR REPLACE delivered SET job = ?3 WHERE folder = ?1 AND path = ?2 AND job = ?4
-- name: jobs_below
-- On Windows, folders have backslashes.
SELECT DISTINCT job FROM delivered
 WHERE substr(replace(folder || '/' || path, '\', '/'), 1, length(?1) + 1) = replace(?1, '\', '/') || '/'
-- name: lose_folder
INSERT OR REPLACE INTO lost_folders (job, folder, at_ms) VALUES (?, ?, ?)
-- name: lost_folders
SELECT job, folder FROM lost_folders WHERE at_ms > ? ORDER BY at_ms, job
-- name: forget_lost_folder
DELETE FROM lost_folders WHERE job = ?
-- name: forget_old_lost_folders
DELETE FROM lost_folders WHERE at_ms <= ?
-- name: folders_and_disks
SELECT folder, disk, job FROM homes
-- name: paths_in
SELECT DISTINCT path FROM delivered WHERE folder = ?
-- name: forget_delivery
DELETE FROM delivered WHERE folder = ? AND path = ?
-- name: is_recorded
SELECT 1 FROM delivered WHERE folder = ? AND path = ?
-- name: at_names_of
SELECT path, sha, size FROM delivered
 WHERE folder = ?1
   AND path IN (SELECT ?2 UNION SELECT path FROM other_names WHERE folder = ?1 AND own_name = ?2)
-- name: is_of_others
SELECT EXISTS (SELECT 1 FROM delivered
                WHERE folder = ?1 AND path = ?2
                  AND NOT (job = ?3 OR (length(job) = 12 AND ?3 < job)))
-- name: add_other_name
INSERT OR REPLACE INTO other_names (folder, own_name, path, job, is_news) VALUES (?, ?, ?, ?, ?)
-- name: news
SELECT job, folder, min(path) FROM other_names WHERE is_news GROUP BY job
-- name: dismiss_news
UPDATE other_names SET is_news = 0 WHERE job = ?
-- name: withhold
INSERT OR IGNORE INTO withheld (job, path) SELECT ?, value FROM json_each(?)
-- name: end_withholding
DELETE FROM withheld WHERE job = ? AND path IN (SELECT value FROM json_each(?))
-- name: withheld
SELECT job, min(path) FROM withheld GROUP BY job
-- name: withheld_paths
SELECT path FROM withheld WHERE job = ?
-- name: begin_revert
INSERT OR REPLACE INTO reverts (job, rank_ms, is_done)
SELECT ?1, max(?2, coalesce(max(rank_ms), 0)) + 1, 0 FROM reverts
-- name: end_revert
UPDATE reverts SET is_done = 1 WHERE job = ?
-- name: reverts
SELECT job, is_done FROM reverts ORDER BY rank_ms
-- name: revert_rank
SELECT rank_ms FROM reverts WHERE job = ?
-- name: forget_revert
DELETE FROM reverts WHERE job = ?
-- name: forget_other_names
DELETE FROM other_names WHERE (folder, path) NOT IN (SELECT folder, path FROM delivered)
-- name: folders
SELECT folder FROM homes UNION SELECT folder FROM delivered
-- name: add_content
INSERT OR IGNORE INTO contents (digest, is_retouch) VALUES (?, ?)
-- name: is_retouch
SELECT is_retouch FROM contents WHERE digest = ?
-- name: add_written
INSERT OR REPLACE INTO written (folder, path, sha, size, mtime_ns, inode) VALUES (?, ?, ?, ?, ?, ?)
-- name: written
SELECT sha, size FROM written WHERE folder = ? AND path = ? AND size = ? AND mtime_ns = ? AND inode = ?
-- name: forget_written
DELETE FROM written WHERE folder = ? AND path = ?
-- name: places
SELECT name, record FROM places WHERE folder = ? AND name IN (SELECT value FROM json_each(?))
-- name: set_place
INSERT OR REPLACE INTO places (folder, name, record) VALUES (?, ?, ?)
-- name: forget_place
DELETE FROM places WHERE folder = ? AND name = ?
-- name: add_retouched_picture
INSERT OR IGNORE INTO retouched_pictures (digest, picture) VALUES (?, ?)
-- name: retouched_picture
SELECT picture FROM retouched_pictures WHERE digest = ?
-- name: video_retouches
SELECT path, sha, size FROM video_retouches WHERE job = ? AND attempt IN (?, '')
-- name: add_video_retouch
INSERT INTO video_retouches (job, attempt, path, sha, size) VALUES (?, ?, ?, ?, ?)
-- name: forget_video_retouch
DELETE FROM video_retouches WHERE job = ? AND attempt IN (?, '') AND path = ?
-- name: jobs_with_video_retouches
SELECT DISTINCT job FROM video_retouches
-- name: forget_video_retouches
DELETE FROM video_retouches WHERE job = ?
