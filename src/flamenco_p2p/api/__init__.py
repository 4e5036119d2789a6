"""The HTTP API of a node.

`/api/v3` is Flamenco's API; `/api/p2p/v1` has the additions of flamenco-p2p. The package `routes`
declares each route and names its handler. `app` checks the caller, and gives the handler what its
parameters name: `request`, `farm`, the decoded `body`, the authenticated `worker`, the idempotency
`key` of a change, and `job_id` or `task_id` from the path. The handler calls the manager or the
store, and returns a record, None for an empty answer, or a response.

Every node answers every request: by itself, from a fresh copy of the farm's data, or by forwarding
it to the manager (`forwarding`). If the manager changes meanwhile, the request is sent
again with the same request id. Therefore a request's body is kept until there is a response, and a
handler may run twice for one request. Uploads of job files are the exception: they are streamed,
and sent only once.
"""
