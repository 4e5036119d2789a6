"""The farm's API for people and scripts.

`call` takes any route; `routes` says what each one does. Ids are UUID texts. Every method raises
`FarmUnreachable`, `FarmSaid` or `StrangeAnswer`.
"""

from collections.abc import AsyncGenerator, Iterable

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, as_plain
from flamenco_p2p.client.farm_files import FileMethods
from flamenco_p2p.client.server_events import EventReader
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.route import Query


class FarmClient(FileMethods):
    """A client for any node: `async with FarmClient("http://127.0.0.1:8080") as farm`.

    `user`: the person's name for the farm's journal. `addressee`: the id of the only node that may
    answer; "": any.
    """

    async def jobs(self, query: Query | None = None) -> list[Job]:
        """Return jobs, oldest first: all, or those that match `status`, `search`, `limit`, …"""
        jobs = (await self.call(routes.FETCH_JOBS, query=query)).jobs
        if not query:  # the plain list is in the order of the ids, which submitters may choose
            # Times differ in their number of digits, and "Z" would come after any digit.
            jobs.sort(key=lambda job: job.created.removesuffix("Z"))
        return jobs

    async def tags(self) -> list[AnyJson]:
        """Return all worker tags as plain JSON, sorted by name."""
        tags = (await self.call(routes.FETCH_TAGS)).tags
        return [as_plain(tag) for tag in sorted(tags, key=lambda tag: tag.name)]

    async def script_digests(self) -> dict[str, str]:
        """Return the digest of each job type's script, by the type's name."""
        states = await self.call(routes.FETCH_JOB_TYPE_STATES)
        return {one.name: one.digest for one in states.job_types}

    async def events(
        self, topics: Iterable[str], *, first: str = ""
    ) -> AsyncGenerator[tuple[str, AnyJson]]:
        """Yield events (name and data) until the node ends the stream.

        `first`: the name of an event without data that says that the stream is open.
        To leave earlier, use `async with aclosing(farm.events(…)) as events`.
        """
        path = routes.STREAM_EVENTS.url(query={"topics": ",".join(topics)})
        reader = EventReader(self._node.url)
        async with self._node.stream(path) as chunks:
            if first:
                yield first, {}
            async for chunk in chunks:
                for event in reader.feed(chunk):
                    yield event
