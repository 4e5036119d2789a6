-- name: name_and_state
SELECT name, state FROM tasks WHERE job_id = ? AND task_no = ?
-- name: insert_commands
INSERT INTO task_commands (job_id, task_no, mod, commands) VALUES (?, ?, ?, ?)
-- name: insert_dependency
INSERT INTO dependencies (job_id, before_no, task_no, mod) VALUES (?, ?, ?, ?)
-- name: commands
SELECT commands FROM task_commands WHERE job_id = ? AND task_no = ?
-- name: up_to_pause
SELECT task_no, type, priority, state, ready, attempt_id IS NOT NULL, activity, repeats_test FROM tasks
 WHERE job_id = ?1 AND state <> 3 AND task_no <= (
       SELECT task_no FROM tasks WHERE job_id = ?1 AND type = ?2 AND state = 0
          AND (epoch = 1 OR repeats_test)
        ORDER BY task_no LIMIT 1)
 ORDER BY task_no
-- name: before_last_pause
SELECT d.before_no, d.task_no, tasks.frames FROM dependencies d
  JOIN tasks ON tasks.job_id = d.job_id AND tasks.task_no = d.before_no
 WHERE d.job_id = ?1 AND d.task_no = (
       SELECT max(task_no) FROM tasks
        WHERE job_id = ?1 AND type = ?2 AND (state = 3 OR ready OR repeats_test))
-- name: may_have_shortcuts
-- An attempt that was not completed may have left such frames, which the next one has skipped.
SELECT DISTINCT task_no FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ?1 AND state = 3
   AND (@copied OR @from_kept_scene OR (outcome <> 'completed' AND epoch <= ?2))
-- name: unchecked
-- The second kind has skipped frames that an attempt without a report has left, perhaps from a kept scene.
WITH reports AS MATERIALIZED (
     SELECT task_no, epoch, nullif(completion, '') AS report FROM attempts WHERE job_id = ?1)
SELECT task_no FROM reports CROSS JOIN tasks USING (task_no, epoch), json_each(report, '$.kept_scene.scenes') AS scene
 WHERE job_id = ?1 AND state = 3
   AND scene.value NOT IN (SELECT value FROM reports, json_each(report, '$.kept_scene.checked'))
 UNION
SELECT task_no FROM reports CROSS JOIN tasks USING (task_no, epoch)
 WHERE job_id = ?1 AND state = 3 AND epoch <= ?2 AND json_extract(report, '$.skipped')
   AND task_no IN (SELECT task_no FROM reports WHERE report IS NULL)
   AND EXISTS (SELECT 1 FROM reports WHERE json_extract(report, '$.kept_scene.scenes') IS NOT NULL)
-- name: kept
SELECT task_no FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND state = 3 AND @is_kept ORDER BY task_no
-- name: finished_again
SELECT task_no FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND state = 3 AND @finished_again AND @is_counted ORDER BY task_no
-- name: untried
SELECT epoch, commands FROM tasks JOIN task_commands USING (job_id, task_no)
 WHERE job_id = ? AND task_no = ? AND state = 0 AND failed_at = 0 AND before = 0
-- name: release_dependents
UPDATE tasks SET mod = ?1, updated_ms = max(updated_ms, ?2), unmet = unmet - 1,
       ready = (unmet = 1 AND state = 0 AND attempt_id IS NULL)
 WHERE job_id = ?3
   AND task_no IN (SELECT task_no FROM dependencies WHERE job_id = ?3 AND before_no = ?4)
RETURNING type, priority, task_no, ready
-- name: hold_dependents
-- Returns plain columns: SQLite 3.40 takes `attempt_id IS NULL` for false in a RETURNING clause here.
UPDATE tasks SET mod = ?1, updated_ms = max(updated_ms, ?2), unmet = unmet + 1, ready = 0
 WHERE job_id = ?3
   AND task_no IN (SELECT task_no FROM dependencies WHERE job_id = ?3 AND before_no = ?4)
RETURNING task_no, state, attempt_id, unmet
-- name: held_by_worker
SELECT job_id, task_no FROM tasks INDEXED BY tasks_held_by_worker
 WHERE worker_id = ? AND attempt_id IS NOT NULL
 ORDER BY job_id, task_no
-- name: held_of_job
SELECT task_no FROM tasks INDEXED BY tasks_held_of_job
 WHERE job_id = ? AND attempt_id IS NOT NULL ORDER BY task_no
-- name: in_trouble
SELECT task_no FROM tasks INDEXED BY tasks_in_trouble
 WHERE job_id = ? AND (state IN (1, 2) OR failed_at > 0) AND state <> 3 AND attempt_id IS NULL
 ORDER BY task_no
-- name: first_failure
-- A task that a person has failed has no such attempt.
SELECT activity, (SELECT attempts.cause FROM attempts
                   WHERE attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
                     AND attempts.message = activity ORDER BY ended_ms DESC, attempt_id LIMIT 1)
  FROM tasks INDEXED BY tasks_in_trouble
 WHERE job_id = ? AND state = 2 AND (state IN (1, 2) OR failed_at > 0) ORDER BY task_no LIMIT 1
-- name: rerun_all
UPDATE tasks SET mod = ?1, since = max(?6, since + 1, stopped), epoch = ?2, state = 0, done = NULL, attempt_id = NULL,
       lost = 0, unmet = before, failed_at = 0, ready = (before = 0), away = 0, activity = ?3, updated_ms = ?4
 WHERE job_id = ?5
-- name: end_repeated_test
UPDATE tasks SET repeats_test = 0 WHERE job_id = ? AND repeats_test
-- name: count_ready
SELECT count(*) FROM tasks INDEXED BY tasks_ready WHERE job_id = ? AND ready = 1
-- name: end_attempts
-- More than one can be open only after a merge of two branches of history.
UPDATE attempts SET mod = ?1, ended_ms = ?2, outcome = iif(attempt_id = ?6, ?3, 'handed-back'),
       message = iif(attempt_id = ?6, ?7, '')
 WHERE job_id = ?4 AND task_no = ?5 AND ended_ms IS NULL
-- name: end_attempts_of_worker
-- ?4: only this attempt, or NULL. Those that began before ?5 have ended at an unknown time.
UPDATE attempts SET mod = ?1, ended_ms = iif(started_ms < ?5, started_ms, ?2), outcome = 'handed-back'
 WHERE worker_id = ?3 AND ended_ms IS NULL AND (?4 IS NULL OR attempt_id = ?4)
-- name: prolong_attempt
UPDATE attempts SET mod = ?, ended_ms = max(ended_ms, ?), message = ?
 WHERE job_id = ? AND task_no = ? AND attempt_id = ? AND outcome IN ('handed-back', 'canceled')
-- name: attempt
SELECT epoch, worker_id, started_ms FROM attempts WHERE job_id = ? AND task_no = ? AND attempt_id = ?
-- name: overridden_ms
SELECT overridden_ms FROM attempts WHERE job_id = ? AND task_no = ? AND attempt_id = ?
-- name: resumable_attempt
SELECT started_ms FROM attempts
 WHERE job_id = ? AND task_no = ? AND attempt_id = ? AND worker_id = ? AND epoch = ?
   AND overridden_ms = ? AND input_revisions = ? AND outcome IN ('', 'handed-back')
-- name: last_attempt_of_worker
SELECT attempt_id, epoch FROM attempts
 WHERE job_id = ? AND task_no = ? AND worker_id = ? ORDER BY started_ms DESC, attempt_id DESC LIMIT 1
-- name: insert_failure
INSERT INTO failures (job_id, task_no, worker_id, mod, epoch, task_type) VALUES (?, ?, ?, ?, ?, ?)
ON CONFLICT (job_id, task_no, worker_id) DO UPDATE
   SET mod = excluded.mod, epoch = excluded.epoch WHERE excluded.epoch > failures.epoch
-- name: has_failed
SELECT 1 FROM failures WHERE job_id = ? AND task_no = ? AND worker_id = ? AND epoch = ?
-- name: count_failures
SELECT count(*) FROM failures WHERE job_id = ? AND task_no = ? AND epoch = ?
-- name: insert_output
INSERT INTO outputs (job_id, task_no, path, mod, epoch, attempt_id) VALUES (?, ?, ?, ?, ?, ?)
ON CONFLICT (job_id, task_no, path) DO UPDATE
   SET mod = excluded.mod, epoch = excluded.epoch, attempt_id = excluded.attempt_id
 WHERE excluded.epoch > outputs.epoch
-- name: outputs
SELECT path, epoch FROM outputs WHERE job_id = ? AND task_no = ? ORDER BY path
-- name: input_revisions
SELECT coalesce(sum(revision), 0) FROM dependencies CROSS JOIN tasks
    ON tasks.job_id = dependencies.job_id AND tasks.task_no = dependencies.before_no
 WHERE dependencies.job_id = ? AND dependencies.task_no = ?
-- name: role
SELECT tasks.role, tasks.frames FROM tasks WHERE job_id = ? AND task_no = ?
-- name: roles
SELECT task_no, tasks.role, tasks.frames, name FROM tasks WHERE job_id = ? ORDER BY task_no DESC
-- name: states
SELECT task_no, state FROM tasks WHERE job_id = ? AND task_no IN (SELECT value FROM json_each(?))
-- name: set_all_counted
UPDATE tasks SET counted = ?2 WHERE job_id = ?1 AND counted <> ?2
-- name: set_counted
UPDATE tasks SET counted = ?3 WHERE job_id = ?1 AND task_no = ?2
