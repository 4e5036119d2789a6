"""Knows on every node which jobs wait for others or for a time; see `rules/queue/waiting`."""

from collections.abc import Callable, Iterable
from datetime import datetime, tzinfo
from functools import lru_cache

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.job_reports import Code, JobSummary, Reason
from flamenco_p2p.farm.job_views import NamedJob
from flamenco_p2p.farm.jobs import Job, JobDependency
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.queue import waiting
from flamenco_p2p.rules.workers.sleep import find_zone


class WaitingJobs:
    """Tracks which jobs wait for other jobs or for their start time.

    `held` are the jobs of which no task may begin. `update` and `check_times` return whether some
    job may go on that could not before.
    """

    def __init__(self, title: Callable[[JobId, str], str]) -> None:
        self._title = title
        self.held: set[JobId] = set()
        self.unfinished: dict[JobId, waiting.Unfinished] = {}
        # Only jobs that have not ended and have dependencies or a start time are listed.
        self._jobs: dict[JobId, Job] = {}
        self._followers: dict[JobId, set[JobId]] = {}

    def load(self, alive: Iterable[Job], ended: dict[JobId, waiting.Unfinished]) -> None:
        """Rebuild the state from the `alive` jobs, and the failed or canceled jobs in `ended`."""
        self.held.clear()
        self._jobs.clear()
        self._followers.clear()
        self.unfinished = ended
        for job in alive:
            self.update(job)

    def update(self, job: Job) -> bool:
        before, now = self.unfinished.get(job.id), None
        if job.status is JobStatus.COMPLETED:
            self.unfinished.pop(job.id, None)
        else:
            now = waiting.Unfinished.of(
                job.spec.name, job.status, job.cause, is_deleted=job.is_deleted
            )
            self.unfinished[job.id] = now
        self._forget_dependencies(job.id)
        conditions = job.conditions
        if (conditions.after or conditions.not_before_ms) and job.status not in ENDED_STATUSES:
            self._jobs[job.id] = job
            for dependency in conditions.after:
                self._followers.setdefault(dependency.job, set()).add(job.id)
        followers = () if (before is None) == (now is None) else self.followers(job.id)
        return self._judge([job.id, *followers]) or bool(followers)

    def remove(self, job: JobId) -> None:
        """Forget a job that was removed.

        Its removal has already paused the jobs that waited for it.
        """
        self.unfinished.pop(job, None)
        self._forget_dependencies(job)
        self._judge([job, *self.followers(job)])

    def check_times(self) -> bool:
        """Release the jobs whose start time has come; return whether there were any."""
        return self._judge([one for one in self.held if self._jobs[one].conditions.not_before_ms])

    def _forget_dependencies(self, job_id: JobId) -> None:
        if (job := self._jobs.pop(job_id, None)) is not None:
            for dependency in job.conditions.after:
                self._followers[dependency.job].discard(job_id)
                if not self._followers[dependency.job]:
                    del self._followers[dependency.job]

    def _judge(self, jobs: Iterable[JobId]) -> bool:
        has_freed = False
        for job_id in jobs:
            job = self._jobs.get(job_id)
            if job and waiting.must_wait(job.conditions, self.unfinished, clock.now_ms()):
                self.held.add(job_id)
            elif job_id in self.held:
                self.held.remove(job_id)
                has_freed = True
        return has_freed

    # --- queries

    def followers(self, job: JobId) -> list[JobId]:
        """Return the jobs that have not ended and depend on this one, oldest first."""
        return sorted(self._followers.get(job, ()))

    def unmet_dependencies(self, job: Job) -> list[JobDependency]:
        return waiting.unmet_dependencies(job.conditions, self.unfinished)

    def stuck_dependencies(self, job: Job) -> list[JobDependency]:
        """Return the dependencies that hold a job up until somebody does something."""
        troubled = [one for one in self.unmet_dependencies(job) if self.unfinished[one.job].trouble]
        return troubled or self._cycle(job)

    def _cycle(self, job: Job) -> list[JobDependency]:
        """Return the dependencies on jobs that in turn wait for this job.

        Such a cycle can arise when the parts of a split farm merge.
        """
        later = reachable(self.followers(job.id), self.followers)
        return [one for one in self.unmet_dependencies(job) if one.job in later]

    def reason(self, job: Job) -> Reason | None:
        if job.id not in self._jobs:
            return None
        unmet, now_ms = self.unmet_dependencies(job), clock.now_ms()
        titled = {one.job: self._titled(one.job) for one in unmet}
        found = waiting.dependency_reason(unmet, titled, self._cycle(job)) if unmet else None
        start_ms = job.conditions.not_before_ms
        if start_ms > now_ms and (found is None or found.code is not Code.HELD_UP):
            start = waiting.start_reason(local_time(job, start_ms), local_time(job, now_ms))
            both = start.sentence if found is None else f"{found.sentence} {start.sentence}"
            return structs.replace(start, sentence=both)
        return found

    def full_reason(self, job: Job) -> Reason | None:
        """Return what a job waits for, and which of the jobs before it needs a person's help."""
        reason = self.reason(job)
        if reason is None or reason.code is Code.HELD_UP:
            return reason
        earlier = reachable(self._before(job.id), self._before)
        return waiting.with_cause(reason, map(self._titled, earlier))

    def follows_failure(self, job: JobId) -> bool:
        earlier = reachable(self._before(job), self._before)
        return any(self.unfinished[one].trouble for one in earlier)

    def _titled(self, job_id: JobId) -> waiting.Unfinished:
        found = self.unfinished[job_id]
        return found._replace(name=self._title(job_id, found.name))

    def _before(self, job_id: JobId) -> list[JobId]:
        job = self._jobs.get(job_id)
        return [] if job is None else [one.job for one in self.unmet_dependencies(job)]

    def explain(self, job: Job, summary: JobSummary) -> JobSummary:
        """Return a job's summary with what the job waits for, or with the jobs that it holds up."""
        if is_schedulable(job) and (reason := self.reason(job)) is not None:
            is_held_up = reason.code is Code.HELD_UP
            return structs.replace(
                summary, waits_for=reason.sentence, is_held_up=is_held_up,
                needs_attention=summary.needs_attention or is_held_up,
            )  # fmt: skip
        if names := [f"“{one.name}”" for one in self.held_up_by(job.id)]:
            return structs.replace(summary, holds_up=f"It holds up {join_names(names)}.")
        return summary

    def held_up_by(self, job: JobId) -> tuple[NamedJob, ...]:
        own = self.unfinished.get(job) if job in self._followers else None
        later = reachable(self.followers(job), self.followers) if own and own.trouble else ()
        return tuple(NamedJob(format_id(one), self._titled(one).name) for one in later)


def local_time(job: Job, at_ms: int) -> datetime:
    """Return an instant in the time zone of a job's submitter."""
    return clock.utc_datetime(at_ms).astimezone(_zone(job.spec.time_zone))


@lru_cache(64)
def _zone(name: str) -> tzinfo:
    try:
        return find_zone(name) if name else clock.LOCAL_ZONE
    except Refused:
        return clock.LOCAL_ZONE
