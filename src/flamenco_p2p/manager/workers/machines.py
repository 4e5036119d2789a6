"""Removes machines from the farm that have left, were replaced or no longer exist.

A machine that comes back after all joins again as a new machine.
"""

import asyncio
from contextlib import suppress

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.common.text import list_some
from flamenco_p2p.farm import decisions
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId, RequestId, WorkerId, format_id
from flamenco_p2p.farm.power import PLAN_PREFIX, PowerPlan
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules.cluster.members import replaced_machines
from flamenco_p2p.rules.lock import parse_access

# A temporary machine that is silent for less may only be cut off, and may still cost money.
TEMPORARY_SILENCE_MS = 600_000


class Machines(ManagerPart):
    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        # This maps each former node to the node that now runs on a copy of its data folder, for the
        # pairs that were already handled.
        self._settled: dict[NodeId | None, NodeId] = {}
        # These workers looked like duplicates at the last check.
        self._duplicates: set[WorkerId] = set()
        # At the last check, these machines were recorded although the locked farm had not admitted
        # them.
        self._strangers: list[NodeView] = []

    async def forget(self, node: NodeId, *, lose_results: bool = False) -> None:
        """Remove a machine that is gone, and its workers.

        Raises `Unknown`, and `Conflict` if the machine is on or has undelivered results.
        """
        view = next((one for one in self._nodes() if one.id == node), None)
        if view is None:
            raise Unknown(
                "The farm has no such machine.", remedy="See “Machines”, or `flamenco-p2p nodes`."
            )
        if view.online:
            raise Conflict(
                f"“{view.name}” is on.",
                remedy="On its own page, press “Remove from this machine”; or run "
                "`flamenco-p2p leave` there.",
                is_for_other_machine=True,
            )
        copy = next((one for one in self._copies() if one.copied_from == node), None)
        if not lose_results:
            await self.require_no_results(node, has_successor=copy is not None)
        if copy is not None:
            await self._hand_over(node, copy.id)
        await self._forget(view)

    async def record_plan(self, node: NodeId, plan: PowerPlan) -> None:
        """Store what a machine does when the queue is done. Raises `Conflict`."""
        if all(one.id != node for one in self._nodes()):
            raise Conflict("The farm does not know this machine yet.", remedy="Try again.")
        # The machine may be about to sleep. Its workers count as seen now, so that they are not
        # marked as failed for their silence.
        for worker in self._workers_of(node):
            self._live_state.mark_seen(worker.id, clock.now_ms())
        text = msgspec.json.encode(plan).decode()
        await self._proposer.propose(
            decisions.ChangeSettings(values={PLAN_PREFIX + node.hex(): text})
        )

    async def let_go(self, node: NodeId) -> None:
        """Forget a machine that has just left the farm."""
        views = {one.id: one for one in (*await self._unadmitted(), *self._nodes())}
        if node in views:
            await self._forget(views[node])

    async def forget_unadmitted(self) -> None:
        """Remove the machines that are recorded although the locked farm has not admitted them.

        Their records come from the former farm of a machine that has joined. If the farm were
        locked anew, they would otherwise be admitted.
        """
        for view in await self._unadmitted():
            await self._forget(view)

    async def _unadmitted(self) -> list[NodeView]:
        _, known, _ = await self._reads.identity()
        access = parse_access(await self._reads.settings())
        # The manager always counts as admitted. A machine that was removed from a farm has a new
        # key, and manages its copy of that farm alone until it is let in again.
        leader_keys = (one.public_key for one in self._nodes() if one.role == "leader")
        keys = {*access.machines, *leader_keys}
        return [
            NodeView(id=node, name=name)
            for node, name, key in known
            if access.locks and not decisions.is_removed(key) and key not in keys
        ]

    async def require_no_results(self, node: NodeId, *, has_successor: bool = False) -> None:
        """Raise `Conflict` if removing a machine would lose undelivered results.

        `has_successor` says that another machine takes over the deliveries to this machine.
        """
        members = {node, *(one.id for one in self._nodes() if not one.temporary)}
        needed = await self._files.results_that_need(
            node, members=members, has_successor=has_successor
        )
        for job_id, paths in needed.items():
            job = await self._reads.job(job_id)
            name = "" if job is None else job.spec.name
            remedy = (
                "Copy them first: press “Fetch results” on the job's page, or run `flamenco-p2p "
                f"fetch {format_id(job_id)}`."
            )
            if not any(one.id == node and one.online for one in self._nodes()):
                remedy = (
                    "Bring that machine back, or save those that other machines have, with "
                    f"“Fetch results” or `flamenco-p2p fetch {format_id(job_id)}`."
                )
            raise Conflict(
                f"Results of “{name}” are not delivered yet: {list_some(paths)}.", remedy=remedy
            )

    async def remove_worker(self, worker_id: WorkerId, request: RequestId) -> None:
        """Delete a worker; its tasks are queued again. Raises `Unknown`.

        Its machine is forgotten, too, if that machine is off and no undelivered result needs it.
        """
        worker = self._live_state.workers.get(worker_id)
        await self._proposer.propose(decisions.RemoveWorker(worker=worker_id), request=request)
        if worker is not None and worker.node is not None:
            with suppress(Conflict, Unknown):
                await self.forget(worker.node)

    async def _forget(self, node: NodeView) -> None:
        """Remove a machine and its workers.

        The workers go first, so that a retry after an interruption still finds the machine.
        """
        for worker in self._workers_of(node.id):
            await self._proposer.propose(decisions.RemoveWorker(worker=worker.id))
        await self._proposer.propose(
            decisions.AdmitNode(node=node.id, name=node.name, public_key=decisions.FORGOTTEN)
        )

    def _workers_of(self, node: NodeId) -> list[Worker]:
        return [one for one in self._live_state.workers.values() if one.node == node]

    async def remove_temporary_workers(self, now_ms: int) -> None:
        """Remove the workers of temporary nodes that have left, or were silent for long."""
        seen_ms = self._live_state.seen_ms
        gone = [
            one
            for one in self._live_state.workers.values()
            if one.is_temporary
            and (
                one.status is WorkerStatus.OFFLINE
                or now_ms - seen_ms.get(one.id, now_ms) > TEMPORARY_SILENCE_MS
            )
        ]
        if gone:
            connected = {one.id for one in self._nodes() if one.online}
            removals = (
                decisions.RemoveWorker(worker=one.id) for one in gone if one.node not in connected
            )
            await asyncio.gather(*map(self._proposer.propose, removals))

    async def check(self) -> None:
        """Replace reinstalled machines' old entries; remove duplicate and unadmitted ones.

        A reinstalled machine takes over the tags and the sleep schedule of its old entry.
        """
        with_workers = {one.node for one in self._live_state.workers.values()}
        permanent = [one for one in self._nodes() if not one.temporary]
        for old, new in replaced_machines(permanent, with_workers):
            if self._workers_of(old) and not self._workers_of(new):
                continue  # The new machine's worker has not registered yet.
            await self._hand_over(old, new)
            # The old machine has undelivered results, so a person must decide.
            with suppress(Conflict):
                await self.forget(old)
        await self._name_successors()
        await self._remove_duplicates()
        # An unadmitted machine is removed only at the second check. When the parts of a split farm
        # merge, its row may arrive before the row that admits it.
        before, self._strangers = self._strangers, await self._unadmitted()
        for view in (one for one in self._strangers if one in before):
            await self._forget(view)

    async def _remove_duplicates(self) -> None:
        """Remove the duplicates of workers that registered twice because an answer was lost."""
        workers = self._live_state.workers.values()
        names = {one.name for one in workers if one.node is not None}
        # A duplicate must be seen at two checks, since a new worker needs a moment to sign on.
        before = self._duplicates
        self._duplicates = {
            one.id for one in workers if one.status is WorkerStatus.NEW and one.name in names
        }
        for worker in before & self._duplicates:
            await self._proposer.propose(decisions.RemoveWorker(worker=worker))

    async def _name_successors(self) -> None:
        """Let a machine with a removed machine's data folder take over its jobs and deliveries."""
        copies = {one.copied_from: one.id for one in self._copies()}
        for one in self._nodes():
            copies.pop(one.id, None)
        if self._settled.keys() == copies.keys():
            return
        _, known, _ = await self._reads.identity()
        for node, name, key in known:
            if key == decisions.FORGOTTEN and node in copies:
                await self._proposer.propose(
                    decisions.AdmitNode(node=node, name=name, public_key=copies[node])
                )
        self._settled = copies

    def _copies(self) -> list[NodeView]:
        members = (one for one in self._nodes() if one.online and not one.temporary)
        return [one for one in members if one.copied_from is not None]

    async def _hand_over(self, old_node: NodeId, new_node: NodeId) -> None:
        """Copy the tags and the sleep schedule of an old machine's worker to its successor."""
        before, now = self._workers_of(old_node), self._workers_of(new_node)
        if not (before and now):
            return
        old, new = before[0], now[0]
        if old.tags and not new.tags:
            tags = tuple(sorted(old.tags))
            await self._proposer.propose(decisions.SetWorkerTags(worker=new.id, tags=tags))
        if old.sleep is not None and new.sleep is None:
            await self._proposer.propose(
                decisions.SetSleepSchedule(worker=new.id, schedule=old.sleep)
            )
