-- name: attempts
SELECT attempt_id, epoch, worker_id, started_ms, ended_ms, outcome, message, completion
  FROM attempts WHERE job_id = ? AND task_no = ? ORDER BY started_ms, attempt_id
-- name: remarks
-- An imported task has no attempt; its activity is the message of the one that completed it.
SELECT coalesce(completion, ''), coalesce(message, activity)
  FROM tasks LEFT JOIN attempts
    ON attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
   AND attempts.epoch = tasks.epoch AND outcome = 'completed'
 WHERE tasks.job_id = ? AND (coalesce(completion, '') = '' OR instr(completion, '"remarks"'))
 ORDER BY tasks.task_no
-- name: failed_attempts
-- Starts from the few tasks that failed, since a job may have a hundred thousand attempts.
SELECT failures.task_no, attempts.attempt_id, attempts.worker_id, attempts.ended_ms, attempts.message
  FROM failures CROSS JOIN attempts
    ON attempts.job_id = failures.job_id AND attempts.task_no = failures.task_no
   AND attempts.worker_id = failures.worker_id
 WHERE failures.job_id = ? AND attempts.outcome IN ('failed', 'timed-out')
-- name: took
SELECT attempts.ended_ms - attempts.started_ms, tasks.steps
  FROM attempts CROSS JOIN tasks
    ON tasks.job_id = attempts.job_id AND tasks.task_no = attempts.task_no
 WHERE attempts.job_id = ?1 AND attempts.task_no >= ?2 AND attempts.task_no < ?3
   AND attempts.outcome = 'completed' AND (?5 IS NULL OR tasks.type = ?5)
 LIMIT ?4
-- name: type
SELECT type FROM tasks WHERE job_id = ? AND task_no = ?
-- name: machine_time
SELECT worker_id, sum(coalesce(ended_ms, max(?2, started_ms)) - started_ms)
  FROM attempts WHERE job_id = ?1 GROUP BY worker_id
-- name: machine_time_uses
-- Durations and reports as JSON, by worker and by why their time was lost, if it was: a busy node
-- would fetch many rows slowly. ?2: the job's epoch. Few tasks have an older one, so few are looked up.
SELECT worker_id,
       CASE WHEN outcome IN ('failed', 'timed-out') THEN 'failed'
            WHEN outcome <> 'completed' THEN 'interrupted'
            WHEN epoch < ?2 AND epoch < (
                SELECT tasks.epoch FROM tasks
                 WHERE tasks.job_id = attempts.job_id AND tasks.task_no = attempts.task_no
            ) THEN 'repeated' END,
       json_group_array(json_array(ended_ms - started_ms, completion, message))
  FROM attempts WHERE job_id = ?1 AND ended_ms IS NOT NULL GROUP BY 1, 2
-- name: job_before
-- The last completed job from the same file of the same project.
SELECT jobs.job_id, jobs.name, jobs.steps_total FROM jobs AS this CROSS JOIN jobs
 WHERE this.job_id = ? AND jobs.status = 'completed' AND jobs.created_ms < this.created_ms
   AND json_extract(CAST(jobs.settings AS TEXT), '$.blendfile') = json_extract(CAST(this.settings AS TEXT), '$.blendfile')
   AND json_extract(CAST(jobs.metadata AS TEXT), '$.project') IS json_extract(CAST(this.metadata AS TEXT), '$.project')
 ORDER BY jobs.created_ms DESC LIMIT 1
-- name: all_tasks
SELECT task_no, name, type FROM tasks WHERE job_id = ? ORDER BY task_no
-- name: all_dependencies
SELECT before_no, task_no FROM dependencies WHERE job_id = ?
-- name: next_ready_type
SELECT type FROM tasks INDEXED BY tasks_ready
 WHERE job_id = ? AND ready = 1 AND type > ? ORDER BY type LIMIT 1
-- name: ready_before
SELECT count(*) FROM tasks INDEXED BY tasks_ready
 WHERE job_id = ?1 AND type = ?2 AND ready = 1
   AND (priority > ?3 OR (priority = ?3 AND task_no < ?4))
-- name: unmet
SELECT unmet FROM tasks WHERE job_id = ? AND task_no = ?
-- name: troubled_before
SELECT tasks.task_no, tasks.name, tasks.state, tasks.attempt_id IS NOT NULL, tasks.failed_at
  FROM tasks INDEXED BY tasks_in_trouble CROSS JOIN dependencies
    ON dependencies.job_id = tasks.job_id AND dependencies.before_no = tasks.task_no
   AND dependencies.task_no = ?2
 WHERE tasks.job_id = ?1 AND (tasks.state IN (1, 2) OR tasks.failed_at > 0)
   AND tasks.state IN (1, 2)
 ORDER BY tasks.task_no LIMIT ?3
-- name: unmet_before
SELECT tasks.task_no, tasks.name, tasks.state, tasks.attempt_id IS NOT NULL, tasks.failed_at
  FROM dependencies CROSS JOIN tasks
    ON tasks.job_id = dependencies.job_id AND tasks.task_no = dependencies.before_no
 WHERE dependencies.job_id = ?1 AND dependencies.task_no = ?2 AND tasks.state <> 3
 ORDER BY dependencies.before_no LIMIT ?3
-- name: failed_in_a_row
-- Since the last success. The many completed attempts are only read if a task has failed.
SELECT count(*) FROM failures CROSS JOIN tasks
    ON tasks.job_id = failures.job_id AND tasks.task_no = failures.task_no
   AND tasks.epoch = failures.epoch AND tasks.state <> 3
 CROSS JOIN attempts
    ON attempts.job_id = failures.job_id AND attempts.task_no = failures.task_no
   AND attempts.worker_id = failures.worker_id AND attempts.epoch = failures.epoch
 WHERE failures.job_id = ?1 AND attempts.outcome IN ('failed', 'timed-out')
   AND attempts.ended_ms >= (
       SELECT coalesce(max(ended_ms), 0) FROM attempts WHERE job_id = ?1 AND outcome = 'completed')
