"""The elected manager: takes jobs in, gives tasks to workers and looks after the farm.

`work` explains how a worker gets, holds and loses tasks.

Every node has all parts of a manager and keeps them up to date by events, so that any node can take
over at once; only the elected one decides. When a node stops managing, requests that wait there end
with `NotManager`, and the API repeats them at the next manager. So every requested decision may be
proposed twice: it carries a request id, or states the result instead of a difference.

Choices are made from views in memory (`live_state`, `work/ready_tasks`) and verified when they
are applied (`store/farm_state`). If the view was outdated, the manager chooses again.
"""
