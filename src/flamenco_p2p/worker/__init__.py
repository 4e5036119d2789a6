"""The worker: runs tasks of the farm on this machine.

It is a client of its own node's HTTP API and speaks Flamenco's worker protocol, so Flamenco's own
worker can take its place. Long polls, attempts and verified outputs use optional fields and
headers.

- `service` runs the worker as a part of its node, with `options`.
- `state_machine` makes all decisions, and `loop` carries them out.
- `tasks/task_runner` is the table of the tasks that the worker holds. `tasks/task_run` runs one:
  its `commands` one after the other, each program in a `process`.
- `tasks/reports` collects what the farm should know about a task, and delivers it.

The end of a task is on disk before the worker reports it, and stays there until the farm has
confirmed it. So no completed task is lost, whatever crashes. The price: one fsync per task, and the
farm must accept repeated reports.

A render goes on while the farm cannot be reached; only an explicit "no" stops it. The price: after
a network failure two workers may render the same frame.

There are no pauses between tasks: the farm delays its answer until it has a task. The price: one
open connection per idle worker, two per busy one.
"""
