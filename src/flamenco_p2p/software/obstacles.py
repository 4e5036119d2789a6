"""Add to the reasons of a waiting job what only the machines know: why they lack a program."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import Code, Reason, WorkerCode, WorkerEligibility
from flamenco_p2p.farm.software import MachineSoftware

MAX_ASKED: Final = 16  # open pages ask every few seconds
_LACKS_PROGRAM: Final = (WorkerCode.TYPE, WorkerCode.BLENDER, WorkerCode.DEVICE)
_ALL_LACK_IT: Final = (Code.NO_TYPE, Code.NO_BLENDER, Code.NO_DEVICE)


async def with_causes(
    reasons: Sequence[Reason], ask: Callable[[WorkerId], Awaitable[MachineSoftware | None]]
) -> tuple[Reason, ...]:
    """Return the reasons with what each machine says about itself."""
    codes = (*_LACKS_PROGRAM, WorkerCode.OFFLINE)
    workers = {one.id: one for reason in reasons for one in reason.workers if one.code in codes}
    asked = sorted(workers, key=lambda one: codes.index(workers[one].code))[:MAX_ASKED]
    machines = dict(zip(asked, await asyncio.gather(*map(ask, asked)), strict=True))
    return tuple(_explained(reason, machines) for reason in reasons)


def _explained(reason: Reason, machines: Mapping[WorkerId, MachineSoftware | None]) -> Reason:
    sentence, workers = reason.sentence, []
    for one in reason.workers:
        cause = _cause(one, machines.get(one.id))
        workers.append(replace(one, sentence=f"{one.sentence} {cause}".rstrip()))
        if cause and reason.code in _ALL_LACK_IT and sentence == reason.sentence:
            sentence += f" {cause}"  # the add-on and scripts show only this
    return replace(reason, sentence=sentence, workers=tuple(workers))


def _cause(worker: WorkerEligibility, machine: MachineSoftware | None) -> str:
    if machine is None:
        return ""
    if worker.code not in _LACKS_PROGRAM:
        return machine.why_no_worker if worker.code is WorkerCode.OFFLINE else ""
    own = machine.why_no_tasks if worker.code is WorkerCode.TYPE else ""
    return machine.why_no_worker or " ".join(machine.notes) or own
