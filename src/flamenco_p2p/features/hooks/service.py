"""Runs the hooks of this machine, and those of the manager while this node is the manager."""

from __future__ import annotations

import asyncio
from importlib import import_module
from typing import TYPE_CHECKING

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.features.hooks.context import HookContext
from flamenco_p2p.features.hooks.records import HOOK_PREFIX, Hook
from flamenco_p2p.features.hooks.rules import parse_hooks

if TYPE_CHECKING:
    from flamenco_p2p.features.hooks.runner import HookRunner


class HookService:
    """Starts and stops a runner for each hook. `run` must keep running."""

    def __init__(self, context: HookContext, bus: EventBus) -> None:
        self._context = context
        self._is_managing = False
        self._changed = asyncio.Event()
        self._runners: dict[str, tuple[HookRunner, asyncio.Task[None]]] = {}
        bus.subscribe(self._on_event)
        context.settings.listen(self._changed.set)

    @property
    def problem(self) -> str:
        """Why hooks have been failing for a while, a line for each; empty if none has."""
        return "\n".join(filter(None, (runner.problem for runner, _ in self._runners.values())))

    def start_managing(self) -> None:
        """Run the manager's hooks, too."""
        self._is_managing = True
        self._changed.set()

    def stop_managing(self) -> None:
        """Leave the manager's hooks to the next one."""
        self._is_managing = False
        self._changed.set()

    def _on_event(self, event: JobChanged) -> None:
        for runner, _ in self._runners.values():
            runner.wake()

    async def run(self) -> None:
        """Run the hooks, until cancelled."""
        await self._context.commands.kill_orphans()
        async with asyncio.TaskGroup() as group:
            group.create_task(self._context.commands.save_changes())
            while True:
                self._changed.clear()
                wanted = self._own_hooks()
                for name, (runner, task) in [*self._runners.items()]:
                    runner.wake()  # the tables may have been replaced
                    if wanted.get(name) != runner.hook:
                        task.cancel()
                        await asyncio.wait([task])
                        del self._runners[name]
                for name in wanted.keys() - self._runners.keys():
                    module = await asyncio.to_thread(import_module, f"{__package__}.runner")
                    runner = module.HookRunner(name, wanted[name], self._context)
                    self._runners[name] = runner, group.create_task(runner.run())
                await self._changed.wait()

    def _own_hooks(self) -> dict[str, Hook]:
        own = {format_id(self._context.node), *(("",) if self._is_managing else ())}
        hooks = parse_hooks(self._context.settings.stored_below(HOOK_PREFIX))
        return {name: hook for name, hook in hooks.items() if hook.node in own}
