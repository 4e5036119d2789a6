-- name: copy_results
INSERT OR IGNORE INTO results (job_id, task_no, attempt_id, path, mod, sha, size)
SELECT job_id, task_no, ?4, path, ?5, sha, size FROM results
 WHERE job_id = ?1 AND task_no = ?2 AND attempt_id = ?3
-- name: holding
SELECT epoch, how FROM holdings WHERE job_id = ? AND task_no = ? AND node_id = ?
-- name: move_holdings
UPDATE holdings SET mod = ?1, epoch = ?2, stamp = ?3
 WHERE job_id = ?4 AND task_no = ?5 AND epoch = ?6 AND how = 1
-- name: derive_away
-- Whichever attempt counts: that may change with a worker's row, which derives nothing.
UPDATE tasks SET away = (
       state = 3
       AND EXISTS (SELECT 1 FROM attempts CROSS JOIN results USING (job_id, task_no, attempt_id)
                    WHERE job_id = ?1 AND task_no = ?2 AND epoch = tasks.epoch AND outcome = 'completed')
       AND NOT EXISTS (SELECT 1 FROM holdings
                        WHERE holdings.job_id = ?1 AND holdings.task_no = ?2
                          AND holdings.epoch = tasks.epoch AND holdings.how = 2))
 WHERE job_id = ?1 AND task_no = ?2
-- name: is_away
SELECT away FROM tasks WHERE job_id = ? AND task_no = ?
-- name: attempt_to_reclaim
SELECT attempt_id, epoch, worker_id, started_ms, ended_ms FROM attempts
 WHERE job_id = ?1 AND task_no = ?2 AND attempt_id = ?3 AND outcome = 'completed'
   AND EXISTS (SELECT 1 FROM results WHERE results.job_id = ?1 AND results.task_no = ?2
                                       AND results.attempt_id = ?3)
-- name: first_paths
SELECT path FROM @made WHERE job_id = ? AND path NOT GLOB '.ranges/*' LIMIT ?
-- name: has_ranges
SELECT 1 FROM results WHERE job_id = ? AND path GLOB '.ranges/*' LIMIT 1
-- name: contested_paths
SELECT path FROM @made WHERE job_id = ? GROUP BY path HAVING min(sha) <> max(sha)
-- name: results_at
-- Also those of earlier attempts.
SELECT DISTINCT sha, size FROM results WHERE job_id = ? AND path = ?
-- name: made_video
SELECT 1 FROM tasks CROSS JOIN results USING (job_id, task_no)
 WHERE job_id = ? AND tasks.role = 'video' LIMIT 1
-- name: video_tasks
SELECT tasks.role, task_no, priority FROM tasks
 WHERE job_id = ? AND task_no <> ? AND tasks.role IN ('video', 'preview')
-- name: results_of_tasks
SELECT task_no, attempt_id, path, sha, size FROM results WHERE job_id = ? AND task_no BETWEEN ? AND ?
-- name: outputs_of_tasks
SELECT task_no, epoch, path FROM outputs WHERE job_id = ? AND task_no BETWEEN ? AND ?
-- name: sharing_output
-- The other jobs that save their frames to the same files of a shared folder, the newest first.
WITH shared AS (
     SELECT job_id, name, created_ms,
            json_extract(CAST(settings AS TEXT), '$.render_output_path') AS path,
            json_extract(CAST(settings AS TEXT), '$.format') AS format
       FROM jobs WHERE checkout = '' AND complete = 1 AND json_valid(CAST(settings AS TEXT)))
SELECT other.job_id, other.name FROM shared AS own JOIN shared AS other USING (path, format)
 WHERE own.job_id = ?1 AND other.job_id <> ?1 ORDER BY other.created_ms DESC
-- name: requeued_result
SELECT 1 FROM tasks
 WHERE job_id = ?1 AND state <> 3 AND epoch > 1 AND lost = 0
   AND EXISTS (SELECT 1 FROM attempts JOIN results USING (job_id, task_no, attempt_id)
                WHERE job_id = ?1 AND task_no = tasks.task_no AND outcome = 'completed'
                  AND path NOT GLOB '.ranges/*')
 LIMIT 1
-- name: versions
SELECT sha, size FROM results WHERE job_id = ? AND task_no = ? AND path = ?
-- name: other_versions
SELECT sha, size FROM results JOIN attempts USING (job_id, task_no, attempt_id)
  JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND task_no = ? AND outcome = 'completed' AND path = ? AND sha <> ?
-- name: frame_states
SELECT @frame_state
 WHERE jobs.job_id = ? AND tasks.task_no BETWEEN ? AND ? AND state >= ? ORDER BY tasks.task_no
-- name: results_of_attempt
SELECT path, sha, size FROM results
 WHERE job_id = ? AND task_no = ? AND attempt_id = ? AND path > ? ORDER BY path
-- name: result
SELECT sha, size FROM @made WHERE job_id = ? AND task_no = ? AND path = ?
-- name: added_paths
SELECT DISTINCT path FROM results WHERE job_id = ? AND task_no >= ? AND path IN (SELECT value FROM json_each(?))
-- name: makers
SELECT DISTINCT task_no FROM results WHERE job_id = ? AND path IN (SELECT value FROM json_each(?))
-- name: count_results
-- A frame of a chunk that is rendered again has a second task.
SELECT count(*), total(size), total(away = 0)
  FROM (SELECT max(size) AS size, max(away) AS away FROM @made
         WHERE job_id = ? AND path NOT GLOB '.ranges/*' GROUP BY path)
-- name: has_dependencies
SELECT before > 0 FROM tasks WHERE job_id = ? AND task_no = ?
-- name: dependencies_of_task
-- Each with whether it has dependencies itself.
SELECT before_no, tasks.before > 0 FROM dependencies CROSS JOIN tasks
    ON tasks.job_id = dependencies.job_id AND tasks.task_no = dependencies.before_no
 WHERE dependencies.job_id = ? AND dependencies.task_no = ?
-- name: dependencies
SELECT before_no, task_no FROM dependencies WHERE job_id = ?
-- name: waiting
SELECT task_no FROM tasks WHERE job_id = ? AND state = 0
-- name: holders
SELECT node_id, epoch, how FROM holdings WHERE job_id = ? AND task_no = ? ORDER BY node_id
-- name: held_and_rendered_twice
SELECT job_id, task_no, epoch FROM holdings JOIN attempts USING (job_id, task_no, epoch)
 WHERE node_id = ? AND how = 1 AND outcome = 'completed'
 GROUP BY job_id, task_no HAVING count(*) > 1
-- name: holders_of_inputs
SELECT job_id, node_id, how FROM holdings INDEXED BY holdings_of_inputs WHERE task_no = 0
-- name: away
-- Not the kept frames of a job that is being submitted.
SELECT tasks.job_id, tasks.task_no, tasks.epoch, jobs.checkout,
       jobs.status IN ('completed', 'failed', 'canceled')
  FROM tasks INDEXED BY tasks_away JOIN jobs ON jobs.job_id = tasks.job_id
 WHERE away = 1 AND (tasks.job_id, tasks.task_no) > (?, ?) AND (jobs.complete = 1 OR jobs.slices < 0)
 ORDER BY tasks.job_id, tasks.task_no LIMIT ?
-- name: count_safe
-- The job's undelivered results that are on two nodes.
SELECT count(DISTINCT path) FROM @made JOIN tasks USING (job_id, task_no)
 WHERE made.job_id = ?1 AND made.away = 1 AND path NOT GLOB '.ranges/*'
   AND 2 <= (SELECT count(*) FROM holdings
              WHERE holdings.job_id = ?1 AND holdings.task_no = made.task_no
                AND holdings.epoch = made.epoch AND how > 0)
-- name: undelivered_files
SELECT tasks.task_no, tasks.role, tasks.frames, results.path
  FROM tasks INDEXED BY tasks_away CROSS JOIN results
    ON results.job_id = tasks.job_id AND results.task_no = tasks.task_no
 WHERE tasks.job_id = ? AND away = 1 AND results.path NOT GLOB '.ranges/*'
   AND results.attempt_id = (SELECT counted.attempt_id @counted_attempt)
-- name: awaits_delivery
-- Whether a job has undelivered results that a node still has.
SELECT EXISTS (SELECT 1 FROM tasks INDEXED BY tasks_away JOIN holdings USING (job_id, task_no)
                WHERE tasks.job_id = ? AND away = 1 AND holdings.epoch = tasks.epoch AND how > 0)
-- name: awaited
SELECT path FROM @made
 WHERE job_id = ?1 AND away = 1 AND path NOT GLOB '.ranges/*'
   AND EXISTS (SELECT 1 FROM holdings
                WHERE holdings.job_id = ?1 AND holdings.task_no = made.task_no
                  AND holdings.epoch = made.epoch AND how > 0)
 ORDER BY task_no, path LIMIT ?2
-- name: lost
-- Tasks that are queued again because their results were lost, with the attempt that had made them.
SELECT tasks.job_id, tasks.task_no, attempts.attempt_id, attempts.epoch
  FROM tasks INDEXED BY tasks_lost
  JOIN attempts ON attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
 WHERE lost > 0 AND tasks.state = 0 AND tasks.attempt_id IS NULL
   AND attempts.outcome = 'completed' AND attempts.epoch = lost
 ORDER BY tasks.job_id, tasks.task_no, ended_ms, attempts.attempt_id LIMIT ?
-- name: travelling
-- Undelivered results may have to be rendered again, which needs the job's files.
SELECT job_id, checkout,
       status IN ('completed', 'failed', 'canceled')
       AND NOT EXISTS (SELECT 1 FROM tasks INDEXED BY tasks_away
                        WHERE tasks.job_id = jobs.job_id AND away = 1),
       created_ms,
       CASE WHEN json_valid(CAST(settings AS TEXT))
            THEN json_extract(CAST(settings AS TEXT), '$.blendfile', '$.scene') END,
       CASE WHEN json_valid(CAST(settings AS TEXT))
            THEN json_extract(CAST(settings AS TEXT), '$.render_output_path') END,
       name, mod,
       CASE WHEN json_valid(CAST(settings AS TEXT))
            THEN json_type(CAST(settings AS TEXT), '$.overwrite') = 'true' END,
       status NOT IN ('completed', 'failed', 'canceled'),
       desired = 'canceled' OR binned OR delete_requested_ms IS NOT NULL
  FROM jobs
 WHERE checkout <> '' AND complete = 1 ORDER BY job_id
-- name: input_pictures
SELECT sha FROM dependencies CROSS JOIN @made
    ON made.job_id = dependencies.job_id AND made.task_no = dependencies.before_no
 WHERE dependencies.job_id = ? AND dependencies.task_no = ? ORDER BY before_no, path
