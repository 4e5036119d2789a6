"""`status`: the farm's manager, nodes, jobs, workers and problems."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Final

import click

from flamenco_p2p import clock
from flamenco_p2p.cli.farm_requests import AnyJson, call_farm, farm_options, label
from flamenco_p2p.cli.jobs.conditions import waiting_lines
from flamenco_p2p.cli.output import age_text, print_json, print_line
from flamenco_p2p.cli.summary import (
    failure_lines,
    offers_speed_up,
    presence_line,
    print_if_disconnected,
    progress_text,
    speed_up_lines,
    state_of,
    trouble_line,
    why_waiting,
)
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.text import count_noun
from flamenco_p2p.farm.workers import MachineState

_ENDED: Final = {
    JobStatus.COMPLETED: JobState.DONE,
    JobStatus.FAILED: JobState.FAILED,
    JobStatus.CANCELED: JobState.CANCELED,
}
_STALE_AFTER_S: Final = 3.0
_MAX_JOBS: Final = 200
_MAX_SHOWN: Final = 10
_MAX_EXPLAINED: Final = 3  # the oldest waiting jobs
_PROVISIONAL: Final = (
    "The farm is provisional: it continues without the nodes that are missing. Changes that only "
    "they know are unavailable until one of them is back. Start them again; rendering continues."
)
_SEALED: Final = (
    "The farm is sealed: it is being merged into a larger one. This takes seconds; there is "
    "nothing to do."
)


@click.command()
@farm_options
def status(*, as_json: bool) -> None:
    """Show the farm's manager, nodes, jobs, machines and problems."""

    async def request(farm: FarmClient) -> AnyJson:
        overview = await farm.farm_overview()
        workers = await farm.workers({"search": ""})  # with their troubles
        newest: dict[str, str | int] = {"order": "newest", "limit": _MAX_JOBS}
        failed = await farm.jobs({"status": "failed", **newest})
        waiting = await farm.jobs({"status": "queued,active", **newest})
        idle = [job for job in waiting if _waits_unexplained(job)][-_MAX_EXPLAINED:]
        away = sorted(
            filter(presence_line, workers),
            key=lambda one: (state_of(one) != MachineState.NOT_RESPONDING, one["name"]),
        )
        return {
            "version": await farm.version(),
            "status": overview["status"],
            "headline": overview.get("headline", ""),  # an older node has none
            "cluster": await farm.cluster(),
            "jobs": await farm.job_counts(),
            "unfinished_jobs": overview.get("jobs", {}),
            "workers": dict(Counter(worker["status"] for worker in workers)),
            "machines": dict(Counter(map(state_of, workers))),
            "unavailable_workers": away[:_MAX_SHOWN],
            "waiting_jobs": [job | {"why": await why_waiting(farm, job["id"])} for job in idle],
            "failed_jobs": [job for job in failed if _needs_attention(job) and _is_recent(job)][
                :_MAX_SHOWN
            ],
            "stuck_jobs": [job for job in waiting if _needs_attention(job)][:_MAX_SHOWN],
            "slow_jobs": [job for job in waiting if offers_speed_up(job)][:_MAX_SHOWN],
            "failing_workers": [worker for worker in workers if "trouble" in worker],
        }

    farm_state = call_farm(request)
    if as_json:
        print_json(farm_state)
        return
    print_if_disconnected(farm_state["cluster"])
    farm_name = farm_state["cluster"]["farm"]
    print_line(f"{farm_name}: {farm_state['headline'] or farm_state['status']}")
    ended = {word: farm_state["jobs"].get(status, 0) for status, word in _ENDED.items()}
    for noun, counts in (
        ("Jobs", farm_state["unfinished_jobs"] | ended),
        ("Machines", farm_state["machines"]),
    ):
        counted = ", ".join(f"{number} {word}" for word, number in counts.items() if number)
        print_line(f"{noun}: {counted or 'none'}.")
    for worker in farm_state["unavailable_workers"]:
        print_line(presence_line(worker))
    for job in (one for one in farm_state["waiting_jobs"] if one["why"]):
        print_line(f"{label(job)}: {job['why']}")
    for job in (*farm_state["failed_jobs"], *farm_state["stuck_jobs"]):
        reasons = (*failure_lines(job, ()), *waiting_lines(job))
        print_line(" ".join((f"{label(job)}: {progress_text(job)}.", *reasons)))
    for job in farm_state["slow_jobs"]:
        print_line(" ".join((f"{label(job)}:", *speed_up_lines(job))))
    for worker in farm_state["failing_workers"]:
        print_line(trouble_line(worker))
    for line in status_lines(farm_state["cluster"]):
        print_line(line)


def _needs_attention(job: AnyJson) -> bool:
    """Return whether somebody should look at a failed or waiting job."""
    summary = job.get("summary", {})
    # Nodes of version 0.1.0 have no summary, and do not know what was dismissed.
    return "needs_attention" in summary or (not summary and job["status"] == JobStatus.FAILED)


def _waits_unexplained(job: AnyJson) -> bool:
    return job.get("summary", {}).get("state") == JobState.WAITING and not _needs_attention(job)


def _is_recent(job: AnyJson) -> bool:
    """Return whether a job has ended within a day: the page shows failed jobs for as long."""
    ended = datetime.fromisoformat(job.get("ended") or job["updated"])
    return clock.local_now() - ended < timedelta(days=1)


def status_lines(cluster: AnyJson) -> Iterator[str]:
    """Yield lines about the farm's manager, nodes and problems, with remedies."""
    manager = cluster["manager"]
    if manager is None:
        yield "Manager: none can be reached. The nodes elect one as soon as enough are connected."
    else:
        yield f"Manager: {manager['name']}, {manager['url'] or 'reached through another machine'}"
    nodes = cluster["nodes"]
    online = sum(node["online"] for node in nodes)
    yield f"Connected: {online} of {count_noun(len(nodes), 'machine')} with flamenco-p2p."
    age_s = cluster["age_s"]
    if manager is not None and age_s is not None and age_s > _STALE_AFTER_S:
        yield f"The manager reported this {age_text(age_s)}."
    if cluster["provisional"] and online < len(nodes):
        yield _PROVISIONAL
    if cluster["sealed"]:
        yield _SEALED
    yield from cluster["notes"]
    for stranger in {one["farm"]: one for one in cluster["strangers"]}.values():
        yield (
            f"Another farm is nearby: “{stranger['name']}”, found at {stranger['node_name']} "
            f"({stranger['url']}). To merge the two: flamenco-p2p accept {stranger['farm']}"
        )
