"""The farm's API for people and scripts.

`call` takes any route; `routes` says what each one does. Ids are UUID texts. Every method raises
`FarmUnreachable`, `FarmSaid` or `StrangeAnswer`.
"""

from collections.abc import AsyncGenerator, Iterable, Mapping
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.client.answers import FarmVersion
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.client.farm_access import AccessMethods
from flamenco_p2p.client.farm_files import FileMethods
from flamenco_p2p.client.farm_hooks import HookMethods
from flamenco_p2p.client.farm_jobs import JobMethods
from flamenco_p2p.client.farm_migration import MigrationMethods
from flamenco_p2p.client.farm_provider import ProviderMethods
from flamenco_p2p.client.farm_workers import WorkerMethods
from flamenco_p2p.client.server_events import EventReader


class FarmClient(
    JobMethods,
    FileMethods,
    WorkerMethods,
    HookMethods,
    ProviderMethods,
    MigrationMethods,
    AccessMethods,
):
    """A client for any node: `async with FarmClient("http://127.0.0.1:8080") as farm`.

    `user`: the person's name for the farm's journal. `addressee`: the id of the only node that may
    answer; "": any.
    """

    async def version(self) -> FarmVersion:
        return (await self.send(routes.GET_VERSION)).answer.read_as(FarmVersion)

    async def farm_status(self) -> str:
        return str((await self.call(routes.GET_FARM_STATUS)).status)

    async def farm_overview(self) -> AnyJson:
        """Return the farm's `status`, its `headline`, and unfinished `jobs` by state."""
        return await self._json(routes.GET_FARM_STATUS)

    async def cluster(self) -> AnyJson:
        return await self._json(routes.GET_CLUSTER)

    async def forget_machine(self, node: str, *, lose_results: bool = False) -> None:
        """Remove a node by its id. Refused if it is on, or if undelivered results would be lost."""
        await self.send(routes.FORGET_MACHINE, node, query={"lose_results": lose_results})

    async def farm_update(self) -> AnyJson:
        """Return the versions of all machines, and how far their update is."""
        return await self._json(routes.FETCH_UPDATE)

    async def start_update(self, source: str = "") -> AnyJson:
        """Update the machines to the version of the machine `source`; "": to the newest one."""
        return await self._json(routes.START_UPDATE, body={"source": source})

    async def cancel_update(self) -> None:
        """Stop the update before the next machine begins it."""
        await self.send(routes.CANCEL_UPDATE)

    async def accept_farm(self, farm: str, name: str) -> None:
        """Merge the farm nearby with this id and the node's own farm."""
        await self.send(routes.ACCEPT_FARM, body={"farm": farm, "name": name})

    async def networks(self) -> list[AnyJson]:
        """Return the node's networks, each with the fingerprint for `add_trusted_networks`."""
        return list((await self._json(routes.FETCH_NETWORKS))["networks"])

    async def add_trusted_networks(self, fingerprints: Iterable[str]) -> None:
        """Trust these networks: new nodes on them join the farm by themselves."""
        await self.send(routes.ADD_TRUSTED_NETWORKS, body={"fingerprints": list(fingerprints)})

    async def reach(self, port: int) -> AnyJson:
        """Return whether the node can connect to this port of the calling machine."""
        return await self._json(routes.CHECK_REACHABILITY, query={"port": port})

    # For the user of the node's machine only; `token` is in the node's data folder

    async def leave(self, token: str, *, lose_results: bool = False) -> None:
        """Make the node leave the farm. Refused if undelivered results would be lost."""
        await self.send(routes.LEAVE_FARM, token=token, query={"lose_results": lose_results})

    async def stop(self, token: str) -> None:
        await self.send(routes.STOP_NODE, token=token)

    # Settings of the whole farm

    async def settings(self) -> list[AnyJson]:
        return list((await self._json(routes.FETCH_SETTINGS))["settings"])

    async def change_settings(self, values: Mapping[str, Any]) -> None:
        """Change settings by key, variables as `variables.NAME`. None resets one to its default."""
        await self.send(routes.CHANGE_SETTINGS, body=values)

    async def variables(self) -> list[AnyJson]:
        """Return all variables of the farm except {jobs}, with all their values."""
        return list((await self._json(routes.FETCH_VARIABLES))["variables"])

    async def variables_for(self, audience: str, platform: str) -> dict[str, AnyJson]:
        """Return the variables' values for an audience on a platform, by name."""
        return await self._json(routes.GET_VARIABLES, audience, platform)

    async def shared_storage(self, audience: str, platform: str) -> str:
        """Return the folder for jobs, as an audience on a platform writes its path."""
        return (await self.call(routes.GET_SHARED_STORAGE, audience, platform)).location

    # Journal and events

    async def journal(self, query: Mapping[str, str | int]) -> list[AnyJson]:
        """Return the journal, newest first. Filters: `who`, `topic`, `about`, `search`, …"""
        return list((await self._json(routes.FETCH_JOURNAL, query=query))["lines"])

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
