"""What an artist's machine does in the output folder at a submission, with the real code."""

import hashlib
import os
from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.api.files.outputs import fetch_job_outputs
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.ids import format_id, parse_id
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.kept import Keep
from flamenco_p2p.files.blobs.workspaces import put_manifest
from flamenco_p2p.files.existing_output import existing_output
from flamenco_p2p.manager.jobs.submission import Submission
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.submit import kept_frames
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.upload_targets import LocalUploadTarget
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from flamenco_p2p.wire.files.transferred_files import ExistingOutputWanted
from tests.simulation.farm.record import SubmittedJob
from tests.simulation.farm.stand_ins import store_blob
from tests.simulation.farm.virtual_time import CURRENT
from tests.simulation.farm.worker import frame_path, subfolder

SHOT = "shot"
SCENE = b"scene"
SCENE_BLOB = Blob(hashlib.sha256(SCENE).hexdigest(), len(SCENE))


async def submit(name, shot, project, node, record, *, is_shared):
    """Submit a version of the shot. Raises `FarmError` and `OSError`."""
    folder = project / shot.folder
    record.jobs[name] = job = SubmittedJob(name, clock.fresh_job_id(), shot, node.name, folder)
    output = str(folder) if is_shared else "{outputs}"
    settings = {
        "frames": f"1-{shot.frames}", "chunk_size": 1, "fps": 24 * shot.video, "format": "PNG",
        "blendfile": f"{project if is_shared else '{checkout}'}/shot.blend",
        "image_file_extension": ".png", "overwrite": shot.overwrites, "render_output_root": output,
        "render_output_path": f"{output}/{subfolder(job)}/######",
    }  # fmt: skip
    await drives.run(folder, partial(_release_names, job, node, is_shared=is_shared))
    keep = await _frames_to_keep(job, settings, node, record, is_shared=is_shared)
    spec = JobSpec(
        name=SHOT, type="simple-blender-render", priority=50,
        settings=msgspec.json.encode(settings), metadata={}, submitter_platform="linux",
        submitter="anna", checkout=None if is_shared else _checkout(folder, node),
    )  # fmt: skip
    submission = Submission(job=job.id, spec=spec, keep=keep)
    await node.call(lambda to: to.manager.job_submission.submit(submission))
    job.is_sure = True


def _checkout(folder, node):
    store_blob(node.blobs, SCENE_BLOB, SCENE)
    return Checkout(
        manifest=put_manifest(node.blobs, [ManifestFile("shot.blend", *SCENE_BLOB)]), files=1,
        size_bytes=len(SCENE), submitting_node=node.id, folder_id=node.output_folders.add(folder),
    )  # fmt: skip


def _release_names(job, node, *, is_shared):
    """An artist who does not agree to "Replace" submits all the same, as a script can."""
    shot = job.plan
    rendered = (one for one in range(1, shot.frames + 1) if one not in shot.keeps)
    videos = sorted(os.path.relpath(one, job.folder) for one in job.folder.glob("*/*.mp4"))
    wanted = ExistingOutputWanted(
        blendfile="", folder=str(job.folder), replace=shot.replaces, overwrites=shot.overwrites,
        names=(*(frame_path(job, one) for one in rendered), *videos),
    )  # fmt: skip
    existing_output(wanted, node.output_folders, writes_there=is_shared, by_node=True)


async def _frames_to_keep(job, settings, node, record, *, is_shared):
    """Return the `Keep` of a submission with `--only`, or None if it renders all frames."""
    if (earlier := record.jobs.get(job.plan.earlier)) is None:
        return None
    keep = {"job_id": format_id(earlier.id), "frames": format_frames(job.plan.keeps)}
    new = {"name": SHOT, "settings": settings, "keep": keep, "storage": {"files": {}}}
    stored = {} if is_shared else {"shot.blend": SCENE_BLOB}
    context = _context(node)
    files = kept_frames.KeptFrameFiles(
        new, str(job.folder), stored, context, context.folder, format_id(job.id)
    )
    files._earlier_folder = lambda _: "" if is_shared else str(earlier.folder)
    try:
        await files.add_to_job()
    except (FarmError, OSError) as error:
        record.say(node.name, f"  keeps nothing: {type(error).__name__}")
        return None
    if "keep" not in new:
        return None
    keep = msgspec.convert(msgspec.to_builtins(new["keep"]), Keep)
    record.say(node.name, f"  keeps {format_frames(one.frame for one in keep.files)}")
    record.counts["fixes in a shared folder" if is_shared else "fixes with copied files"] += 1
    return keep


def _context(node):
    def add_retouches(folder, retouches):
        node.machine.world.record.counts["fixes that keep a retouch"] += 1
        node.output_folders.add_retouches(folder, retouches)

    return SubmissionContext(
        url=str, shared_folders=tuple, register_output_folder=dict, digests=_NoDigests(),
        target=LocalUploadTarget(node.blobs, format_id(node.id), node.transfers.disk_cache),
        folder=node.machine.folder, add_retouches=add_retouches,
    )  # fmt: skip


class _NoDigests:
    """The real cache asks for a time of files that no program can set."""

    def lookup(self, contents):
        return [None for _ in contents]

    def store(self, _contents, _now_ms):
        pass


class _Client:
    """Answers the two questions of `KeptFrameFiles` without HTTP."""

    def __init__(self, node):
        self._node = node

    async def call(self, _route, job_id, **_):
        job = parse_id(job_id)
        return await self._node.call(lambda to: to.manager.keeping.finished_frames(job))

    async def made_files(self, job_id):
        page = await fetch_job_outputs(SimpleNamespace(query={}), self._node, parse_id(job_id))
        for output in page.outputs:
            yield output


def without_http():
    """Return a context in which submissions ask the node in whose process they run."""
    return patch.object(
        kept_frames, "FarmClient", lambda _: nullcontext(_Client(CURRENT.get().node))
    )
