"""The files and results of jobs in the API, and the nodes that have them."""

from typing import Annotated, Final, Literal, cast

from msgspec import UNSET, Meta, Struct, UnsetType

from flamenco_p2p.common.notices import Notice, said, words
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm import files as farm_files
from flamenco_p2p.farm import ids
from flamenco_p2p.farm.files import FETCH_REMEDY, MAX_BLOB_BYTES, Blob
from flamenco_p2p.farm.ids import (
    NodeId,
    TaskKey,
    format_id,
    format_task_id,
    parse_task_id,
    short_id,
)
from flamenco_p2p.wire.files.checkout_manifest import check_manifest_size
from flamenco_p2p.wire.json import BadBody
from flamenco_p2p.wire.submissions import WantedWay

MAX_AT_ONCE: Final = 500

Sha = Annotated[str, Meta(pattern="^[0-9a-f]{64}$")]
Size = Annotated[int, Meta(ge=0, le=MAX_BLOB_BYTES)]


class JobCheckout(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The files that a job brings along.

    `sha` and `size`: the blob that lists them, the manifest. `files` and `total_bytes`: their
    number and total size. `home`: the node whose artist gets the results. `home_id`: a name for the
    output folder, which only that node knows. Without these two, the results stay in the farm until
    somebody fetches them.
    """

    sha: Sha
    size: Size
    files: Annotated[int, Meta(ge=0)] = 0
    total_bytes: Annotated[int, Meta(ge=0, le=2**63 - 1)] = 0
    home: str = ""
    home_id: str = ""


class ContentName(Struct, frozen=True, kw_only=True):
    """The content of a file, named by its SHA-256 and size."""

    sha: Sha
    size: Size


class ResultFile(Struct, frozen=True, kw_only=True):
    """A file that a task has written. `path`: below the task's output folder, with slashes."""

    path: str
    sha: Sha
    size: Size


class HeldThing(Struct, frozen=True, kw_only=True):
    """Files of a job on a node: with `task_id` that task's results in that epoch, else the job's
    inputs.

    `how`: gone, held, or delivered (in the artist's output folder).
    """

    job_id: str
    task_id: str = ""
    epoch: int = 0
    how: Literal["gone", "held", "delivered"]


class Holdings(Struct, frozen=True, kw_only=True):
    """A node's report which files of jobs it has, and which it has no longer."""

    node: str
    held: Annotated[list[HeldThing], Meta(max_length=MAX_AT_ONCE)]


class Holder(Struct, frozen=True, kw_only=True):
    """A node that has certain files."""

    id: str
    name: str
    online: bool


class JobInputs(Struct, frozen=True, kw_only=True):
    """The files that a job brings along, and the nodes that have all of them."""

    files: int
    size_bytes: int
    holders: list[Holder]


class JobOutputs(Struct, frozen=True, kw_only=True):
    """The results of a job so far, as numbers of files.

    `delivered`: files in the artist's output folder. `safe`: these, and files that two nodes have.
    `has_earlier`: requeued tasks have made results before, which are not counted.
    """

    files: int
    size_bytes: int
    safe: int
    delivered: int
    has_earlier: bool | UnsetType = UNSET


class FramesFolder(Struct, frozen=True):
    """Where a job's frames are on the answering machine; "" if unknown, or for other machines."""

    folder: str


class JobFiles(Struct, frozen=True, kw_only=True):
    """Where a job's files and results are.

    `way`: shared: all machines use the same storage; peer: the farm copies the files. `home`: the
    node that gets the results. `folder`: the output folder, shown only to that machine's user.
    `scripted_folder`: with `folder`, where the frames are if a script or the disk has changed that.
    `trouble`: why results cannot be delivered, as far as the answering node knows.
    """

    way: Literal["shared", "peer"]
    home: Holder | UnsetType = UNSET
    folder: str | UnsetType = UNSET
    scripted_folder: str | UnsetType = UNSET
    inputs: JobInputs | UnsetType = UNSET
    outputs: JobOutputs | UnsetType = UNSET
    trouble: str | UnsetType = UNSET

    @property
    def undelivered(self) -> int:
        return self.outputs.files - self.outputs.delivered if self.home and self.outputs else 0

    def delivery_notice(self, job: str, *, is_done: bool) -> Notice | None:
        """Return why results are not in their folder, unless they are, or are on their way."""
        if self.trouble:
            return said(self.trouble, codes.DELIVERY_TROUBLE)
        if not (is_done and self.home and self.undelivered):
            return None
        return Notice(codes.UNDELIVERED if self.home.online else codes.FOLDER_AWAY, {
            "files": count_noun(self.undelivered, "file"),
            "machine": self.home.name or "the submitting machine",
            "remedy": FETCH_REMEDY.format(job=short_id(job)),
        })  # fmt: skip

    def delivery_trouble(self, job: str, *, is_done: bool = True) -> str:
        notice = self.delivery_notice(job, is_done=is_done)
        return f"{notice} {words(notice).remedy}".rstrip() if notice else ""


class MadeFile(Struct, kw_only=True):
    """A result of a job.

    `path`: below the output folder. `epoch`: grows each time the task is done again. `frame`: the
    frame that the file shows, if any. `home`: whether the file was delivered to the output folder.
    `holders`: ids of the nodes that have it. `url`: its address, the same on every node. `at`: when
    its task was completed, in milliseconds since 1970. After re-rendering, two files may have the
    same path: the later one counts.

    Only the machine with the output folder tells these: `saved_as`: the file's path there, if
    another file had its own. `in_video`: this frame was deleted there, as its scene saves a video.
    `replaced`: a later result was delivered in its place. `missing`: it is no longer there.
    `changed`: it has another size than any delivered file of its name. `other_version`: the folder
    has what the other part of a split farm has made in the same task. `withheld`: its name is taken
    there, and its job is canceled or deleted.
    """

    path: str
    size: int
    sha: str
    task_id: str
    epoch: int
    home: bool
    holders: list[str]
    url: str
    at: int
    frame: int | UnsetType = UNSET
    saved_as: str | UnsetType = UNSET
    in_video: bool | UnsetType = UNSET
    replaced: bool | UnsetType = UNSET
    missing: bool | UnsetType = UNSET
    changed: bool | UnsetType = UNSET
    other_version: bool | UnsetType = UNSET
    withheld: bool | UnsetType = UNSET


class MadeFiles(Struct, kw_only=True):
    """A page of a job's results, in the order of its tasks.

    `total`: the number of all results; only on the first page. `next`: the `after` of the next
    page; left out on the last one.
    """

    outputs: list[MadeFile]
    total: int | UnsetType = UNSET
    next: str | UnsetType = UNSET


class KeptForJob(Struct, frozen=True, kw_only=True):
    """The space that a job's files take on a node's disk.

    `results_bytes`: results that are not delivered yet or that later tasks need. `spare`: enough
    other nodes have these files, so this node deletes them when it needs space.
    """

    job_id: str
    name: str
    inputs_bytes: int
    results_bytes: int
    spare: bool


class NodeFiles(Struct, frozen=True, kw_only=True):
    """The space that the files of jobs take on a node's disk. Files that no job needs are deleted
    first.

    `quota_bytes`: the most space that they may take. `free_bytes`: free space on the disk.
    `coming`: downloads; `going`: uploads to other nodes. `trouble`: why files cannot be copied, in
    a sentence. `raw_passes_bytes`: the part of `used_bytes` that only speeds up later versions.
    """

    used_bytes: int
    raw_passes_bytes: int = 0
    quota_bytes: int
    free_bytes: int
    kept: list[KeptForJob]
    coming_bytes: int
    coming_bytes_per_s: int
    going_bytes_per_s: int
    trouble: str | UnsetType = UNSET


def parse_checkout(checkout: JobCheckout) -> farm_files.Checkout:
    home = ids.parse_id(checkout.home)
    if checkout.home and home is None:
        raise BadBody("The `home` of the job's files should be a node's id, a UUID.")
    return farm_files.Checkout(
        manifest=check_manifest_size(Blob(checkout.sha, checkout.size)),
        files=checkout.files,
        size_bytes=checkout.total_bytes,
        submitting_node=None if home is None else NodeId(home),
        folder_id=checkout.home_id,
    )


def render_checkout(checkout: farm_files.Checkout) -> JobCheckout:
    return JobCheckout(
        sha=checkout.manifest.sha,
        size=checkout.manifest.size,
        files=checkout.files,
        total_bytes=checkout.size_bytes,
        home="" if checkout.submitting_node is None else format_id(checkout.submitting_node),
        home_id=checkout.folder_id,
    )


def render_held(location: farm_files.FileLocation) -> HeldThing:
    return HeldThing(
        job_id=format_id(location.job),
        task_id=format_task_id(TaskKey(location.job, location.task)) if location.task else "",
        epoch=location.epoch,
        how=cast("Literal['gone', 'held', 'delivered']", location.how.name.lower()),
    )


def parse_held(thing: HeldThing) -> farm_files.FileLocation:
    task = parse_task_id(thing.task_id or thing.job_id)
    if task is None or (
        thing.task_id and parse_task_id(thing.job_id) != (task.job, farm_files.JOB_INPUTS)
    ):
        raise BadBody("`job_id` and `task_id` should be the ids of a job and of one of its tasks.")
    return farm_files.FileLocation(
        task.job, task.no, thing.epoch, farm_files.ReplicaState[thing.how.upper()]
    )


class ExistingOutputWanted(Struct, frozen=True, kw_only=True):
    """Files that a job is going to write. `names`: below `folder`.

    `blendfile`: the file to render. `replace`: the artist agrees that the job replaces all of them.
    Without this, it may still replace what the farm has delivered there. `way`: as for the job.
    `overwrites`: machines that write into the folder themselves do not skip the frames that exist.
    `passes`: further files below `folder`, which such machines replace in any case.
    """

    blendfile: str
    folder: str
    names: tuple[str, ...]
    replace: bool = False
    way: WantedWay = "auto"
    overwrites: bool = False
    passes: tuple[str, ...] = ()


class ExistingOutput(Struct, frozen=True, kw_only=True):
    """The names of files that exist already.

    `others`: those that the farm did not write; all if machines would skip them. They get the
    ending “.old” when results replace them. `retouched`: those of the others that stay as long as
    their pictures do not change.
    """

    existing: list[str]
    others: list[str]
    retouched: list[str] = []
