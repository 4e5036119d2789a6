"""Runs the hooks of this machine, and those of the manager while this node is the manager."""

import asyncio
from importlib import import_module

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.hooks import HOOK_PREFIX, Hook
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.delivery import Duty, Runner
from flamenco_p2p.rules.hooks import parse_hooks


class HookService(Duty):
    def __init__(self, context: HookContext, bus: EventBus) -> None:
        super().__init__()
        self._context = context
        self._runners: dict[str, tuple[Hook, Runner, asyncio.Task[None]]] = {}
        bus.subscribe(self._on_event)
        context.settings.listen(self.wake)

    @property
    def problem(self) -> str:
        """Why hooks have been failing for a while, a line for each; empty if none has."""
        return "\n".join(filter(None, (runner.problem for _, runner, _ in self._runners.values())))

    @property
    def runners(self) -> list[Runner]:
        return [runner for _, runner, _ in self._runners.values()]

    def _on_event(self, event: JobChanged) -> None:
        for _, runner, _ in self._runners.values():
            runner.wake()

    async def run(self) -> None:
        await self._context.commands.kill_orphans()
        async with asyncio.TaskGroup() as group:
            group.create_task(self._context.commands.save_changes())
            while True:
                self._wake.clear()
                wanted = self._own_hooks()
                for name, (hook, runner, task) in [*self._runners.items()]:
                    runner.wake()  # the tables may have been replaced
                    if wanted.get(name) != hook:
                        task.cancel()
                        await asyncio.wait([task])
                        del self._runners[name]
                for name in wanted.keys() - self._runners.keys():
                    module = await asyncio.to_thread(import_module, f"{__package__}.runner")
                    runner = module.HookRunner(name, wanted[name], self._context)
                    self._runners[name] = wanted[name], runner, group.create_task(runner.run())
                await self._wake.wait()

    def _own_hooks(self) -> dict[str, Hook]:
        own = {format_id(self._context.node), *(("",) if self._is_managing else ())}
        hooks = parse_hooks(self._context.settings.stored_below(HOOK_PREFIX))
        return {name: hook for name, hook in hooks.items() if hook.node in own}
