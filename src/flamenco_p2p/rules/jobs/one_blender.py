"""Choose the series of Blender from which all frames of a job come.

Versions of Blender make slightly different pictures of the same file, so mixed ones would flicker.

    the job         its chosen Blender is               what happens
    has no frames   on a machine that renders now       it stays
                    on none of them                     another one is chosen
    has frames      on any machine, on or off           it stays; the job may wait for that machine
                    unable to render the scene          another one renders all frames anew
                    on no machine any more              the job waits until people requeue it; then
                                                        another one renders what is left
"""

from collections.abc import Collection

from msgspec import UNSET, structs

from flamenco_p2p.farm.devices import feature_names
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_decisions import ChooseBlender
from flamenco_p2p.farm.jobs import BlenderNeed, ChosenBlender, Job
from flamenco_p2p.farm.statuses import JobStatus, WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.jobs.blender_needs import lacking_features, version_fits
from flamenco_p2p.rules.jobs.scheduling import can_render
from flamenco_p2p.rules.jobs.status import UNAVAILABLE


def is_settled(job: Job) -> bool:
    """Return whether a job's Blender is chosen already, or the job needs no choice.

    Requeuing a job allows a new choice.
    """
    need = job.spec.blender
    return need is None or (need.chosen is not None and need.chosen.epoch >= job.requeued)


def version_remark(job: Job, workers: Collection[Worker]) -> str:
    """Return a remark if a newer major version of Blender renders the job's file; else ""."""
    need = job.spec.blender
    if need is None or need.chosen is None or need.chosen.major == need.major:
        return ""
    verb = "rendered" if job.status is JobStatus.COMPLETED else "was chosen for"
    return (
        f"Blender {need.chosen.series} {verb} this file of Blender {need.major}.{need.minor}, as "
        f"{_why_newer(job, need, workers)}. Some things may look a little different."
    )


def _why_newer(job: Job, need: BlenderNeed, workers: Collection[Worker]) -> str:
    """Return why a job has not got the Blender version of its file, judging by today's machines."""
    series = f"{need.major}.{need.minor}"
    own = job.with_choice(ChosenBlender(epoch=0, major=need.major, minor=need.minor))
    having = [
        one for one in workers if any(version_fits(own.spec.blender, b) for b in one.blenders)
    ]
    if not having:
        return f"no machine has {series}"
    lacking = [lacking_features(own.spec, one.blenders) for one in having]
    if all(lacking):
        return f"the farm's {series} lacks {feature_names(min(lacking))}"
    if not any(_has_blender_for(own, one) for one in having):
        return f"the farm's {series} lacks something that the scene needs"
    return "more machines could render with it"


def can_go_on(
    job: Job, workers: Collection[Worker], in_use: Collection[WorkerId] = frozenset()
) -> bool:
    """Return whether a machine that can render now has a suitable Blender for the job.

    The workers in `in_use` do not count, as people at their machines come first.
    """
    free = (one for one in workers if one.status not in UNAVAILABLE and one.id not in in_use)
    return any(_has_blender_for(job, worker) for worker in free)


def next_choice(
    job: Job, workers: Collection[Worker], in_use: Collection[WorkerId] = frozenset()
) -> ChooseBlender | None:
    """Return a new choice of the job's Blender, if one is necessary and possible.

    `in_use` has the workers that cannot render the job now, as people at their machines come first.
    """
    need = job.spec.blender
    if need is None or (best := _most_common(job, need, workers, in_use)) is None:
        return None
    chosen, settled = need.chosen, is_settled(job)
    if chosen is None:
        return ChooseBlender(job=job.id, blender=best)
    if job.tally.done == job.tally.active == 0:
        is_good = settled and can_go_on(job, workers, in_use)
        return None if is_good else ChooseBlender(job=job.id, blender=best)
    if any(_has_blender_for(job, worker) for worker in workers):
        confirmed = structs.replace(chosen, epoch=best.epoch)
        return None if settled else ChooseBlender(job=job.id, blender=confirmed)
    if not settled:
        return ChooseBlender(job=job.id, blender=best)
    if chosen.series not in job.spec.device.unfit:
        return None
    return ChooseBlender(
        job=job.id,
        blender=structs.replace(best, epoch=job.epoch + 1),
        why_again=f"Blender {chosen.series} lacks something that the scene needs, so Blender "
        f"{best.series} renders all frames",
    )


def other_choice(job: Job, workers: Collection[Worker]) -> ChooseBlender | None:
    """Choose a Blender for the rest of a job, so it need not wait for machines that are off."""
    need = job.spec.blender
    best = None if need is None else _most_common(job, need, workers, frozenset())
    return None if best is None else ChooseBlender(job=job.id, blender=best)


def other_series(job: Job, workers: Collection[Worker]) -> str:
    """Return the series that a job would get if it were submitted again; "" for that of its frames.

    Machines that are only switched off change nothing: the series must lose with them, too.
    """
    need = job.spec.blender
    if need is None or need.chosen is None:
        return ""
    all_on = [structs.replace(one, status=WorkerStatus.AWAKE) for one in workers]
    choices = (_most_common(job, need, some, frozenset()) for some in (workers, all_on))
    series = [one.series for one in choices if one is not None]
    return series[0] if series and need.chosen.series not in series else ""


def _has_blender_for(job: Job, worker: Worker) -> bool:
    """Return whether a worker is known to have a suitable Blender; Flamenco's never tell."""
    return bool(worker.blenders) and can_render(job, worker)


def _most_common(
    job: Job, need: BlenderNeed, workers: Collection[Worker], in_use: Collection[WorkerId]
) -> ChosenBlender | None:
    """Return the Blender series that most of the running, suitable machines have.

    If possible, one of these machines must be able to begin now. Of equally common series, the
    winner can use more of the graphics cards that the scene asks for; then it is the nearest to the
    file's own series.
    """
    there = [worker for worker in workers if worker.status not in UNAVAILABLE]
    of_file = structs.replace(need, chosen=None)
    epoch = job.epoch if need.chosen is None else max(job.epoch, need.chosen.epoch + 1)
    choices = {
        ChosenBlender(epoch=epoch, major=one.major, minor=one.minor)
        for worker in there
        for one in worker.blenders
        if version_fits(of_file, one)
    }

    def rank(choice: ChosenBlender) -> tuple[bool, int, int, int, int]:
        chosen = job.with_choice(choice)
        suitable = [one for one in there if _has_blender_for(chosen, one)]
        with_card = suitable
        if job.spec.device.cpu_allowed:
            on_cards = chosen.with_device(structs.replace(job.spec.device, cpu_allowed=False))
            with_card = [one for one in suitable if _has_blender_for(on_cards, one)]
        can_begin = any(one.id not in in_use for one in suitable)
        return can_begin, len(suitable), len(with_card), -choice.major, -choice.minor

    best = max(choices, key=rank, default=None)
    if best is None or not rank(best)[1]:
        return None
    complete = structs.replace(best, complete=True)
    is_somewhere = bool(job.spec.device.secondary) and any(
        _has_blender_for(job.with_choice(complete), _with_asked_blenders(worker))
        for worker in there
    )
    return complete if is_somewhere else best


def _with_asked_blenders(worker: Worker) -> Worker:
    """Return a worker with only those Blenders that have told which features they lack."""
    asked = [one for one in worker.blenders if one.devices is not UNSET and one.devices.eevee]
    return structs.replace(worker, blenders=tuple(asked))
