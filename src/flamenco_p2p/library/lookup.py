"""Finds the jobs, job types and tags that a person names, at a node that answers.

The functions raise `Refused` if nothing matches.
"""

from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final, Protocol

from flamenco_p2p import clock, routes
from flamenco_p2p.client import errors
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused, WrongNode
from flamenco_p2p.common.jobs.typed_times import parse_deadline, parse_start_time
from flamenco_p2p.common.text import count_noun, job_title, normalize_name
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.library.target import NodeNotResponding, NodeNotRunning, TargetNode
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.jobs import Job

_LISTED_BY: Final = {"task": "tasks JOB", "machine": "workers"}
_CANDIDATES_SHOWN: Final = 8


class _Named(Protocol):
    @property
    def id(self) -> object: ...
    @property
    def name(self) -> str: ...


@asynccontextmanager
async def connected_node(target: TargetNode) -> AsyncIterator[FarmClient]:
    """Yield a client of a node that answers. Raises `Refused` if this machine's does not."""
    async with target.connect() as farm:
        try:
            await farm.call(routes.GET_VERSION)
        except (errors.FarmUnreachable, errors.StrangeAnswer) as error:
            if target.manager is not None:
                raise
            if isinstance(error, errors.FarmUnreachable) and error.is_due_to(TimeoutError):
                raise NodeNotResponding from None
            raise Refused(
                "No node is running on this machine.",
                remedy="Start one with `flamenco-p2p`, or use another machine's: --manager URL.",
            ) from None
        except errors.FarmSaid as error:
            if error.answered != WrongNode.status:
                raise
            raise NodeNotRunning(target.data_dir) from None
        yield farm


@dataclass(frozen=True)
class ListedSet:
    """The jobs of one set in a list. `size`: how many were planned."""

    id: str
    name: str
    size: int
    jobs: list[Job]


def fold_sets(jobs: Sequence[Job]) -> list[Job | ListedSet]:
    """Return a list in which each set of several jobs takes the place of its first one."""
    sets: dict[str, ListedSet] = {}
    folded: list[Job | ListedSet] = []
    for job in jobs:
        if not job.set or job.set.size == 1:
            folded.append(job)
        elif job.set.id in sets:
            sets[job.set.id].jobs.append(job)
        else:
            sets[job.set.id] = ListedSet(job.set.id, job.set.name, job.set.size, [job])
            folded.append(sets[job.set.id])
    return folded


def jobs_in(*found: Job | ListedSet) -> list[Job]:
    return [job for one in found for job in (one.jobs if isinstance(one, ListedSet) else [one])]


async def find_job_or_set(
    farm: FarmClient, text: str, candidates: list[Job] | None = None
) -> Job | ListedSet:
    """Like `find_job`; but `last` is the whole set if the newest job is in one."""
    jobs = await farm.jobs() if candidates is None else candidates
    sets = [one for one in fold_sets(jobs) if isinstance(one, ListedSet)]
    if text == "last" and jobs:
        return next((one for one in sets if one.jobs[-1] is jobs[-1]), jobs[-1])
    for job in jobs:
        if (alone := job.set) and alone.size == 1:  # lists show only its job
            if alone.id == text:
                return job
            if alone.name != job.name:
                sets.append(ListedSet(alone.id, alone.name, 1, [job]))
    both: list[Job | ListedSet] = [*sets, *jobs]
    try:
        return match_one(text, "job", both)
    except NoMatch:
        raise await _no_job(farm, text, jobs) from None


async def _no_job(farm: FarmClient, text: str, searched: Sequence[Job]) -> NoMatch:
    """Return the error for a job that may be among those which were not searched."""
    queries: list[dict[str, str]] = [{"bin": "true"}]
    if all(one.binned_at for one in searched):
        queries.append({})
    for query in queries:
        with suppress(Refused):
            jobs = await farm.jobs(query)
            newest = {one.name: one for one in jobs}  # of several versions, any tells the state
            sets = [one for one in fold_sets(jobs) if isinstance(one, ListedSet)]
            named = next((one for one in sets if text in (one.id, one.name)), newest.get(text))
            both: list[Job | ListedSet] = [*sets, *jobs]
            found = named or match_one(text, "job", both)
            job = jobs_in(found)[-1]
            state, remedy = "not deleted", ""
            if job.delete_requested_at:
                state = "being deleted permanently"
            elif job.binned_at:
                state, remedy = "deleted", f"Restore it: flamenco-p2p restore {short_id(found.id)}"
            return NoMatch("job", text, problem=f"“{title(found)}” is {state}.", remedy=remedy)
    return NoMatch("job", text)


async def find_job(farm: FarmClient, text: str, candidates: list[Job] | None = None) -> Job:
    """Return the job that `text` names: `last`, a name, an id or its beginning.

    Search `candidates`, or else all jobs that are not deleted. Raises `Refused`.
    """
    jobs = await farm.jobs() if candidates is None else candidates
    if text == "last" and jobs:
        return jobs[-1]
    try:
        return match_one(text, "job", jobs)
    except NoMatch:
        try:
            whole = match_one(text, "job", fold_sets(jobs))
        except NoMatch:
            raise await _no_job(farm, text, jobs) from None
    remedy = f"Name one of those that this lists: flamenco-p2p jobs {whole.id}"
    raise Refused(f"“{whole.name}” is a set of jobs.", remedy=remedy)


async def find_job_or_deleted(farm: FarmClient, text: str) -> Job:
    try:
        return await find_job(farm, text)
    except NoMatch:
        return await find_job(farm, text, await farm.jobs({"bin": "true"}))


async def find_tag_id(farm: FarmClient, text: str) -> str:
    return match_one(text, "tag", (await farm.call(routes.FETCH_TAGS)).tags).id or ""


async def job_types(farm: FarmClient) -> list[AvailableJobType]:
    return as_record((await farm.call(routes.GET_JOB_TYPES)).job_types, list[AvailableJobType])


async def find_job_type(farm: FarmClient, name: str) -> AvailableJobType:
    with errors.suppress_status(404):
        return await farm.call(routes.GET_JOB_TYPE, name)
    listed = await job_types(farm)
    known = ", ".join(job_type.name for job_type in listed)
    raise Refused(
        f"The farm has no job type “{name}”.",
        remedy=f"It has: {known or 'none'}.",
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class TypedConditions:
    after: tuple[str, ...]
    by_frame: bool
    not_before: str | None
    max_machines: int | None
    limits: tuple[str, ...]
    done_by: str | None = None
    typed_ms: int = field(default_factory=clock.now_ms, init=False)  # a set has one deadline

    def __bool__(self) -> bool:
        given = (self.not_before, self.done_by, self.max_machines) != (None, None, None)
        return given or bool(self.after or self.by_frame or self.limits)

    async def for_api(self, farm: FarmClient) -> dict[str, Any]:
        """Return the conditions that were given, as the API takes them. Raises `Refused`."""
        if self.by_frame and not self.after:
            raise Refused(
                "After which job, frame by frame?",
                remedy="Add --after JOB, or after=job in a script.",
            )
        found: dict[str, Any] = {}
        if self.after:
            jobs = jobs_in(*[await find_job_or_set(farm, text) for text in self.after])
            found["after"] = [{"job_id": job.id, "by_frame": self.by_frame} for job in jobs]
        if self.done_by is not None:
            found["done_by"] = deadline_for_api(self.done_by, self.typed_ms)
        if self.not_before is not None:
            now = clock.utc_datetime(clock.now_ms()).astimezone(clock.LOCAL_ZONE)
            start = parse_start_time(self.not_before, now)
            found["not_before"] = "" if start is None else start.isoformat()
        if self.max_machines is not None:
            found["max_machines"] = self.max_machines
        if self.limits:
            found["limits"] = list(self.limits)
        return found


def deadline_for_api(text: str, typed_ms: int = 0) -> str:
    now = clock.utc_datetime(typed_ms or clock.now_ms()).astimezone(clock.LOCAL_ZONE)
    end = parse_deadline(text, now)
    return "" if end is None else end.isoformat()


def title(named: _Named) -> str:
    if isinstance(named, ListedSet):
        return f"set {named.name}"
    if not isinstance(named, Job):
        return named.name
    return job_title(named.name, named.summary.version, named.summary.scene, named.summary.origin)


def _titles(named: _Named) -> set[str]:
    """People need not type a job's scene."""
    short = [job_title(named.name, named.summary.version)] if isinstance(named, Job) else []
    return {title(named), *short}


def _with_details(named: _Named) -> str:
    """Sets have no version numbers that tell them apart."""
    if not isinstance(named, ListedSet):
        return title(named)
    created = datetime.fromisoformat(named.jobs[0].created).astimezone(clock.LOCAL_ZONE)
    return f"{title(named)}, {count_noun(len(named.jobs), 'job')}, {created:%Y-%m-%d %H:%M}"


def match_one[N: _Named](text: str, noun: str, candidates: Sequence[N]) -> N:
    """Return the candidate with this name, id or beginning of an id. Raises `Refused`."""
    spellings = {text, normalize_name(text)}
    matches = [one for one in candidates if spellings & {one.id, one.name}]
    matches = matches or [one for one in candidates if spellings & _titles(one)]
    if text and not matches:
        matches = [one for one in candidates if str(one.id).startswith(text.lower())]
    if len(matches) == 1:
        return matches[0]
    if not matches:
        raise NoMatch(noun, text)
    shown = ", ".join(f"{one.id} ({_with_details(one)})" for one in matches[:_CANDIDATES_SHOWN])
    more = ", …" if len(matches) > _CANDIDATES_SHOWN else ""
    titles = Counter(map(title, matches))
    unique = [one for one, count in titles.items() if count == 1 and one not in spellings]
    also = f", or a name such as “{unique[-1]}”" if unique else ""
    problem = f"“{text}” matches {len(matches)} {noun}s: {shown}{more}."
    raise Refused(problem, remedy=f"Give the id{also}.")


class NoMatch(Refused):
    def __init__(self, noun: str, text: str, *, problem: str = "", remedy: str = "") -> None:
        command = f"flamenco-p2p {_LISTED_BY.get(noun, f'{noun}s')}"
        problem = problem or f"There is no {noun} “{text}”."
        super().__init__(problem, remedy=remedy or f"List them with `{command}`.")
