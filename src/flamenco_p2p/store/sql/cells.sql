-- name: cells
-- The job's tasks after number `after` that have changed after the log entry `since`. A finished one has
-- the duration and report of the attempt that completed it.
SELECT tasks.task_no, tasks.name, tasks.type, tasks.steps, tasks.state, tasks.attempt_id IS NOT NULL,
       tasks.failed_at, tasks.worker_id, task_commands.commands,
       coalesce(done.ended_ms - done.started_ms, 0), coalesce(done.completion, ''), coalesce(done.message, '')
  FROM tasks CROSS JOIN task_commands
    ON task_commands.job_id = tasks.job_id AND task_commands.task_no = tasks.task_no
  LEFT JOIN attempts AS done
    ON done.job_id = tasks.job_id AND done.task_no = tasks.task_no AND done.attempt_id = (
        SELECT attempt_id FROM attempts
         WHERE attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
           AND tasks.state = 3 AND attempts.outcome = 'completed' AND attempts.epoch = tasks.epoch
         ORDER BY attempts.ended_ms DESC LIMIT 1)
 WHERE tasks.job_id = :job AND tasks.task_no > :after AND tasks.mod > :since
 ORDER BY tasks.task_no LIMIT :limit
-- name: jobs_since
SELECT job_id FROM jobs WHERE mod > ? AND complete = 1
-- name: removed_since
SELECT job_id FROM removed_jobs WHERE mod > ?
