-- name: jobs
SELECT job_id, priority, created_ms, name, metadata, submitter FROM jobs
 WHERE complete = 1 AND binned = :deleted
   AND (:statuses IS NULL OR status IN (SELECT value FROM json_each(:statuses)))
   AND (:type IS NULL OR type = :type)
   AND (:tag IS NULL OR worker_tag = :tag)
-- name: job_names
SELECT job_id, name, coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), ''), created_ms
  FROM jobs WHERE complete = 1 ORDER BY created_ms
-- name: count_jobs
SELECT status, count(*) FROM jobs WHERE complete = 1 AND binned = 0 GROUP BY status
-- name: updated_jobs
SELECT job_id, status FROM jobs
 WHERE complete = 1 AND binned = 0 AND updated_ms <= ? AND delete_requested_ms IS NULL
-- name: deleted_before
SELECT job_id FROM jobs WHERE binned = 1 AND binned_stamp < ? AND delete_requested_ms IS NULL
-- part: condition
-- 4 * state, plus 2 if a worker has the task, plus 1 if a worker failed it.
4 * state + 2 * (attempt_id IS NOT NULL) + (failed_at > 0)
-- part: matching_tasks
  FROM tasks
 WHERE job_id = :job
   AND (:conditions IS NULL OR @condition IN (SELECT value FROM json_each(:conditions)))
   AND (:type IS NULL OR type = :type)
   AND (:worker IS NULL OR worker_id = :worker)
   AND (:pattern IS NULL OR name LIKE :pattern ESCAPE '\')
-- name: tasks
SELECT task_no, name, type, priority, steps, worker_id, updated_ms, @condition
@matching_tasks AND task_no > :after ORDER BY task_no LIMIT :limit
-- name: newest_tasks
SELECT task_no, name, type, priority, steps, worker_id, updated_ms, @condition
@matching_tasks AND task_no > :after ORDER BY updated_ms DESC, task_no LIMIT :limit
-- name: count_tasks
SELECT count(*) @matching_tasks
-- name: count_soft_failed
SELECT count(*) FROM tasks INDEXED BY tasks_in_trouble
 WHERE job_id = ? AND (state IN (1, 2) OR failed_at > 0)
   AND state = 0 AND failed_at > 0 AND attempt_id IS NULL
