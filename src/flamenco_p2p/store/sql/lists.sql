-- name: jobs
SELECT job_id, priority, created_ms, name, metadata, submitter, comment, note FROM jobs
 WHERE complete = 1 AND binned = :deleted
   AND (:statuses IS NULL OR status IN (SELECT value FROM json_each(:statuses)))
   AND (:type IS NULL OR type = :type)
   AND (:tag IS NULL OR worker_tag = :tag)
-- name: jobs_of_set
SELECT job_id FROM jobs WHERE complete = 1 AND json_valid(in_set) AND json_extract(in_set, '$.id') = ?
-- name: jobs_of_sets
SELECT * FROM jobs WHERE complete = 1 AND json_valid(in_set)
   AND json_extract(in_set, '$.id') IN (SELECT value FROM json_each(?)) ORDER BY created_ms
-- name: jobs_of_changed_sets
SELECT * FROM jobs WHERE complete = 1 AND json_valid(in_set) AND json_extract(in_set, '$.id') IN
       (SELECT json_extract(in_set, '$.id') FROM jobs WHERE in_set <> '' AND updated_ms >= ?)
 ORDER BY created_ms
-- part: scene_and_output
iif(json_type(CAST(settings AS TEXT), '$.scene') = 'text', json_extract(CAST(settings AS TEXT), '$.scene'), ''),
       iif(json_type(CAST(settings AS TEXT), '$.render_output_path') = 'text',
           json_extract(CAST(settings AS TEXT), '$.render_output_path'), '')
-- name: shot_versions
SELECT job_id, name, @project, @shot, coalesce(version, 0), created_ms, @scene_and_output, submitter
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
-- part: worker
-- After a merge, the last worker of a finished task may be one that has only begun it, or was second.
coalesce((SELECT counted.worker_id @counted_attempt), worker_id)
-- part: matching_tasks
  FROM tasks
 WHERE job_id = :job
   AND (:conditions IS NULL OR @condition IN (SELECT value FROM json_each(:conditions)))
   AND (:type IS NULL OR type = :type)
   AND (:worker IS NULL OR @worker = :worker)
   AND (:pattern IS NULL OR name LIKE :pattern ESCAPE '\')
-- name: tasks
SELECT task_no, name, type, priority, steps, @worker, updated_ms, @condition, tasks.role, tasks.frames
@matching_tasks AND task_no > :after ORDER BY task_no LIMIT :limit
-- name: newest_tasks
SELECT task_no, name, type, priority, steps, @worker, updated_ms, @condition, tasks.role, tasks.frames
@matching_tasks AND task_no > :after ORDER BY updated_ms DESC, task_no LIMIT :limit
-- name: count_tasks
SELECT count(*) @matching_tasks
-- name: count_soft_failed
SELECT count(*) FROM tasks INDEXED BY tasks_in_trouble
 WHERE job_id = ? AND (state IN (1, 2) OR failed_at > 0)
   AND state = 0 AND failed_at > 0 AND attempt_id IS NULL
-- name: cells
-- The job's tasks after number `after` that have changed after the log entry `since`.
SELECT tasks.name, tasks.type, tasks.attempt_id IS NOT NULL, failed_at, @frame_state
 WHERE jobs.job_id = :job AND tasks.task_no > :after AND tasks.mod > :since
 ORDER BY tasks.task_no LIMIT :limit
-- name: frames_of_tasks
SELECT task_no, tasks.frames FROM tasks WHERE job_id = ? AND tasks.role = 'frame'
-- name: jobs_since
SELECT job_id FROM jobs WHERE mod > ? AND complete = 1
-- name: removed_since
SELECT job_id FROM removed_jobs WHERE mod > ?
-- name: by_name
SELECT name, task_no, state FROM tasks
 WHERE job_id = ? AND name IN (SELECT value FROM json_each(?))
-- name: added
SELECT task_no, name FROM tasks WHERE job_id = ? AND task_no >= ?
-- name: added_frames
SELECT tasks.frames FROM tasks WHERE job_id = ? AND task_no >= ? AND tasks.role IN ('frame', 'image')
-- name: is_known
SELECT 1 FROM jobs WHERE job_id = ?1 AND complete = 1
UNION ALL SELECT 1 FROM removed_jobs WHERE job_id = ?1
-- Not an imported worker whose import was interrupted.
UNION ALL SELECT 1 FROM workers
 WHERE worker_id = ?1 AND (status != '' OR deleted_ms IS NOT NULL OR secret_digest != zeroblob(32))
UNION ALL SELECT 1 FROM worker_tags WHERE tag_id = ?1
-- name: whole_tasks
SELECT task_no, name, type, priority, state, activity, commands
  FROM tasks JOIN task_commands USING (job_id, task_no)
 WHERE job_id = ? AND task_no > ? ORDER BY task_no LIMIT ?
-- name: dependencies
SELECT task_no, before_no FROM dependencies
 WHERE job_id = ? AND task_no > ? AND task_no <= ? ORDER BY before_no
