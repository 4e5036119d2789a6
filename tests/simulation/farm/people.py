"""People's requests: they go through the API's handlers, and into the record."""

import asyncio
import hashlib
from uuid import NAMESPACE_OID, uuid5

from msgspec import UNSET, json, structs

from flamenco_p2p import clock
from flamenco_p2p.api.jobs import jobs as api
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.checks import CheckedFrame, CheckPlan
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.jobs import JobSpec, SetMember
from flamenco_p2p.farm.journal import Requester, requested_by
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files.blobs.workspaces import put_manifest
from flamenco_p2p.manager.jobs.submission import Submission
from flamenco_p2p.wire import jobs as wire
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from tests.simulation.farm.keeping import frames_to_keep
from tests.simulation.farm.record import DELETED, Request, SubmittedJob
from tests.simulation.farm.scenario import jobs_of
from tests.simulation.farm.stand_ins import store_blob
from tests.simulation.farm.virtual_time import now_s
from tests.simulation.farm.worker import subfolder

STATUSES = {
    "pause": JobStatus.PAUSE_REQUESTED, "resume": JobStatus.QUEUED,
    "cancel": JobStatus.CANCEL_REQUESTED, "requeue": JobStatus.REQUEUEING,
}  # fmt: skip


def set_id(name):
    return str(uuid5(NAMESPACE_OID, name[0].upper()))


async def carry_out(step, node, record):
    """Make a request on a node, and wait for the answer."""
    if step.kind == "submit":
        for name in jobs_of(step.target):
            await _submit(name, step.value, node, record)
        return
    is_set = step.target.isupper()
    jobs = [one for name, one in record.jobs.items() if name.startswith(step.target.lower())]
    if is_set and step.kind in STATUSES:
        await _request(step, jobs, node, record, of_set=True)
        return
    for job in jobs:  # clients delete and restore a set job by job
        await _request(step, [job], node, record, of_set=False)


async def _submit(name, plan, node, record):
    machine, scene = node.machine, f"scene {name}".encode()
    folder = machine.folder / "film" / plan.folder
    record.jobs[name] = job = SubmittedJob(name, clock.fresh_job_id(), plan, machine.name, folder)
    job.requests += record.of_sets[name[0].upper()]
    store_blob(node.blobs, blob := Blob(hashlib.sha256(scene).hexdigest(), len(scene)), scene)
    checkout = Checkout(
        manifest=put_manifest(node.blobs, [ManifestFile("shot.blend", *blob)]), files=1,
        size_bytes=blob.size, submitting_node=node.id, folder_id=node.output_folders.add(folder),
    )  # fmt: skip
    settings = {
        "frames": f"1-{plan.frames}", "chunk_size": plan.chunk, "fps": 24 * plan.video,
        "blendfile": "{checkout}/shot.blend", "format": "PNG", "overwrite": True,
        "render_output_root": "{outputs}",
        "render_output_path": f"{{outputs}}/{subfolder(job)}/######",
    }  # fmt: skip
    member = SetMember(id=set_id(name), name=name[0], size=plan.jobs, labels={"camera": name})
    spec = JobSpec(
        name=name, type="simple-blender-render", priority=50, settings=json.encode(settings),
        metadata={}, submitter_platform="linux", submitter="anna", checkout=checkout,
        in_set=member if plan.jobs > 1 else UNSET,
    )  # fmt: skip
    if keep := await frames_to_keep(job, node, record):
        checked = CheckedFrame(plan.fix.checked, keep.job_id, plan.fix.checked)
        spec = structs.replace(spec, check_plan=CheckPlan(kept=(checked,)))
    submission = Submission(job=job.id, spec=spec, keep=keep)
    await node.call(lambda to: to.manager.job_submission.submit(submission))
    job.is_sure = True


async def _request(step, jobs, node, record, *, of_set):
    key, began_s = clock.fresh_request_id(), now_s()
    tries, after, is_sure = [], {}, False

    async def seen(farm):
        found = {job.name: await farm.reads.job(job.id) for job in jobs}
        return {n: DELETED if one.is_deleted else one.status for n, one in found.items() if one}

    async def handle(farm):
        tries.append(await seen(farm))
        with requested_by(Requester("anna", node.name)):
            await _handler(step, farm, set_id(step.target) if of_set else jobs[0].id, key)
        return await seen(farm)

    try:
        after, is_sure = await node.call(handle), True
        record.say(node.name, f"  accepted; now {_text(after)}")
    except Refused as error:
        record.say(node.name, f"  refused: {error.problem}")
        tries.pop()  # an earlier one may have had an effect
    except asyncio.CancelledError:
        record.say(node.name, "  no answer")
        tries.append({})  # it may still be on its way
        raise
    finally:
        record.counts["requests that were sent again"] += len(tries) > 1
        concerned = {job.name: job.requests for job in jobs}
        if of_set:
            concerned["those to come"] = record.of_sets[step.target]
        for name, requests in concerned.items():
            requests += [
                Request(
                    step.kind, step.value, began_s, now_s(), is_sure and before is tries[-1],
                    before.get(name), after.get(name),
                    frozenset(before.values()) - {DELETED} if of_set else None,
                )
                for before in tries
            ]  # fmt: skip


def _text(statuses):
    return ", ".join(f"{name} is {status}" for name, status in statuses.items()) or "it is gone"


def _handler(step, farm, target, key):
    match step.kind:
        case "delete":
            return api.soft_delete_job(farm, target, key)
        case "purge":
            return farm.manager.job_control.delete(target, key)
        case "restore":
            return api.restore_job(farm, target, key)
        case "override":
            body = wire.JobOverrides(overrides={"samples": step.value})
            return api.set_overrides(farm, target, body, key)
        case "render":
            body = wire.FramesWanted(frames=",".join(map(str, step.value)))
            return api.rerender_frames(farm, target, body, key)
    handler = api.set_status_of_set if isinstance(target, str) else api.set_job_status
    return handler(farm, target, wire.JobStatusChange(status=STATUSES[step.kind], reason=""), key)
