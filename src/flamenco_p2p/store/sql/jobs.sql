-- name: page
SELECT * FROM jobs WHERE job_id > ? AND complete = 1 AND binned = 0 ORDER BY job_id LIMIT ?
-- name: unfinished
SELECT * FROM jobs
 WHERE status NOT IN ('completed', 'failed', 'canceled') OR delete_requested_ms IS NOT NULL
-- name: failed_before
-- Earlier jobs from the same file of the same project whose failure needs attention.
SELECT jobs.job_id FROM jobs AS this CROSS JOIN jobs
 WHERE this.job_id = ? AND jobs.status = 'failed' AND jobs.dismissed < jobs.epoch
   AND jobs.created_ms < this.created_ms
   AND json_extract(CAST(jobs.settings AS TEXT), '$.blendfile') = json_extract(CAST(this.settings AS TEXT), '$.blendfile')
   AND json_extract(CAST(jobs.metadata AS TEXT), '$.project') IS json_extract(CAST(this.metadata AS TEXT), '$.project')
 ORDER BY jobs.job_id
-- name: is_removed
SELECT 1 FROM removed_jobs WHERE job_id = ?
-- name: is_blocked
SELECT 1 FROM blocks
 WHERE job_id = ? AND worker_id = ? AND task_type = ? AND epoch >= ? AND blocked = 1
-- name: waiting_for
SELECT job_id FROM jobs INDEXED BY jobs_alive
 WHERE (status NOT IN ('completed', 'failed', 'canceled') OR delete_requested_ms IS NOT NULL)
   AND instr(after_jobs, ?) AND desired = 'active' AND complete = 1
 ORDER BY job_id
-- name: completed_ms
-- When each task of the job had a result.
SELECT max(first_ms) FROM (SELECT min(ended_ms) AS first_ms
                             FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
                            WHERE job_id = ? AND outcome = 'completed' GROUP BY task_no)
-- name: last_request_to_set
-- With whether all rows that carry it have arrived.
SELECT of_set_stamp, json_extract(of_set, '$'), count(*) >= max(reached) FROM jobs
 WHERE json_valid(in_set) AND json_extract(in_set, '$.id') = ? AND of_set <> ''
 GROUP BY 1, 2 ORDER BY 1 DESC, 2 LIMIT 1
-- name: last_version
SELECT max(
       coalesce((SELECT version FROM jobs WHERE @shot = ?1 AND version > 0 AND @project = ?2
                  ORDER BY version DESC LIMIT 1), 0),
       coalesce((SELECT max(version) FROM removed_jobs WHERE shot = ?1 AND project = ?2 AND version > 0), 0))
-- name: unnumbered
SELECT job_id FROM jobs
 WHERE @shot = ?1 AND version IS NULL AND @project = ?2 AND (complete = 1 OR job_id = ?3)
 ORDER BY created_ms, job_id
