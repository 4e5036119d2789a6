"""Clients for the farm's API: `farm_client` for people and scripts, `worker_client` for workers.

Those named `peer_…` are for other nodes. Every node answers; it forwards requests that only the
manager can handle. Every call has a time limit, and none is repeated: only the caller knows whether
a second attempt is harmless.

`await client.call(routes.FETCH_JOB, job_id)` works for every route and returns its `wire` record,
so a new route needs nothing here. A named method exists only where it adds to that.
"""
