"""The HTTP API of a node.

`/api/v3` is Flamenco's API; `/api/p2p/v1` has the additions of flamenco-p2p. A handler reads the
request, makes one call to the manager or the store, and returns the answer: a record for JSON, None
for 204, or a response. It makes no decisions. One table (`operations`) has all routes. The router
and the API's description are made from it.

Every node answers every request: by itself, from a fresh copy of the farm's data, or by forwarding
it to the manager (`middleware.forwarding`). If the manager changes meanwhile, the request is sent
again with the same request id. Therefore a request's body is kept until there is a response, and a
handler may run twice for one request. Uploads of job files are the exception: they are streamed,
and sent only once.
"""
