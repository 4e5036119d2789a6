-- name: newest_settings
SELECT job_id, settings FROM jobs ORDER BY job_id DESC LIMIT 1000
-- name: submitters
SELECT submitter FROM jobs ORDER BY job_id DESC LIMIT 1000
-- name: uses_of
SELECT 1 FROM jobs WHERE shaman_checkout_id = ? AND delete_requested_ms IS NULL LIMIT 1
-- name: commands_before
SELECT task_commands.commands FROM dependencies CROSS JOIN task_commands
    ON task_commands.job_id = dependencies.job_id AND task_commands.task_no = dependencies.before_no
 WHERE dependencies.job_id = ? AND dependencies.task_no = ? ORDER BY dependencies.before_no
-- name: task_before
SELECT before_no FROM dependencies WHERE job_id = ? AND task_no = ?
-- name: ready_tasks
SELECT priority, task_no FROM tasks INDEXED BY tasks_ready
 WHERE job_id = ?1 AND type = ?2 AND ready = 1 AND priority = ?3 AND task_no > ?4
 ORDER BY priority DESC, task_no LIMIT ?5
-- name: ready_without
SELECT 1 FROM tasks INDEXED BY tasks_ready CROSS JOIN task_commands USING (job_id, task_no)
 WHERE job_id = ?1 AND type = ?2 AND ready = 1 AND instr(commands, ?3) = 0 LIMIT 1
-- name: next_ready_priority
SELECT priority FROM tasks
 WHERE job_id = ?1 AND type = ?2 AND ready = 1 AND priority < ?3
 ORDER BY priority DESC LIMIT 1
-- name: held_tasks
SELECT worker_id, job_id, task_no, attempt_id, name, steps, tasks.role, tasks.frames
  FROM tasks INDEXED BY tasks_held_by_worker
 WHERE worker_id > x'' AND attempt_id IS NOT NULL
-- name: last_task_of_worker
SELECT job_id, task_no FROM tasks
 WHERE worker_id = ? AND touched_ms IS NOT NULL ORDER BY touched_ms DESC LIMIT 1
-- name: failed_by
SELECT worker_id FROM failures WHERE job_id = ? AND task_no = ? AND epoch = ? ORDER BY worker_id
-- name: failed_tasks_of_worker
SELECT failures.task_no, tasks.state
  FROM failures INDEXED BY failures_by_worker JOIN tasks USING (job_id, task_no, epoch)
 WHERE failures.job_id = ? AND failures.worker_id = ? AND failures.task_type = ?
 ORDER BY failures.task_no
-- name: blocks_of_job
SELECT worker_id, task_type FROM blocks
 WHERE job_id = ? AND epoch >= ? AND blocked = 1 ORDER BY worker_id, task_type
-- name: commands_of_others
SELECT commands FROM jobs CROSS JOIN attempts USING (job_id)
 CROSS JOIN task_commands USING (job_id, task_no)
 WHERE job_id <> ?1 AND updated_ms >= ?2 AND created_ms <= ?3
   AND coalesce(ended_ms, ?2) >= ?2 AND started_ms <= ?3
-- name: has_changed_priority
SELECT 1 FROM jobs
 WHERE job_id = ? AND priority_stamp NOT IN (desired_stamp, worker_tag_stamp, overrides_stamp)
