-- part: counted_attempt
-- Both parts of a split farm may have completed a task. A result that began after the latest requeue counts; of
-- these the submitting machine's own, as it is in the output folder; otherwise the first one. The CASE saves a
-- call of Python for each task.
      FROM attempts AS counted
     WHERE counted.job_id = tasks.job_id AND counted.task_no = tasks.task_no
       AND tasks.state = 3 AND counted.outcome = 'completed' AND counted.epoch = tasks.epoch
     ORDER BY CASE WHEN EXISTS (
                   SELECT 1 FROM attempts AS rival
                    WHERE rival.job_id = counted.job_id AND rival.task_no = counted.task_no
                      AND rival.outcome = 'completed' AND rival.attempt_id <> counted.attempt_id)
              THEN (SELECT 2 * (counted.started_ms < own.since) FROM tasks AS own
                     WHERE own.job_id = counted.job_id AND own.task_no = counted.task_no)
                   - EXISTS (
                   SELECT 1 FROM workers CROSS JOIN jobs
                    WHERE workers.worker_id = counted.worker_id AND jobs.job_id = counted.job_id
                      AND base64(node_id) = json_extract(nullif(checkout, ''), '$.home')) END,
           counted.ended_ms, counted.attempt_id LIMIT 1
-- part: is_counted
attempts.attempt_id IS (SELECT counted.attempt_id @counted_attempt)
-- part: join_counted
  LEFT JOIN attempts ON attempts.job_id = tasks.job_id AND attempts.task_no = tasks.task_no AND @is_counted
-- part: frame_state
tasks.task_no, tasks.role, tasks.frames, steps, state, coalesce(completion, ''),
       tasks.epoch, attempts.attempt_id, coalesce(attempts.worker_id, tasks.worker_id),
       coalesce(ended_ms - started_ms, 0), coalesce(ended_ms, 0),
       coalesce(attempts.overridden_ms <> jobs.overridden_ms, 0), away
  FROM jobs CROSS JOIN tasks USING (job_id) @join_counted
-- part: copied
coalesce(json_extract(nullif(completion, ''), '$.holds.copied'), 0)
-- part: from_kept_scene
coalesce(json_extract(nullif(completion, ''), '$.kept_scene.frames'), 0)
-- part: finished_again
coalesce(json_extract(nullif(completion, ''), '$.raw_passes.finished_again'), 0)
-- part: is_kept
(attempts.worker_id = x'')
-- part: reused
(@copied + @finished_again + coalesce(json_extract(nullif(completion, ''), '$.skipped'), 0) + @is_kept)
-- part: made
(SELECT tasks.job_id, tasks.task_no, tasks.epoch, tasks.away, results.path, results.sha, results.size
   FROM tasks JOIN results ON results.job_id = tasks.job_id AND results.task_no = tasks.task_no
  WHERE tasks.state = 3 AND results.attempt_id = (SELECT counted.attempt_id @counted_attempt)) AS made
-- part: shot
iif(shot = '', name, shot)
-- part: project
coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), '')
