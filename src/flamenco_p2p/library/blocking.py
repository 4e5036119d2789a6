"""The farm and its jobs for scripts without `asyncio`.

Each call runs in an event loop of its own, in another thread. So it also works where a loop runs
already, as in a notebook, from several threads, and after a fork; and there is nothing to close.
"""

import asyncio
import sys
import threading
from collections.abc import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Coroutine,
    Generator,
    Iterable,
    Iterator,
    Sequence,
)
from concurrent.futures import Future, wait
from contextlib import contextmanager
from datetime import timedelta
from functools import wraps
from typing import Any, Concatenate, Final, Unpack

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.library.arguments import AnyPath, require_jobs
from flamenco_p2p.library.async_farm import AsyncFarm, SubmittedFiles
from flamenco_p2p.library.async_job import AsyncJob, JobFields, Worker
from flamenco_p2p.library.members import Event
from flamenco_p2p.library.script_submission import Choices, SubmitOptions

_WAKE_S: Final = 0.2  # on Windows, Ctrl+C does not interrupt a wait


@contextmanager
def _own_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Run an event loop. In the end its tasks are cancelled, and have the time to clean up."""
    runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
    loop = runner.get_loop()

    def run() -> None:
        with runner:
            loop.run_forever()

    thread = threading.Thread(target=run, name="flamenco-p2p", daemon=True)
    thread.start()
    try:
        yield loop
    finally:
        if not sys.is_finalizing():  # else the thread has been stopped
            loop.call_soon_threadsafe(loop.stop)
            thread.join()


def _result[T](future: Future[T]) -> T:
    while not wait([future], _WAKE_S).done:
        pass
    return future.result()


def _run[T](call: Coroutine[Any, Any, T]) -> T:
    with _own_loop() as loop:
        return _result(asyncio.run_coroutine_threadsafe(call, loop))


def _iterate[T](items: AsyncGenerator[T]) -> Generator[T]:
    async def next_item() -> list[T]:
        async for item in items:
            return [item]
        return []

    with _own_loop() as loop:
        try:
            while found := _result(asyncio.run_coroutine_threadsafe(next_item(), loop)):
                yield found[0]
        except GeneratorExit:
            if not sys.is_finalizing():
                _result(asyncio.run_coroutine_threadsafe(items.aclose(), loop))
            raise


def _question[**P, T](
    method: Callable[Concatenate[AsyncJob, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Job, P], T]:
    """Return a method of `AsyncJob` as one of `Job`."""

    def blocking(job: Job, /, *args: P.args, **more: P.kwargs) -> T:
        twin = job._twin()
        try:
            return _run(method(twin, *args, **more))
        finally:
            job._copy_from(twin)

    wraps(method)(blocking)
    return blocking


def _action[**P](
    method: Callable[Concatenate[AsyncJob, P], Coroutine[Any, Any, AsyncJob]],
) -> Callable[Concatenate[Job, P], Job]:
    """Return a method of `AsyncJob` that returns the job as one of `Job`."""

    def blocking(job: Job, /, *args: P.args, **more: P.kwargs) -> Job:
        _question(method)(job, *args, **more)
        return job

    wraps(method)(blocking)
    return blocking


class Job(JobFields):
    """A job of the farm. Its methods raise `FarmError`."""

    def __init__(self, job: AsyncJob) -> None:
        self._members = job._members
        self._copy_from(job)

    def _twin(self) -> AsyncJob:
        twin = AsyncJob(self._members, self._record)
        twin._copy_from(self)
        return twin

    def changes(self) -> Generator[Job]:
        """Yield the job now and whenever its status or progress changes, until it is finished."""
        for twin in _iterate(self._twin().changes()):
            self._copy_from(twin)
            yield self

    refresh = _action(AsyncJob.refresh)
    wait = _action(AsyncJob.wait)
    fetch = _question(AsyncJob.fetch)
    tasks = _question(AsyncJob.tasks)
    log = _question(AsyncJob.log)
    why = _question(AsyncJob.why)
    pause = _action(AsyncJob.pause)
    resume = _action(AsyncJob.resume)
    cancel = _action(AsyncJob.cancel)
    requeue = _action(AsyncJob.requeue)
    render_frames = _action(AsyncJob.render_frames)
    make_final_video = _action(AsyncJob.make_final_video)
    set_priority = _action(AsyncJob.set_priority)
    set_note = _action(AsyncJob.set_note)
    set_done_by = _action(AsyncJob.set_done_by)
    accept_samples = _action(AsyncJob.accept_samples)
    set_tag = _action(AsyncJob.set_tag)
    delete = _action(AsyncJob.delete)
    restore = _action(AsyncJob.restore)


class Farm:
    """A farm, with the arguments and methods of `AsyncFarm`. Raises `FarmError` if none answers."""

    def __init__(
        self,
        address: str | Sequence[str] | None = None,
        *,
        data_dir: AnyPath | None = None,
        patience: float | timedelta | None = 60.0,
    ) -> None:
        self._farm = AsyncFarm(address, data_dir=data_dir, patience=patience)
        _run(self._farm._members.answering())

    def submit(self, file: AnyPath | None = None, **options: Unpack[SubmitOptions]) -> Job:
        """Submit a .blend with its files, or a job without one; return once the farm has it."""
        return Job(_run(self._farm.submit(file, **options)))

    def submit_each(
        self, file: AnyPath, each: Choices, **options: Unpack[SubmitOptions]
    ) -> list[Job]:
        """Submit a set with a job for each combination, as in `{"camera": "all"}`."""
        return [Job(job) for job in _run(self._farm.submit_each(file, each, **options))]

    def submit_files(
        self,
        paths: AnyPath | Iterable[AnyPath],
        *,
        changed: bool = False,
        each: Choices | None = None,
        **options: Unpack[SubmitOptions],
    ) -> SubmittedFiles[Job]:
        """Submit files and folders as one set; `changed`: only those that are out of date."""
        done = _run(self._farm.submit_files(paths, changed=changed, each=each, **options))
        return SubmittedFiles([Job(job) for job in done.jobs], done.failed, done.causes)

    def job(self, name: str) -> Job:
        """Return the job with this id, beginning of an id or name; "last": the newest one."""
        return Job(_run(self._farm.job(name)))

    def jobs(self, *, status: str | None = "", search: str | None = "") -> list[Job]:
        """Return jobs, oldest first: all, or those with a status, or that a search finds."""
        return [Job(job) for job in _run(self._farm.jobs(status=status, search=search))]

    def wait(
        self,
        jobs: Iterable[Job],
        timeout: float | timedelta | None = None,
        *,
        give_up: bool = False,
    ) -> list[Job]:
        """Wait for all these jobs as `wait` does for one, and return them."""
        listed = require_jobs(jobs, Job)
        twins = [job._twin() for job in listed]
        try:
            _run(self._farm.wait(twins, timeout, give_up=give_up))
        finally:
            for job, twin in zip(listed, twins, strict=True):
                job._copy_from(twin)
        return listed

    def job_types(self) -> list[dict[str, Any]]:
        """Return the job types with their settings, as the API describes them."""
        return _run(self._farm.job_types())

    def workers(self) -> list[Worker]:
        """Return the machines that render."""
        return _run(self._farm.workers())

    def status(self) -> str:
        """Return the farm's status, such as "idle" or "active"."""
        return _run(self._farm.status())

    def events(self, *topics: str) -> Generator[Event]:
        """Yield the events of these topics, or of all, without an end.

        The first one is named "connected". It comes again when events may have been missed.
        """
        return _iterate(self._farm.events(*topics))

    def call[T](self, request: Callable[[FarmClient], Awaitable[T]]) -> T:
        """Use the client of the API at a node that answers. The request may be repeated."""
        return _run(self._farm.call(request))
