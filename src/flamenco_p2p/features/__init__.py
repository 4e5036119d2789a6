"""Features on top of the core, each in one folder.

A module belongs to the layer that its name says: `records`, `rules` and `wire` are pure, `manager`
runs on the elected manager, `service` on every node, `routes` and `handlers` are part of the API,
and `commands` of the command line. Their SQL is in `store`, and their requests in `client`.
"""
