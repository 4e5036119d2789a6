"""Hooks: commands and addresses that get the farm's events.

`service` starts a `runner` for each hook of this node, and `receivers` calls it.
"""
