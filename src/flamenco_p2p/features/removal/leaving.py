"""Lets a node leave its farm before it is deleted, unless results would be lost."""

from typing import Final

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.text import list_some
from flamenco_p2p.wire.farm_info import LeavingCosts, ResultsHere

_UNFINISHED: Final = "under-construction,queued,active,pause-requested,paused,requeueing"


class ResultsOnlyHere(Conflict):
    def __init__(self, count: int, job: str, name: str) -> None:
        results = f"{count} results of “{name}” are" if count > 1 else f"A result of “{name}” is"
        super().__init__(
            f"{results} on this machine only.",
            remedy="Open that job on the farm's page, and press “Fetch results”.",
        )
        self.job = job


async def leaving_costs(farm: FarmClient, *, with_results: bool = False) -> LeavingCosts:
    """Find out what is lost if the node leaves. The node must have the caller's version."""
    is_last = len((await farm.call(routes.GET_CLUSTER)).nodes) <= 1
    return LeavingCosts(
        is_last=is_last,
        warning="" if is_last else await _unfinished_warning(farm),
        only_here=await _results_only_here(farm) if with_results else None,
    )


async def _unfinished_warning(farm: FarmClient) -> str:
    """Name the jobs that others would go on rendering for this machine; "" if there are none."""
    own, names = (await farm.needed_files([])).node, []
    for job in await farm.jobs({"status": _UNFINISHED}):
        home = (await farm.call(routes.FETCH_JOB_FILES, job.id)).home
        if home and home.id == own:
            names.append(f"“{job.name}”")
    if not names:
        return ""
    return (
        f"The remaining results of {list_some(names)} will not arrive on this machine. "
        "Wait for them, or get them later on the farm's page, with “Download all”."
    )


async def _results_only_here(farm: FarmClient) -> ResultsHere | None:
    own = (await farm.needed_files([])).node
    for job in (await farm.call(routes.FETCH_NODE_FILES)).kept:
        lost = 0
        if job.results_bytes:
            async for page in farm.pages(routes.FETCH_JOB_OUTPUTS, job.job_id, fresh=True):
                lost += sum(not one.home and {*one.holders} <= {own} for one in page.record.outputs)
        if lost:
            return ResultsHere(job_id=job.job_id, name=job.name, count=lost)
    return None


async def leave_for_good(farm: FarmClient, token: str, *, lose_results: bool) -> None:
    """Leave the farm, if it has other nodes. Raises `FarmError` if frames would be lost.

    The node may have another version than the caller.
    """
    query = {"results": not lose_results}
    costs = await farm.call(routes.FETCH_LEAVING_COSTS, token=token, query=query)
    if (here := costs.only_here) is not None:
        raise ResultsOnlyHere(here.count, here.job_id, here.name)
    if not costs.is_last:
        await farm.call(routes.LEAVE_FARM, token=token, query={"lose_results": lose_results})
