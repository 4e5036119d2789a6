"""Routes for hooks."""

from __future__ import annotations

from flamenco_p2p.features.hooks import records, wire
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.wire.route import (
    Route,
    Routing,
)

# fmt: off
FETCH_HOOKS = Route[None, wire.HookList](
    "GET", "/api/p2p/v1/hooks", "features.hooks.handlers.fetch_hooks",
    "List the hooks, with the number of their waiting events.",
    Role.EVERYTHING, Routing.MANAGER_READ)
SAVE_HOOK = Route[records.Hook, None](
    "PUT", "/api/p2p/v1/hooks/{name}", "features.hooks.handlers.save_hook",
    "Add a hook, or replace one, which keeps its waiting events.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="hook")
DELETE_HOOK = Route[None, None](
    "DELETE", "/api/p2p/v1/hooks/{name}", "features.hooks.handlers.delete_hook",
    "Delete a hook with its waiting events.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
SKIP_HOOK_EVENTS = Route[None, None](
    "POST", "/api/p2p/v1/hooks/{name}/skip", "features.hooks.handlers.skip_hook_events",
    "Skip the events at which a hook fails.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
REPORT_HOOK_PROGRESS = Route[wire.HookReport, None](
    "PUT", "/api/p2p/v1/hooks/{name}/progress", "features.hooks.handlers.report_hook_progress",
    "Store a hook's progress; for the node that runs it.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="progress")
