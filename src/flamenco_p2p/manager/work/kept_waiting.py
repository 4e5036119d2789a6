"""Keep a task from the workers that ask for it, for a short while, as a better one may ask soon."""

import asyncio
import math
from dataclasses import dataclass, field

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE


@dataclass(eq=False)
class KeptWaiting(ManagerPart):
    _until_s: dict[TaskKey, float] = field(default_factory=dict)

    def is_over(self, key: TaskKey) -> bool:
        return clock.steady_s() >= self._until_s.get(key, math.inf)

    def begin(self, key: TaskKey, seconds: float) -> bool:
        """Let a task wait; return False if it waits already. Workers ask now, and at the end."""
        if key in self._until_s:
            return False
        jobs = self._live_state.jobs
        self._until_s = {one: at_s for one, at_s in self._until_s.items() if one.job in jobs}
        self._until_s[key] = clock.steady_s() + seconds
        self._wake_ups.wake(WORK_AVAILABLE)
        asyncio.get_running_loop().call_later(1.1 * seconds, self._wake_ups.wake, WORK_AVAILABLE)
        return True
