"""How a worker gets, holds and loses work.

- `claims` is the table of all work that workers have. Start there.
- `dispatch` answers every request of a worker about tasks. It takes tasks from the index in
  `ready_tasks`, and passes each report to the purpose of its claim:
  `updates` (tasks, batches and the ranges of `images`) or `second_attempts`.
- `ready_tasks` chooses the job. Its `task_queue` loads the tasks that may start, and
  `rules/plan/choice` chooses among them, by what `frame_plans` has learned from reports.
- `failures` and `timeouts` take tasks away. So do people, and `workers/sessions` if a worker falls
  silent. Each of them proposes a decision, and the table follows its events.
- `lost_attempts` repairs attempts on which the farm and a worker disagree.
"""
