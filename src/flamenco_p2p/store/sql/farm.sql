-- name: get_meta
SELECT value FROM meta WHERE key = ?
-- name: set_meta
INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value
-- name: farms
SELECT farm_id, name FROM farms ORDER BY founded_ms, farm_id
-- name: trusted_networks
SELECT fingerprint FROM homes ORDER BY fingerprint
-- name: nodes
SELECT node_id, name, public_key FROM nodes ORDER BY node_id
-- name: get_request
SELECT refusal, problem, remedy FROM requests WHERE request_id = ?
-- name: forget_requests
DELETE FROM requests WHERE hlc < ?
-- name: delete_setting
DELETE FROM settings WHERE key = ?
-- name: settings
SELECT key, value FROM settings ORDER BY key
-- name: delete_setting
DELETE FROM settings WHERE key = ?
-- name: forget_temporary
-- Old tombstones of temporary workers. If a merge brings one back, the manager removes it again.
DELETE FROM workers WHERE deleted_ms < ? AND is_temporary
-- name: tag_by_name
SELECT tag_id FROM worker_tags WHERE name = ? AND deleted_ms IS NULL AND tag_id <> ?
-- name: tags
SELECT tag_id, name, description FROM worker_tags WHERE deleted_ms IS NULL ORDER BY name, tag_id
-- name: workers
SELECT * FROM workers ORDER BY worker_id
-- name: name_of
-- Also returns the submitter of a job.
SELECT name, submitter FROM jobs WHERE job_id = ?1
UNION ALL SELECT name, '' FROM workers WHERE worker_id = ?1
UNION ALL SELECT name, '' FROM worker_tags WHERE tag_id = ?1
-- name: forget_oldest
DELETE FROM journal WHERE hlc <= (SELECT hlc FROM journal ORDER BY hlc DESC LIMIT 1 OFFSET ?)
-- name: place_of
SELECT hlc FROM journal WHERE id = ?
-- name: lines
SELECT id, hlc, who, place, deed, about, name, detail FROM journal
 WHERE (hlc, id) < (?, ?) ORDER BY hlc DESC, id DESC
