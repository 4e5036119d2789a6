"""Operations on hooks."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import Operation, RoutingPolicy
from flamenco_p2p.features.hooks.records import Hook
from flamenco_p2p.features.hooks.wire import HookList, HookReport
from flamenco_p2p.features.lock.records import Role

# fmt: off
HOOKS: Final[tuple[Operation, ...]] = (
    Operation("features.hooks.handlers.fetch_hooks", "GET", "/api/p2p/v1/hooks",
              "List the hooks, with the number of their waiting events.",
              {200: HookList}, routing=RoutingPolicy.MANAGER_READ, role=Role.EVERYTHING),
    Operation("features.hooks.handlers.save_hook", "PUT", "/api/p2p/v1/hooks/{name}",
              "Add a hook, or replace one, which keeps its waiting events.",
              {204: None}, body=Hook, routing=RoutingPolicy.MANAGER_WRITE, role=Role.EVERYTHING),
    Operation("features.hooks.handlers.delete_hook", "DELETE", "/api/p2p/v1/hooks/{name}",
              "Delete a hook with its waiting events.",
              {204: None}, routing=RoutingPolicy.MANAGER_WRITE, role=Role.EVERYTHING),
    Operation("features.hooks.handlers.skip_hook_events", "POST", "/api/p2p/v1/hooks/{name}/skip",
              "Leave out the events at which a hook fails.",
              {204: None}, routing=RoutingPolicy.MANAGER_WRITE, role=Role.EVERYTHING),
    Operation("features.hooks.handlers.report_hook_progress", "PUT",
              "/api/p2p/v1/hooks/{name}/progress",
              "Store how far a hook has come; for the node that runs it.",
              {204: None}, body=HookReport, routing=RoutingPolicy.MANAGER_WRITE, role=Role.MACHINE),
)
# fmt: on
