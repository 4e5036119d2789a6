"""`import` and `export`: move a farm from and to the folder of Flamenco's manager."""

import asyncio
import itertools
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.cli import output
from flamenco_p2p.cli.farm_requests import worker_details
from flamenco_p2p.cli.options import farm_options, yes_option
from flamenco_p2p.cli.target import target_node
from flamenco_p2p.client.base_client import AnyJson, as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import InternalError, Refused, Unknown
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.features.migration import plan as manager_folder
from flamenco_p2p.features.migration import rules
from flamenco_p2p.features.migration.plan import NewJob, Plan, Planner, job_steps
from flamenco_p2p.library.members import Members
from flamenco_p2p.rules.settings.farm_settings import SETTINGS, VARIABLES_PREFIX
from flamenco_p2p.store.flamenco_database import FlamencoDatabase, created, opened_copy
from flamenco_p2p.system.background import run_together
from flamenco_p2p.system.disk import rename_durably, unused_path, write_atomically
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.migration import MovedTask, from_ranges, in_order
from flamenco_p2p.wire.route import Route
from flamenco_p2p.wire.workers import Worker, WorkerTag

PATIENCE_S: Final = 60.0
_JOBS_AT_ONCE: Final = 8
_RUNNING: Final = (JobStatus.QUEUED, JobStatus.ACTIVE, JobStatus.REQUEUEING)


@click.command("import")
@click.argument("folder", type=click.Path(exists=True, path_type=Path))
@yes_option
@click.option("--check", "only_check", is_flag=True, help="Only show what would be imported.")
@farm_options
def import_(*, folder: Path, yes: bool, only_check: bool) -> None:
    """Import settings, tags and jobs from the FOLDER of Flamenco's manager.

    FOLDER contains flamenco-manager.yaml, and is not changed. Existing items are kept, so the
    command can be repeated. If some data is damaged, the rest is imported and the exit status is 1.
    """
    folder = (folder if folder.is_dir() else folder.parent).absolute()
    configuration, target = manager_folder.read_configuration(folder), target_node()
    members = Members([target], PATIENCE_S)
    with opened_copy(manager_folder.database_path(folder, configuration)) as database:
        planner = Planner(folder, configuration, database, manager_folder.own_job_types(target))
        plan = asyncio.run(members.call(planner.plan))
        if not output.wants_json():
            output.print_lines(*_plan_lines(plan))
        refused: list[str] = []
        if is_imported := not plan.is_empty and not only_check:
            if not yes and output.wants_json() and not output.can_ask(quiet=False):
                raise Refused("Nobody can confirm the import.", remedy="Add --yes, or --check.")
            output.confirm("Import this?", yes=yes)
            _copy_scripts(plan)
            refused = asyncio.run(_Import(members, database).run(plan))
    if output.wants_json():
        output.print_json(_as_json(plan, refused) | {"imported": is_imported})
    elif is_imported:
        output.print_lines(*refused, "Everything else is imported." if refused else "Imported.")
    if plan.damaged or refused:
        click.get_current_context().exit(1)


def _plan_lines(plan: Plan) -> Iterator[str]:
    yield "There is nothing new to import." if plan.is_empty else "To import:"
    for key, value in plan.settings.items():
        if key.startswith(VARIABLES_PREFIX):
            yield f"  variable {{{key.removeprefix(VARIABLES_PREFIX)}}}"
        else:
            shown = str(value).lower() if isinstance(value, bool) else str(value).strip()
            shown = shown or "(empty, in place of the farm's value)"
            yield f"  setting {key}" + ("" if SETTINGS[key].secret else f": {shown}")
    yield from (f"  job type file {one.name}, to {to.parent}" for one, to in plan.scripts.items())
    yield from (f"  tag {tag.name}" for tag in plan.tags)
    if plan.workers:
        schedules = sum(worker.sleep_schedule is not None for worker in plan.workers)
        workers = output.count_text(len(plan.workers), "worker")
        yield f"  {workers} with {output.count_text(schedules, 'sleep schedule')}"
    if plan.jobs:
        statuses = Counter(one.job.status for one in plan.jobs)
        tasks = output.count_text(sum(one.task_count for one in plan.jobs), "task")
        by_status = ", ".join(f"{number:,} {status}" for status, number in statuses.most_common())
        yield f"  {output.count_text(len(plan.jobs), 'job')} with {tasks}: {by_status}"
    present = [output.count_text(number, noun) for noun, number in plan.present.items() if number]
    if present:
        yield f"In the farm already, or deleted there: {', '.join(present)}."
    for heading, lines in (
        ("Cannot come along:", plan.left),
        ("Damaged, left out:", plan.damaged),
        ("Comes along, but will not work:", plan.warnings),
    ):
        if lines:
            yield heading
            yield from (f"  {line}" for line in lines)
    if plan.scripts:
        yield "Job types belong to a machine: repeat the import on the farm's other machines."
    if any(one.job.status in _RUNNING for one in plan.jobs):
        yield "Queued jobs start at once. Stop Flamenco's manager first, or both will render them."


def _as_json(plan: Plan, refused: list[str]) -> dict[str, Any]:
    return {
        "settings": [*plan.settings],
        "job_types": [str(path) for path in plan.scripts.values()],
        "tags": [tag.name for tag in plan.tags],
        "workers": [worker.name for worker in plan.workers],
        "jobs": [
            {"id": one.id, "flamenco_id": str(one.row["uuid"]), "name": one.job.name}
            for one in plan.jobs
        ],
        "left": plan.left,
        "warnings": plan.warnings,
        "damaged": [*plan.damaged, *refused],
    }


def _copy_scripts(plan: Plan) -> None:
    for source, target in plan.scripts.items():
        try:
            write_atomically(target, source.read_bytes())
        except OSError as error:
            raise Refused(
                f"{source} cannot be copied to {target}: {error.strerror}.",
                remedy="Correct this, and repeat the import.",
            ) from None


class _Import:
    """Sends a plan to the farm. Each request may be repeated, at whichever node answers."""

    def __init__(self, members: Members, database: FlamencoDatabase) -> None:
        self._members = members
        self._database = database
        self._refused: list[str] = []
        self._reading = asyncio.Lock()

    async def run(self, plan: Plan) -> list[str]:
        """Return sentences about what the farm has refused. Jobs come last, as they start."""
        if plan.settings:
            await self._send(routes.CHANGE_SETTINGS, body=plan.settings)
        for tag in plan.tags:
            await self._send(routes.CREATE_TAG, body=tag)
        for worker in plan.workers:
            await self._send(routes.IMPORT_WORKER, body=worker)
        waiting, done, notes = iter(plan.jobs), itertools.count(1), output.ProgressNotes()

        async def send_jobs() -> None:
            for job in waiting:
                await self._send_job(job)
                notes.show(f"{next(done):,} of {len(plan.jobs):,} jobs are imported.")

        await run_together(send_jobs() for _ in range(_JOBS_AT_ONCE))
        return self._refused

    async def _send[B](self, route: Route[B, Any], *ids: str, body: B) -> None:
        await self._members.call(lambda farm: farm.call(route, *ids, body=body))

    async def _send_job(self, new: NewJob) -> None:
        try:
            async with self._reading:
                steps = await asyncio.to_thread(job_steps, self._database, new.row, new.job)
            for step in steps:
                await self._send(routes.IMPORT_JOB, new.id, body=step)
        except FarmSaid as error:
            if error.answered >= InternalError.status:
                raise
            self._refused.append(f"The farm refuses the job “{new.job.name}”: {error}")


@click.command()
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@farm_options
def export(*, folder: Path) -> None:
    """Export settings, tags and jobs to a new FOLDER for Flamenco's manager.

    The farm is not changed. To keep it from rendering the same jobs, use `pause --farm` first.
    """
    folder, target = folder.absolute(), target_node()
    names = (manager_folder.CONFIGURATION, manager_folder.DATABASE, manager_folder.SCRIPTS)
    if taken := [name for name in names if (folder / name).exists()]:
        raise Refused(f"{folder / taken[0]} exists already.", remedy="Choose a new folder.")
    members = Members([target], PATIENCE_S)
    configuration = asyncio.run(members.call(lambda farm: farm.call(routes.GET_CONFIGURATION_FILE)))
    job_types = manager_folder.own_job_types(target)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        make_folder(temporary := unused_path(folder, ".flamenco-p2p-"))
        try:
            with created(unfinished := temporary / manager_folder.DATABASE) as database:
                written = _Export(members, database)
                asyncio.run(written.run(configuration))
            rename_durably(unfinished, folder / manager_folder.DATABASE)
        finally:
            delete_tree(temporary, ignore_errors=True)
        if job_types is None:
            written.left.append("Job types: they are on the farm's machines, in `job-types`.")
        else:
            written.counts["job type file"] = _copy_all(job_types, folder / manager_folder.SCRIPTS)
        text = manager_folder.configuration_text(configuration)
        write_atomically(folder / manager_folder.CONFIGURATION, text.encode())
    except OSError as error:
        raise Refused(
            f"{folder} cannot be written: {error.strerror}.", remedy="Choose another folder."
        ) from None
    counts = {f"{noun.replace(' ', '_')}s": number for noun, number in written.counts.items()}
    output.exit_if_json({"folder": str(folder), **counts, "left": written.left})
    listed = [output.count_text(number, noun) for noun, number in written.counts.items() if number]
    output.print_line(f"Written to {folder}: {', '.join(('settings and variables', *listed))}.")
    output.print_lines("Cannot come along:", *(f"  {line}" for line in written.left))


def _copy_all(source: Path, target: Path) -> int:
    files = manager_folder.files_in(source)
    for file in files:
        write_atomically(target / file, (source / file).read_bytes())
    return len(files)


class _Export:
    """Fills a database. `counts`: what it has, by noun. `left`: sentences about what it lacks."""

    def __init__(self, members: Members, database: FlamencoDatabase) -> None:
        self._call = members.call
        self._insert = database.insert
        self._now = rules.go_time(clock.local_now())
        self._tags: dict[str, int] = {}
        self.counts = Counter(dict.fromkeys(("tag", "worker", "job", "task"), 0))
        self.left = ["Logs, previews, the journal, deleted jobs, and which worker did a task."]

    async def run(self, configuration: AnyJson) -> None:
        """Read the farm. Raises `FarmError`."""
        settings = (await self._call(lambda farm: farm.call(routes.FETCH_SETTINGS))).settings
        own = [one.key for one in settings if one.is_set and (one.ours or one.secret)]
        if own:
            self.left.append(f"Secrets, and settings that Flamenco lacks: {', '.join(own)}.")
        if not configuration["shared_storage_path"]:
            self.left.append("Work without a shared storage: Flamenco's manager will ask for one.")
        for tag in as_record(await self._call(FarmClient.tags), list[WorkerTag]):
            await asyncio.to_thread(self._add_tag, tag.id or "", tag.name, tag.description or "")
        for worker in await self._call(worker_details):
            await asyncio.to_thread(self._add_worker, worker)
        if self.counts["worker"]:
            self.left.append(
                "The passwords of workers. They register anew, and need their tags and schedules "
                "again; the old entries show them."
            )
        jobs = {job.id: job for job in await self._call(FarmClient.jobs)}
        for job in jobs.values():
            if not rules.can_leave(job):
                self.left.append(
                    f"The unfinished job “{job.name}” ({job.id}): the farm copies its files."
                )
            elif not job.delete_requested_at:
                tasks = await self._call(partial(_tasks, job.id))
                if awaited := ", ".join(rules.awaited_by(job, jobs, clock.local_now())):
                    why = f"Flamenco cannot wait for {awaited}. Queue it there when it is due."
                    job = structs.replace(
                        job, status=JobStatus.PAUSED, activity=f"Paused, as {why}"
                    )
                    tasks = rules.paused(tasks)
                    self.left.append(f"“{job.name}” ({job.id}) is exported paused, as {why}")
                await asyncio.to_thread(self._add_job, job, tasks)

    def _add_tag(self, id_: str, name: str, description: str) -> None:
        row = {"created_at": self._now, "uuid": id_, "name": name, "description": description}
        self._tags[id_] = self._insert("worker_tags", row)
        self.counts["tag"] += 1

    def _add_worker(self, worker: Worker) -> None:
        row = self._insert("workers", rules.worker_row(worker, self._now))
        for tag in worker.tags or ():
            if tag.id and tag.id in self._tags:
                membership = {"worker_tag_id": self._tags[tag.id], "worker_id": row}
                self._insert("worker_tag_membership", membership)
        if schedule := worker.sleep_schedule:
            self._insert("sleep_schedules", rules.schedule_row(schedule, row, self._now))
            if schedule.time_zone or schedule.is_lazy:
                self.left.append(
                    f"The time zone of the schedule of {worker.name}, and that it finishes its "
                    "task first."
                )
        self.counts["worker"] += 1

    def _add_job(self, job: Job, tasks: Sequence[MovedTask]) -> None:
        tag = job.worker_tag or ""
        if tag and tag not in self._tags:  # else the job would run on all machines
            self._add_tag(tag, f"deleted-{tag}", "")
        row = self._insert("jobs", rules.job_row(job, tasks, self._tags.get(tag)))
        by_number = {task.number: task for task in tasks}
        # A task that is added while the others are read may be missing.
        waits_for = {
            task.number: [one for one in from_ranges(task.waits_for) if one in by_number]
            for task in tasks
        }
        task_rows: dict[int, int] = {}
        for index, number in enumerate(in_order(waits_for), 1):
            own = self._insert("tasks", rules.task_row(job, row, by_number[number], index))
            task_rows[number] = own
            for before in sorted(task_rows[one] for one in waits_for[number]):
                self._insert("task_dependencies", {"task_id": own, "dependency_id": before})
        self.left += (f"“{job.name}” ({job.id}) {loss}." for loss in rules.job_losses(job, tasks))
        self.counts.update(job=1, task=len(tasks))


async def _tasks(job: str, farm: FarmClient) -> list[MovedTask]:
    """Return all tasks of a job with their commands and dependencies."""
    tasks: list[MovedTask] = []
    query = {"after": 0}
    try:
        while page := (await farm.call(routes.EXPORT_TASKS, job, query=query)).tasks:
            tasks += page
            query["after"] = page[-1].number
    except FarmSaid as error:
        if error.answered != Unknown.status:
            raise
        if any(one.id == job for one in (await farm.call(routes.FETCH_JOBS)).jobs):
            raise
        raise Refused("A job was deleted meanwhile.", remedy="Try again.") from None
    return tasks
