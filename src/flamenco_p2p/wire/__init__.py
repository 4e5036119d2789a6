"""Records that enter and leave the process: JSON for the API, msgpack for the log and other nodes.

Each module holds the records of one subject; their docstrings are the API reference. `render_…`
turns a record of `farm` into one of the API. `parse_…` does the opposite, and raises `BadBody` for
a request of the wrong shape. In Flamenco's routes a key is present or left out, never null: the
strictest of its clients cannot read null.
"""
