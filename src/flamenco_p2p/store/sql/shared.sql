-- part: counted_attempt
-- Both parts of a split farm may have completed a task. A result that its own machine has delivered counts, as
-- it is in the output folder; otherwise the first one does.
      FROM attempts AS counted
     WHERE counted.job_id = tasks.job_id AND counted.task_no = tasks.task_no
       AND tasks.state = 3 AND counted.outcome = 'completed' AND counted.epoch = tasks.epoch
     ORDER BY NOT EXISTS (
           SELECT 1 FROM workers CROSS JOIN holdings
            WHERE workers.worker_id = counted.worker_id AND holdings.node_id = workers.node_id
              AND holdings.job_id = counted.job_id AND holdings.task_no = counted.task_no
              AND holdings.epoch = counted.epoch AND holdings.how = 2),
           counted.ended_ms, counted.attempt_id LIMIT 1
-- part: made
(SELECT tasks.job_id, tasks.task_no, tasks.epoch, tasks.away, results.path, results.sha, results.size
   FROM tasks JOIN results ON results.job_id = tasks.job_id AND results.task_no = tasks.task_no
  WHERE tasks.state = 3 AND results.attempt_id = (SELECT counted.attempt_id @counted_attempt)) AS made
