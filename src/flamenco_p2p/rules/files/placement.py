"""Decide which machines get copies of a job's files, and how much of a disk they may use.

There is no coordinator. For each content, all nodes rank the online nodes in the same order, and
the first node takes a replica. If nodes disagree about who is online, there may be an extra copy.
"""

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.cluster import Contact, NodeView, Unplugging
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import FETCH_REMEDY
from flamenco_p2p.farm.ids import JobId, NodeId, TagId, format_id, short_id
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, Takes, Worker
from flamenco_p2p.rules.jobs.blender_needs import any_fits, platform_fits
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE

REPLICAS: Final = 2

OUTSIDE_TURNS: Final = 45
"""If the only sources are outside the local network, a node waits this many times as long for the
nodes before it to store a replica. Such a copy takes longer, and each node that starts the same
download slows it down further."""

RESERVED_FREE_BYTES: Final = 2 * 1024**3
DISK_FULL_BYTES: Final = 1024**3

# Workers do not download smaller projects during the submission, as that ends too soon.
MIN_BYTES: Final = 16 * 1024 * 1024
# At most this many Blenders start while a job is being submitted, as it may have only one frame.
MOST_EARLY_BLENDERS: Final = 16


def replica_rank(
    content_id: bytes,
    own_node: NodeId,
    online_nodes: Collection[NodeId],
    replica_nodes: Collection[NodeId],
    output_node: NodeId | None,
    temporary: Collection[NodeId] = (),
    outside: Collection[NodeId] = (),
) -> int | None:
    """Return how many turns this node waits before it stores a replica; None if it need not.

    A turn is the time that one node gets to store the replica before the next node tries.

    `online_nodes` can be reached, and include this node. `replica_nodes` have the content already.
    `output_node` has the job's output folder, and comes first if it is online. `temporary` nodes
    will soon be gone, so their copies do not count. `outside` nodes are behind a slow connection,
    and come last.
    """
    sources = {node for node in replica_nodes if node in online_nodes}
    if not sources or own_node in sources or len(sources.difference(temporary)) >= REPLICAS:
        return None
    ranking = sorted(
        set(online_nodes).difference(sources, temporary),
        key=lambda node: (node != output_node, node in outside, _rank(content_id, node)),
    )
    turns = 1 if sources.difference(outside) else OUTSIDE_TURNS
    return turns * ranking.index(own_node) if own_node in ranking else None


def _rank(content_id: bytes, node: NodeId) -> bytes:
    return hashlib.blake2b(content_id, key=node, digest_size=8).digest()


class DiskQuota(NamedTuple):
    used_bytes: int
    quota_bytes: int  # The files of jobs may use this much in total.
    free_bytes: int  # This is the free space of the whole disk, regardless of the quota.

    @property
    def available_bytes(self) -> int:
        """The bytes that can still be stored. If negative, that many bytes must be deleted."""
        return min(self.quota_bytes - self.used_bytes, self.usable_free_bytes)

    @property
    def usable_free_bytes(self) -> int:
        """How much of the free space can be used, regardless of the quota."""
        return self.free_bytes - RESERVED_FREE_BYTES

    @property
    def is_disk_full(self) -> bool:
        """Whether programs may fail because they cannot write."""
        return self.free_bytes < DISK_FULL_BYTES


def disk_quota(*, total_bytes: int, free_bytes: int, used_bytes: int, percent: int) -> DiskQuota:
    return DiskQuota(used_bytes, total_bytes * percent // 100, free_bytes)


class ExpectedJob(Struct, frozen=True, kw_only=True):
    """What is known about a job while its submission is under way.

    `tasks` is the expected number of tasks, or None if that is unknown.
    """

    size_bytes: int
    tasks: int | None = None
    tag: TagId | None = None
    blender: BlenderNeed | None = None
    device: DeviceNeed = NO_DEVICE_NEED


def would_render(job: ExpectedJob, worker: Worker, availability: Availability) -> bool:
    """Return whether an idle worker would probably get a task of a job that is being submitted.

    Only such a machine gains from getting the files during the submission.
    """
    return (
        worker.status is WorkerStatus.AWAKE
        and worker.requested is None
        and worker.deleted_ms is None
        and availability.takes is Takes.EVERYTHING
        and worker.can_fetch
        and BLENDER_TASK_TYPE in worker.task_types
        and (job.tag is None or job.tag in worker.tags)
        and platform_fits(job.device, worker.platform)
        and any_fits(job.blender, job.device, worker.blenders)
    )


def _quoted(titles: Iterable[str], most: int = 3) -> str:
    return join_names([f"“{title}”" for title in dict.fromkeys(titles)], most)


class OwnJob(NamedTuple):
    """An unfinished job that was submitted on this machine."""

    title: str
    holders: Collection[NodeId]  # These nodes have all files of the job.
    at_work: Collection[NodeId | None]  # The workers of these nodes are running tasks of the job.


def unplugging(
    jobs: Sequence[OwnJob], undelivered: Sequence[str], others: Sequence[NodeView]
) -> Unplugging:
    """Tell the user whether this machine can be disconnected without holding up its own jobs.

    `undelivered` has the titles of stopped jobs whose results have not all arrived yet. `others`
    are the other nodes of the farm.
    """
    lasting = [node for node in others if not node.temporary]
    connected = {node.id for node in lasting if node.responds}
    holders = connected or {node.id for node in lasting if node.contact is Contact.SILENT}
    copied = _quoted(job.title for job in jobs if not holders.isdisjoint(job.holders))
    only_here = _quoted(job.title for job in jobs if holders.isdisjoint(job.holders))
    if connected and (only_here or undelivered):
        why = f"results of {_quoted(undelivered)} are not in their folder yet"
        why = f"no other one has all files of {only_here} yet" if only_here else why
        line = "Keep this machine connected"
        return Unplugging(f"{line}: {why}.", is_warning=True, line=line)
    them, line = "them" if jobs[1:] else "it", "Another machine has the files"
    if not connected:
        rest = ". If it is still on, it may go on rendering; its results arrive once it is reached."
    elif rendered := _quoted(job.title for job in jobs if not connected.isdisjoint(job.at_work)):
        line = "Safe to disconnect this machine"
        rest = (
            f", and is rendering {them if rendered == copied else rendered}. If you disconnect "
            "this one, those results arrive when it is back."
        )
    else:
        rest = f", but is not working on {them} now."
    text = f"Another machine has the files of {copied}{rest}"
    return Unplugging(text, line=line) if copied else Unplugging()


def awaited_machine_note(machine: str, titles: Mapping[JobId, str]) -> str:
    names = _quoted(titles.values(), 10)
    first, *others = titles
    remedy = FETCH_REMEDY.format(job="JOB" if others else short_id(format_id(first)))
    text = f"Results of {names} are not delivered yet, as far as is known"
    return f"{text}: {machine} cannot be reached. {remedy}"
