"""The farm's API for people and scripts, with one method per route.

The methods for jobs, files and workers are in `farm_jobs`, `farm_files` and `farm_workers`. Ids are
UUID texts. Every method raises `FarmUnreachable`, `FarmSaid` or `StrangeAnswer`.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable, Mapping
from typing import Any
from urllib.parse import quote

from flamenco_p2p.client.answers import FarmVersion
from flamenco_p2p.client.base_client import AnyJson, as_user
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
        """Return the version of the program and the name of the farm."""
        answer = await self._node.call("GET", "/api/v3/version")
        return answer.must_be(200).read_as(FarmVersion)

    async def update_advice(self) -> str:
        """Return which machines to update, if the node or its manager is older; else ""."""
        return await self._node.update_advice()

    async def farm_status(self) -> str:
        """Return the status of the farm."""
        return str((await self.farm_overview())["status"])

    async def farm_overview(self) -> AnyJson:
        """Return the farm's `status`, its `headline`, and unfinished `jobs` by state."""
        return await self._read("/api/v3/status")

    async def cluster(self) -> AnyJson:
        """Return the farm's nodes and its manager."""
        return await self._read("/api/p2p/v1/cluster")

    async def forget_machine(self, node: str, *, lose_results: bool = False) -> None:
        """Remove a machine that is gone, by its node's id.

        Raises `FarmSaid` if it is on, or if undelivered results would be lost, unless
        `lose_results` is set.
        """
        query = "?lose_results=true" if lose_results else ""
        await self._delete(f"/api/p2p/v1/nodes/{node}{query}")

    async def farm_update(self) -> AnyJson:
        """Return the versions of all machines, and how far their update is."""
        return await self._read("/api/p2p/v1/update")

    async def start_update(self, source: str = "") -> AnyJson:
        """Update the machines to the version of the machine `source`; "": to the newest one."""
        return await self._ask(AnyJson, "/api/p2p/v1/update", {"source": source})

    async def cancel_update(self) -> None:
        """Let no further machine begin the update."""
        await self._delete("/api/p2p/v1/update")

    async def accept_farm(self, farm: str, name: str) -> None:
        """Merge the farm nearby with this id and the node's own farm."""
        await self._write("/api/p2p/v1/cluster/accept", {"farm": farm, "name": name})

    async def networks(self) -> list[AnyJson]:
        """Return the node's networks, each with the fingerprint for `add_trusted_networks`."""
        return list((await self._read("/api/p2p/v1/node/networks"))["networks"])

    async def add_trusted_networks(self, fingerprints: Iterable[str]) -> None:
        """Trust these networks: new nodes on them join the farm by themselves."""
        body = {"fingerprints": list(fingerprints)}
        await self._write("/api/p2p/v1/cluster/homes", body)

    add_homes = add_trusted_networks  # its released name

    async def reach(self, port: int) -> AnyJson:
        """Return whether the node can connect to this port of the calling machine."""
        return await self._read(f"/api/p2p/v1/doctor/reach?port={port}")

    # For the user of the node's machine only; `token` is in the node's data folder

    async def leave(self, token: str, *, lose_results: bool = False) -> None:
        """Make the node, which must be on this machine, leave the farm.

        Raises `FarmSaid` if undelivered results would be lost, unless `lose_results` is set.
        """
        query = "?lose_results=true" if lose_results else ""
        await self._write(f"/api/p2p/v1/node/leave{query}", headers=as_user(token))

    async def stop(self, token: str) -> None:
        """Stop the node, which must be on this machine."""
        await self._write("/api/p2p/v1/node/stop", headers=as_user(token))

    # Settings of the whole farm

    async def settings(self) -> list[AnyJson]:
        """Return all settings of the farm with their values and descriptions."""
        return list((await self._read("/api/p2p/v1/settings"))["settings"])

    async def change_settings(self, values: Mapping[str, Any]) -> None:
        """Change settings by key, variables as `variables.NAME`. None resets one to its default."""
        await self._write("/api/p2p/v1/settings", values, "PATCH")

    async def variables(self) -> list[AnyJson]:
        """Return all variables of the farm except {jobs}, with all their values."""
        return list((await self._read("/api/p2p/v1/variables"))["variables"])

    async def variables_for(self, audience: str, platform: str) -> dict[str, AnyJson]:
        """Return the variables' values for an audience on a platform, by name."""
        return await self._read(f"/api/v3/configuration/variables/{audience}/{platform}")

    async def shared_storage(self, audience: str, platform: str) -> str:
        """Return the folder for jobs, as an audience on a platform writes its path."""
        path = f"/api/v3/configuration/shared-storage/{audience}/{platform}"
        return str((await self._read(path))["location"])

    # Journal and events

    async def journal(self, query: Mapping[str, str | int]) -> list[AnyJson]:
        """Return the journal, newest first. Filters: `who`, `topic`, `about`, `search`, …"""
        return list((await self._read("/api/p2p/v1/journal", query=query))["lines"])

    async def events(
        self, topics: Iterable[str], *, first: str = ""
    ) -> AsyncGenerator[tuple[str, AnyJson], None]:
        """Yield events (name and data) until the node ends the stream.

        `first`: the name of an event without data that says that the stream is open.
        To leave earlier, use `async with aclosing(farm.events(…)) as events`.
        """
        names = quote(",".join(topics), safe=",")
        reader = EventReader(self._node.url)
        async with self._node.stream(f"/api/p2p/v1/events?topics={names}") as chunks:
            if first:
                yield first, {}
            async for chunk in chunks:
                for event in reader.feed(chunk):
                    yield event
