-- part: row
-- The columns of `JobRow`.
       name, type, settings, metadata, submitter_platform, submitter, owner, comment, time_zone,
       shaman_checkout_id, blender, checkout, created_ms, worker_tag, worker_tag_stamp,
       desired, desired_stamp, priority, priority_stamp, binned, binned_stamp, overrides,
       overrides_stamp, warnings, complete, delete_requested_ms, epoch, requeued, started, given_up, since, dismissed,
       after_jobs, not_before, max_machines, limits,
       activity, updated_ms, slices, arrived, status, n_total, n_ready, n_active, n_done, n_failed, n_canceled, steps_total, steps_done
-- name: for_apply
SELECT @row FROM jobs WHERE job_id = ?
-- name: page
SELECT job_id, @row FROM jobs WHERE job_id > ? AND complete = 1 AND binned = 0 ORDER BY job_id LIMIT ?
-- name: unfinished
SELECT job_id, @row FROM jobs
 WHERE status NOT IN ('completed', 'failed', 'canceled') OR delete_requested_ms IS NOT NULL
-- name: insert
INSERT INTO jobs (job_id, mod, name, type, settings, metadata, submitter_platform, submitter, owner,
                  comment, time_zone, shaman_checkout_id, blender, checkout, created_ms,
                  desired, desired_stamp, priority, priority_stamp, worker_tag, worker_tag_stamp,
                  overrides, overrides_stamp, warnings, updated_ms, status)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17, ?18, ?17, ?19,
        ?17, ?20, ?21, ?22, ?15, 'under-construction')
-- name: save
UPDATE jobs SET mod = ?, desired = ?, desired_stamp = ?, priority = ?, priority_stamp = ?,
       worker_tag = ?, worker_tag_stamp = ?, binned = ?, binned_stamp = ?,
       overrides = ?, overrides_stamp = ?, complete = ?, delete_requested_ms = ?, epoch = ?,
       requeued = ?, started = ?, given_up = ?, since = ?, dismissed = ?, activity = ?, updated_ms = ?,
       slices = ?, arrived = ?, status = ?, n_total = ?, n_ready = ?, n_active = ?, n_done = ?, n_failed = ?, n_canceled = ?, steps_total = ?,
       steps_done = ?
 WHERE job_id = ?
-- name: failed_before
-- Earlier jobs from the same file of the same project whose failure needs attention.
SELECT jobs.job_id FROM jobs AS this CROSS JOIN jobs
 WHERE this.job_id = ? AND jobs.status = 'failed' AND jobs.dismissed < jobs.epoch
   AND jobs.created_ms < this.created_ms
   AND json_extract(CAST(jobs.settings AS TEXT), '$.blendfile') = json_extract(CAST(this.settings AS TEXT), '$.blendfile')
   AND json_extract(CAST(jobs.metadata AS TEXT), '$.project') IS json_extract(CAST(this.metadata AS TEXT), '$.project')
 ORDER BY jobs.job_id
-- name: set_needs
UPDATE jobs SET blender = ? WHERE job_id = ?
-- name: set_whole
UPDATE jobs SET complete = 1, arrived = ?, slices = 0 WHERE job_id = ?
-- name: is_removed
SELECT 1 FROM removed_jobs WHERE job_id = ?
-- name: insert_removed
INSERT OR IGNORE INTO removed_jobs (job_id, mod, hlc) VALUES (?, ?, ?)
-- name: insert_block
INSERT INTO blocks (job_id, worker_id, task_type, mod, epoch, blocked, stamp)
VALUES (?, ?, ?, ?, ?, ?, ?)
ON CONFLICT (job_id, worker_id, task_type) DO UPDATE
   SET mod = excluded.mod, epoch = excluded.epoch, blocked = excluded.blocked, stamp = excluded.stamp
-- name: is_blocked
SELECT 1 FROM blocks
 WHERE job_id = ? AND worker_id = ? AND task_type = ? AND epoch >= ? AND blocked = 1
