"""A farm, for scripts with `asyncio`."""

import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Sequence
from contextlib import aclosing
from datetime import timedelta
from pathlib import Path
from typing import Any, NamedTuple, Unpack

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.node_search import data_folder_in
from flamenco_p2p.data_folder import default_folder
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.library import arguments, script_submission
from flamenco_p2p.library.arguments import AnyPath, plain, require
from flamenco_p2p.library.async_job import AsyncJob, Worker, wait_for_all
from flamenco_p2p.library.lookup import find_job_or_deleted
from flamenco_p2p.library.members import Event, Members, all_events
from flamenco_p2p.library.script_submission import Choices, SubmitOptions
from flamenco_p2p.library.target import TargetNode


class SubmittedFiles[T](NamedTuple):
    """The new jobs; and by a file's name, why it is not submitted, and why it was out of date."""

    jobs: list[T]
    failed: dict[str, FarmError]
    causes: dict[str, list[str]]


class AsyncFarm:
    """A farm. Its methods raise `FarmError`; there is nothing to close.

    `address`: of any node, or of several; by default the node that commands use. `data_dir`: the
    data folder of this machine's node. `patience`: for how many seconds a call is repeated while no
    node answers, once one has. Creating it blocks briefly, to find the data folder.
    """

    def __init__(
        self,
        address: str | Sequence[str] | None = None,
        *,
        data_dir: AnyPath | None = None,
        patience: float | timedelta | None = 60.0,
    ) -> None:
        address, data_dir = plain("address", address), plain("data_dir", data_dir)
        if not address and data_dir is None:
            address = os.environ.get("FLAMENCO_P2P_MANAGER")
        named = data_dir or os.environ.get("FLAMENCO_P2P_DATA_DIR")
        folder = (
            data_folder_in(Path(arguments.path_text("data_dir", named)).absolute())
            if named
            else default_folder()
        )
        is_one = isinstance(address, str) or not isinstance(address, Iterable)
        addresses: Iterable[Any] = ([address] if is_one else address) if address else ()
        targets = [TargetNode(folder, arguments.node_address(one)) for one in addresses]
        patience = arguments.seconds("patience", patience, 60.0)
        self._members = Members(targets or [TargetNode(folder, is_named=bool(named))], patience)

    async def submit(
        self, file: AnyPath | None = None, **options: Unpack[SubmitOptions]
    ) -> AsyncJob:
        """Submit a .blend with its files, or a job without one; return once the farm has it."""
        new = await script_submission.submit(self._members, file, options)
        return AsyncJob(self._members, new.job, new.output)

    async def submit_each(
        self, file: AnyPath, each: Choices, **options: Unpack[SubmitOptions]
    ) -> list[AsyncJob]:
        """Submit a set with a job for each combination, as in `{"camera": "all"}`."""
        jobs = await script_submission.submit_each(self._members, file, each, options)
        return [AsyncJob(self._members, new.job, new.output) for new in jobs]

    async def submit_files(
        self,
        paths: AnyPath | Iterable[AnyPath],
        *,
        changed: bool = False,
        each: Choices | None = None,
        **options: Unpack[SubmitOptions],
    ) -> SubmittedFiles[AsyncJob]:
        """Submit files and folders as one set; `changed`: only those that are out of date."""
        done, causes = await script_submission.submit_files(
            self._members, paths, each, options, changed=changed
        )
        jobs = [AsyncJob(self._members, new.job, new.output) for new in done.jobs]
        return SubmittedFiles(jobs, dict(done.failed), causes)

    async def job(self, name: str) -> AsyncJob:
        """Return the job with this id, beginning of an id or name; "last": the newest one."""
        name = require("name", name, str, "a text")
        if parse_id(name) is None:
            name = (await self.call(lambda farm: find_job_or_deleted(farm, name))).id
        found = await self.call(lambda farm: farm.call(routes.FETCH_JOB, name, fresh=True))
        return await AsyncJob(self._members, found).refresh()  # which finds its folder

    async def jobs(self, *, status: str | None = "", search: str | None = "") -> list[AsyncJob]:
        """Return jobs, oldest first: all, or those with a status, or that a search finds."""
        status = require("status", status, str | None, 'one status, such as "active"')
        search = require("search", search, str | None, "a text")
        query = {key: text for key, text in (("status", status), ("search", search)) if text}
        found = await self.call(lambda farm: farm.jobs(query))
        return [AsyncJob(self._members, job) for job in found]

    async def wait(
        self,
        jobs: Iterable[AsyncJob],
        timeout: float | timedelta | None = None,  # noqa: ASYNC109 -- as without await
        *,
        give_up: bool = False,
    ) -> list[AsyncJob]:
        """Wait for all these jobs as `wait` does for one, and return them."""
        listed = arguments.require_jobs(jobs, AsyncJob)
        await wait_for_all(listed, timeout, give_up=give_up)
        return listed

    async def job_types(self) -> list[dict[str, Any]]:
        """Return the job types with their settings, as the API describes them."""
        listed = await self.call(lambda farm: farm.call(routes.GET_JOB_TYPES))
        return as_record(listed.job_types, list[AnyJson])

    async def workers(self) -> list[Worker]:
        """Return the machines that render."""
        listed = await self.call(lambda farm: farm.call(routes.FETCH_WORKERS))
        return as_record(listed.workers, list[Worker])

    async def status(self) -> str:
        """Return the farm's status, such as "idle" or "active"."""
        return str((await self.call(lambda farm: farm.call(routes.GET_FARM_STATUS))).status)

    async def events(self, *topics: str) -> AsyncGenerator[Event]:
        """Yield the events of these topics, or of all, without an end.

        The first one is named "connected". It comes again when events may have been missed.
        """
        arguments.check_topics(topics)
        await self._members.repeat(self._members.answering)
        async with aclosing(all_events(self._members, topics)) as events:
            async for event in events:
                yield event

    async def call[T](self, request: Callable[[FarmClient], Awaitable[T]]) -> T:
        """Use the client of the API at a node that answers. The request may be repeated."""
        return await self._members.call(request)
