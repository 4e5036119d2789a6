-- name: stray_attempts
SELECT attempts.attempt_id, attempts.worker_id, attempts.job_id, attempts.task_no
  FROM attempts INDEXED BY attempts_open CROSS JOIN tasks
    ON tasks.job_id = attempts.job_id AND tasks.task_no = attempts.task_no
 WHERE attempts.worker_id > x'' AND attempts.ended_ms IS NULL
   AND tasks.attempt_id IS NOT attempts.attempt_id
-- name: attempts
SELECT attempt_id, epoch, worker_id, started_ms, ended_ms, outcome, message, completion, attempts.cause
  FROM attempts WHERE job_id = ? AND task_no = ? AND NOT @is_kept ORDER BY started_ms, attempt_id
-- name: remarks
SELECT attempts.worker_id, completion
  FROM tasks CROSS JOIN attempts
    ON attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no
   AND attempts.epoch = tasks.epoch AND outcome = 'completed'
 WHERE tasks.job_id = ? AND state = 3 AND json_extract(nullif(completion, ''), '$.notices') IS NOT NULL
   AND @is_counted
 ORDER BY tasks.task_no
-- name: reads
SELECT DISTINCT iif(json_valid(completion), json_extract(completion, '$.reads'), NULL) AS reads FROM attempts
 WHERE job_id = ? AND reads IS NOT NULL
-- name: opened_files
SELECT json_extract(nullif(completion, ''), '$.opened') AS opened, group_concat(tasks.frames)
  FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND state = 3 AND opened IS NOT NULL AND tasks.frames <> '' AND tasks.role <> 'probe' AND @is_counted
 GROUP BY opened
-- name: copies
SELECT total(@copied), total(json_extract(completion, '$.holds.saved_s'))
  FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND @copied AND @is_counted
-- name: kept_scene
SELECT total(@from_kept_scene), total(json_extract(completion, '$.kept_scene.saved_s'))
  FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND @from_kept_scene AND @is_counted
-- name: kept_frames
SELECT json_extract(nullif(completion, ''), '$.kept') AS source, group_concat(tasks.frames)
  FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND @is_kept AND state = 3 AND source IS NOT NULL GROUP BY source ORDER BY min(task_no)
-- name: lacking_overrides
-- A result from before the change stays, unless its task was requeued after it, or done with it, too.
-- Probes have their own samples.
SELECT task_no FROM jobs CROSS JOIN attempts USING (job_id) CROSS JOIN tasks USING (job_id, task_no)
 WHERE job_id = ? AND attempts.epoch = tasks.epoch
   AND (ended_ms IS NULL OR outcome = 'completed') AND tasks.role <> 'probe'
 GROUP BY task_no
HAVING max(attempts.overridden_ms <> jobs.overridden_ms)
   AND max(min(coalesce(ended_ms, jobs.overridden_ms)), tasks.since, max(attempts.overridden_ms))
       >= jobs.overridden_ms
-- name: tried_before_overrides
SELECT task_no FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND overridden_ms <> ? AND outcome = 'completed'
-- name: lacking_inputs
SELECT DISTINCT attempts.task_no FROM (
       SELECT dependencies.task_no AS no, sum(revision) AS revisions
         FROM tasks CROSS JOIN dependencies
           ON dependencies.job_id = tasks.job_id AND dependencies.before_no = tasks.task_no
        WHERE tasks.job_id = ?1 AND revision > 0 GROUP BY dependencies.task_no)
 CROSS JOIN attempts ON attempts.job_id = ?1 AND attempts.task_no = no
 CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE input_revisions < revisions AND (ended_ms IS NULL OR outcome = 'completed')
-- name: missed_rerun
-- Tasks that another branch has added, and begun before the whole job began anew.
SELECT task_no FROM jobs CROSS JOIN tasks USING (job_id) CROSS JOIN attempts USING (job_id, task_no)
 WHERE job_id = ? AND task_no >= ? AND tasks.since < rerun_ms AND started_ms < rerun_ms AND role <> 'probe'
   AND attempts.epoch = tasks.epoch AND (state = 0 OR @is_counted)
-- name: video_inputs
-- Of a video that is not done, any attempt may still be completed.
SELECT task_no, input_pictures FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE job_id = ? AND input_pictures <> x'' AND (state = 0 OR @is_counted)
-- name: merged_lately
SELECT job_id FROM jobs WHERE mod >= ? AND complete = 1
-- name: small_tests
SELECT task_no FROM tasks WHERE job_id = ? AND tasks.role IN ('test', 'probe')
-- name: verdicts
SELECT verdicts FROM tasks INDEXED BY tasks_judged WHERE job_id = ? AND verdicts <> ''
-- name: untried_frame_tasks
SELECT task_no, priority, tasks.frames FROM tasks
 WHERE job_id = ? AND type = 'blender' AND state = 0 AND failed_at = 0 AND epoch <= ?
-- name: failed_attempts
-- Starts from the few tasks that failed, since a job may have a hundred thousand attempts.
SELECT failures.task_no, attempts.attempt_id, attempts.worker_id, attempts.ended_ms, attempts.cause, attempts.message,
       attempts.epoch < (SELECT epoch FROM tasks WHERE job_id = failures.job_id AND task_no = failures.task_no)
  FROM failures CROSS JOIN attempts USING (job_id, task_no, worker_id)
 WHERE failures.job_id = ? AND attempts.outcome IN ('failed', 'timed-out')
-- name: took
-- Copies of held frames, skipped frames and small tests say nothing about the time of a render;
-- nor do attempts from before ?6.
SELECT attempts.worker_id, attempts.ended_ms - attempts.started_ms, tasks.steps - @reused AS rendered
  FROM attempts CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE attempts.job_id = ?1 AND attempts.task_no >= ?2 AND attempts.task_no < ?3
   AND attempts.outcome = 'completed' AND (?5 IS NULL OR tasks.type = ?5)
   AND (rendered > 0 OR tasks.steps = 0) AND attempts.started_ms >= ?6
   AND tasks.role NOT IN ('test', 'probe') AND tasks.type <> 'pause'
 LIMIT ?4
-- name: overridden_ms
SELECT overridden_ms FROM jobs WHERE job_id = ?
-- name: may_be_copied
SELECT EXISTS (SELECT 1 FROM tasks WHERE job_id = ? AND type = 'blender' AND state = 0 AND epoch <= ?)
-- name: type
SELECT type FROM tasks WHERE job_id = ? AND task_no = ?
-- name: machine_time
-- For each worker, the time in which it had any attempt, and the sum of their durations.
-- Open attempts end now, ?2, or when their worker was last there, ?3.
SELECT worker_id, sum(max(0, end_ms - max(started_ms, coalesce(busy_until_ms, 0)))), sum(end_ms - started_ms)
  FROM (SELECT worker_id, started_ms, end_ms,
               max(end_ms) OVER (PARTITION BY worker_id ORDER BY started_ms
                                 ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS busy_until_ms
          FROM (SELECT worker_id, started_ms, coalesce(ended_ms, max(
                           coalesce(json_extract(?3, '$."' || hex(worker_id) || '"'), ?2), started_ms
                       )) AS end_ms
                  FROM attempts WHERE job_id = ?1 AND NOT @is_kept))
 GROUP BY worker_id
-- name: machine_time_uses
-- Durations and reports as JSON, by worker and by why their time was lost, if it was: a busy node
-- would fetch many rows slowly. ?2: the job's epoch. Few tasks have an older one, so few are looked up.
SELECT worker_id,
       CASE WHEN outcome IN ('failed', 'timed-out') THEN 'failed'
            WHEN outcome <> 'completed' THEN 'interrupted'
            WHEN epoch < ?2 AND epoch < (
                SELECT tasks.epoch FROM tasks
                 WHERE tasks.job_id = attempts.job_id AND tasks.task_no = attempts.task_no
            ) THEN 'repeated'
            WHEN EXISTS (  -- both parts of a split farm have completed it
                SELECT 1 FROM attempts AS other CROSS JOIN tasks USING (job_id, task_no)
                 WHERE other.job_id = attempts.job_id AND other.task_no = attempts.task_no
                   AND other.attempt_id <> attempts.attempt_id
                   AND other.attempt_id = (SELECT counted.attempt_id @counted_attempt)
            ) THEN 'repeated' END,
       json_group_array(json_array(ended_ms - started_ms, completion))
  FROM attempts WHERE job_id = ?1 AND ended_ms IS NOT NULL AND NOT @is_kept GROUP BY 1, 2
-- name: repeated_ms
SELECT total(ended_ms - started_ms) FROM attempts CROSS JOIN tasks USING (job_id, task_no)
 WHERE job_id = ? AND outcome = 'completed' AND NOT @is_counted
-- name: job_before
-- The last completed job from the same file and scene of the same project.
SELECT jobs.job_id, jobs.name, jobs.steps_total,
       jobs.overrides IS this.overrides
   AND json_extract(CAST(jobs.settings AS TEXT), '$.scene_samples') IS json_extract(CAST(this.settings AS TEXT), '$.scene_samples')
  FROM jobs AS this CROSS JOIN jobs
 WHERE this.job_id = ? AND jobs.status = 'completed' AND jobs.created_ms < this.created_ms
   AND json_extract(CAST(jobs.settings AS TEXT), '$.blendfile') = json_extract(CAST(this.settings AS TEXT), '$.blendfile')
   AND json_extract(CAST(jobs.metadata AS TEXT), '$.project') IS json_extract(CAST(this.metadata AS TEXT), '$.project')
   AND (jobs.type = 'run-script') = (this.type = 'run-script')
   AND (jobs.type = 'render-image') = (this.type = 'render-image')
   AND coalesce(nullif(json_extract(CAST(jobs.settings AS TEXT), '$.scene'), '')
                = nullif(json_extract(CAST(this.settings AS TEXT), '$.scene'), ''), 1)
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
-- name: needing_attention
SELECT job_id FROM jobs
 WHERE status = 'failed' AND dismissed < epoch AND binned = 0 AND delete_requested_ms IS NULL
-- name: tries
SELECT task_no, worker_id, attempts.cause, message FROM attempts
 WHERE job_id = ?1 AND task_no = ?2 AND epoch = ?3 AND outcome IN ('failed', 'timed-out')
 ORDER BY ended_ms, attempt_id
-- name: tries_of_type
SELECT attempts.task_no, attempts.worker_id, attempts.cause, attempts.message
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
 WHERE job_id = ?1 AND type = ?2 AND state = 3 AND (?3 IS NULL OR worker_id = ?3)
   AND NOT EXISTS (SELECT 1 FROM attempts WHERE job_id = ?1 AND task_no = tasks.task_no
                                            AND epoch = tasks.epoch AND @is_kept) LIMIT 1
-- name: last_success_ms
SELECT touched_ms FROM tasks INDEXED BY tasks_touched_by_worker
 WHERE worker_id = ?1 AND worker_id IS NOT NULL AND state = 3 AND touched_ms > ?2
 ORDER BY touched_ms DESC LIMIT 1
-- name: in_a_row
-- A requeued task is a new chance, so only failures of its present round count.
SELECT attempts.job_id, attempts.task_no, attempts.ended_ms, attempts.cause, attempts.message,
       tasks.state = 3 AND tasks.worker_id <> attempts.worker_id,
       EXISTS (
       SELECT 1 FROM failures
        WHERE failures.job_id = attempts.job_id AND failures.task_no = attempts.task_no
          AND failures.epoch = attempts.epoch AND failures.worker_id <> attempts.worker_id)
  FROM attempts INDEXED BY attempts_failed CROSS JOIN tasks USING (job_id, task_no, epoch)
 WHERE attempts.worker_id = ?1 AND attempts.outcome = 'failed' AND attempts.ended_ms > ?2
 ORDER BY attempts.ended_ms DESC LIMIT ?3
-- name: timeline
-- Attempts that had not ended at ?1, of jobs that have changed since; ?2 is the present time.
-- Attempts that began within the same ?3 milliseconds are grouped. ?4: as ?3 in `machine_time`.
-- ?5: the cause of attempts that a person has ended.
SELECT attempts.worker_id, attempts.job_id, max(?1, min(attempts.started_ms)),
       min(?2, max(coalesce(attempts.ended_ms, max(
           coalesce(json_extract(?4, '$."' || hex(attempts.worker_id) || '"'), ?2), started_ms, ?1)))),
       attempts.outcome IN ('failed', 'timed-out')
       AND json_extract(nullif(attempts.cause, ''), '$.code') IS NOT ?5 AS failed,
       iif(min(attempts.task_no) = max(attempts.task_no), min(attempts.task_no), 0), count(*),
       sum(max(0, min(?2, coalesce(
           attempts.ended_ms, json_extract(?4, '$."' || hex(attempts.worker_id) || '"'), ?2
       )) - max(?1, attempts.started_ms))),
       sum(attempts.outcome = 'completed'),
       avg(iif(attempts.outcome = 'completed' AND jobs.type <> 'render-image' AND NOT @reused,
               attempts.ended_ms - attempts.started_ms, NULL))
  FROM jobs CROSS JOIN attempts ON attempts.job_id = jobs.job_id
 WHERE jobs.updated_ms >= ?1 AND jobs.complete = 1 AND NOT @is_kept
   AND (attempts.ended_ms IS NULL OR attempts.ended_ms >= ?1)
 GROUP BY attempts.worker_id, attempts.job_id, failed, (attempts.started_ms - ?1) / ?3
-- name: names
SELECT name, submitter, coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), '')
  FROM jobs WHERE job_id = ? AND complete = 1
-- name: recent_jobs
-- The slices of an image that has no ranges take no time on any machine.
SELECT job_id FROM jobs
 WHERE complete = 1 AND n_done > 1
   AND (type <> 'render-image'
        OR EXISTS (SELECT 1 FROM results
                    WHERE results.job_id = jobs.job_id AND path GLOB '.ranges/*'))
 ORDER BY job_id DESC LIMIT ?
-- name: frame_times
-- Of the job's last ?2 attempts that completed a task of Blender.
SELECT worker_id, count(*), avg(took_ms)
  FROM (SELECT attempts.worker_id, ended_ms - started_ms AS took_ms
          FROM attempts CROSS JOIN tasks USING (job_id, task_no)
         WHERE job_id = ?1 AND outcome = 'completed' AND type = 'blender' AND NOT @reused
         ORDER BY task_no DESC LIMIT ?2)
 GROUP BY worker_id
-- name: past_work
-- Attempts at the job ?4 that had not ended at ?1, by worker and the slots of ?3 milliseconds in which they began
-- and ended; ?2 is the present time.
SELECT worker_id, min(started_ms), max(coalesce(ended_ms, ?2)),
       sum(coalesce(ended_ms, ?2) - started_ms)
  FROM attempts
 WHERE job_id = ?4 AND coalesce(ended_ms, ?2) >= ?1 AND NOT @is_kept
 GROUP BY worker_id, started_ms / ?3, coalesce(ended_ms, ?2) / ?3
-- name: jobs_at_work
SELECT job_id, iif(owner = '', submitter, owner),
       coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), ''), priority
  FROM jobs WHERE (updated_ms >= ? OR n_active > 0) AND complete = 1
-- name: ended_unfinished
SELECT job_id, name, status, binned OR delete_requested_ms IS NOT NULL
  FROM jobs WHERE status IN ('failed', 'canceled')
-- name: task_frames
SELECT task_no, state = 3, tasks.frames FROM tasks WHERE job_id = ?
