-- name: needing_attention
SELECT job_id FROM jobs
 WHERE status = 'failed' AND dismissed < epoch AND binned = 0 AND delete_requested_ms IS NULL
-- name: tries
SELECT task_no, worker_id, message FROM attempts
 WHERE job_id = ?1 AND task_no = ?2 AND epoch = ?3 AND outcome IN ('failed', 'timed-out')
 ORDER BY ended_ms, attempt_id
-- name: tries_of_type
SELECT attempts.task_no, attempts.worker_id, attempts.message
  FROM failures CROSS JOIN tasks
    ON tasks.job_id = failures.job_id AND tasks.task_no = failures.task_no
   AND tasks.epoch = failures.epoch
 CROSS JOIN attempts
    ON attempts.job_id = failures.job_id AND attempts.task_no = failures.task_no
   AND attempts.worker_id = failures.worker_id AND attempts.epoch = failures.epoch
 WHERE failures.job_id = ?1 AND failures.task_type = ?2
   AND attempts.outcome IN ('failed', 'timed-out')
 ORDER BY attempts.ended_ms, attempts.attempt_id LIMIT ?3
-- name: done_by_others
SELECT count(*) FROM failures INDEXED BY failures_by_worker CROSS JOIN tasks
    ON tasks.job_id = failures.job_id AND tasks.task_no = failures.task_no
   AND tasks.epoch = failures.epoch AND tasks.state = 3 AND tasks.worker_id <> failures.worker_id
 WHERE failures.job_id = ?1 AND failures.worker_id = ?2 AND failures.task_type = ?3
-- name: any_done
-- ?3: the worker that has completed it; null: any.
SELECT 1 FROM tasks
 WHERE job_id = ?1 AND type = ?2 AND state = 3 AND (?3 IS NULL OR worker_id = ?3) LIMIT 1
-- name: last_success_ms
SELECT touched_ms FROM tasks INDEXED BY tasks_touched_by_worker
 WHERE worker_id = ?1 AND worker_id IS NOT NULL AND state = 3 AND touched_ms > ?2
 ORDER BY touched_ms DESC LIMIT 1
-- name: in_a_row
-- A requeued task is a new chance, so only failures of its present round count.
SELECT attempts.job_id, attempts.task_no, attempts.ended_ms, attempts.message,
       tasks.state = 3 AND tasks.worker_id <> attempts.worker_id,
       EXISTS (
       SELECT 1 FROM failures
        WHERE failures.job_id = attempts.job_id AND failures.task_no = attempts.task_no
          AND failures.epoch = attempts.epoch AND failures.worker_id <> attempts.worker_id)
  FROM attempts INDEXED BY attempts_failed CROSS JOIN tasks
    ON tasks.job_id = attempts.job_id AND tasks.task_no = attempts.task_no
   AND tasks.epoch = attempts.epoch
 WHERE attempts.worker_id = ?1 AND attempts.outcome = 'failed' AND attempts.ended_ms > ?2
 ORDER BY attempts.ended_ms DESC LIMIT ?3
