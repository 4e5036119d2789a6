"""`flamenco-p2p export`: writes the farm as a folder in which Flamenco's manager can start."""

from __future__ import annotations

import asyncio
import tempfile
from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import click

from flamenco_p2p import clock
from flamenco_p2p.cli.farm_requests import farm_options
from flamenco_p2p.cli.lookup import worker_details
from flamenco_p2p.cli.migration import manager_folder
from flamenco_p2p.cli.migration.importing import PATIENCE_S
from flamenco_p2p.cli.output import count_text, print_json, print_line
from flamenco_p2p.cli.target import target_node
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.disk import rename_durably, write_atomically
from flamenco_p2p.farm.errors import Refused, Unknown
from flamenco_p2p.library.members import Members
from flamenco_p2p.store.flamenco_database import FlamencoDatabase, created
from flamenco_p2p.wire.migration import exported_rows as rows
from flamenco_p2p.wire.migration.records import MovedTask, from_ranges, in_order


@click.command()
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@farm_options
def export(*, folder: Path, as_json: bool) -> None:
    """Write settings, tags and jobs to a new FOLDER for Flamenco's manager.

    The farm is not changed. To keep it from rendering the same jobs, use `pause --farm` first.
    """
    folder, target = folder.absolute(), target_node()
    names = (manager_folder.CONFIGURATION, manager_folder.DATABASE, manager_folder.SCRIPTS)
    if taken := [name for name in names if (folder / name).exists()]:
        raise Refused(f"{folder / taken[0]} exists already.", remedy="Choose a new folder.")
    members = Members([target], PATIENCE_S)
    configuration = asyncio.run(members.call(FarmClient.configuration_file))
    job_types = manager_folder.own_job_types(target)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder, prefix=".flamenco-p2p-") as temporary:
            with created(unfinished := Path(temporary, manager_folder.DATABASE)) as database:
                written = _Export(members, database)
                asyncio.run(written.run(configuration))
            rename_durably(unfinished, folder / manager_folder.DATABASE)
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
    if as_json:
        counts = {f"{noun.replace(' ', '_')}s": number for noun, number in written.counts.items()}
        print_json({"folder": str(folder), **counts, "left": written.left})
        return
    listed = [count_text(number, noun) for noun, number in written.counts.items() if number]
    print_line(f"Written to {folder}: {', '.join(('settings and variables', *listed))}.")
    print_line("Cannot come along:")
    for line in written.left:
        print_line(f"  {line}")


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
        self._now = rows.go_time(clock.local_now())
        self._tags: dict[str, int] = {}
        self.counts = Counter(dict.fromkeys(("tag", "worker", "job", "task"), 0))
        self.left = ["Logs, previews, the journal, deleted jobs, and which worker did a task."]

    async def run(self, configuration: AnyJson) -> None:
        """Read the farm. Raises `FarmError`."""
        settings = await self._call(FarmClient.settings)
        own = [one["key"] for one in settings if one["is_set"] and (one["ours"] or one["secret"])]
        if own:
            self.left.append(f"Secrets, and settings that Flamenco lacks: {', '.join(own)}.")
        if not configuration["shared_storage_path"]:
            self.left.append("Work without a shared storage: Flamenco's manager will ask for one.")
        for tag in await self._call(FarmClient.tags):
            await asyncio.to_thread(
                self._add_tag, tag["id"], tag["name"], tag.get("description", "")
            )
        for worker in await self._call(worker_details):
            await asyncio.to_thread(self._add_worker, worker)
        if self.counts["worker"]:
            self.left.append(
                "The passwords of workers. They register anew, and need their tags and schedules "
                "again; the old entries show them."
            )
        jobs = {job["id"]: job for job in await self._call(FarmClient.jobs)}
        for job in jobs.values():
            if not rows.can_leave(job):
                self.left.append(
                    f"The unfinished job “{job['name']}” ({job['id']}): the farm copies its files."
                )
            elif "delete_requested_at" not in job:
                tasks = await self._call(partial(_tasks, job["id"]))
                if awaited := ", ".join(rows.awaited_by(job, jobs, clock.local_now())):
                    why = f"Flamenco cannot wait for {awaited}. Queue it there when it is due."
                    job = job | {"status": "paused", "activity": f"Paused, as {why}"}
                    tasks = rows.paused(tasks)
                    self.left.append(f"“{job['name']}” ({job['id']}) is exported paused, as {why}")
                await asyncio.to_thread(self._add_job, job, tasks)

    def _add_tag(self, id_: str, name: str, description: str) -> None:
        row = {"created_at": self._now, "uuid": id_, "name": name, "description": description}
        self._tags[id_] = self._insert("worker_tags", row)
        self.counts["tag"] += 1

    def _add_worker(self, worker: AnyJson) -> None:
        row = self._insert("workers", rows.worker_row(worker, self._now))
        for tag in worker.get("tags", ()):
            if tag["id"] in self._tags:
                membership = {"worker_tag_id": self._tags[tag["id"]], "worker_id": row}
                self._insert("worker_tag_membership", membership)
        if schedule := worker.get("sleep_schedule"):
            self._insert("sleep_schedules", rows.schedule_row(schedule, row, self._now))
            if schedule.get("time_zone") or schedule.get("is_lazy"):
                self.left.append(
                    f"The time zone of the schedule of {worker['name']}, and that it finishes its "
                    "task first."
                )
        self.counts["worker"] += 1

    def _add_job(self, job: AnyJson, tasks: Sequence[MovedTask]) -> None:
        tag = job.get("worker_tag")
        if tag and tag not in self._tags:  # else the job would run on all machines
            self._add_tag(tag, f"deleted-{tag}", "")
        row = self._insert("jobs", rows.job_row(job, tasks, self._tags.get(tag or "")))
        by_number = {task.number: task for task in tasks}
        # A task that is added while the others are read may be missing.
        waits_for = {
            task.number: [one for one in from_ranges(task.waits_for) if one in by_number]
            for task in tasks
        }
        task_rows: dict[int, int] = {}
        for index, number in enumerate(in_order(waits_for), 1):
            own = self._insert("tasks", rows.task_row(job, row, by_number[number], index))
            task_rows[number] = own
            for before in sorted(task_rows[one] for one in waits_for[number]):
                self._insert("task_dependencies", {"task_id": own, "dependency_id": before})
        self.left += (
            f"“{job['name']}” ({job['id']}) {loss}." for loss in rows.job_losses(job, tasks)
        )
        self.counts.update(job=1, task=len(tasks))


async def _tasks(job: str, farm: FarmClient) -> list[MovedTask]:
    try:
        return await farm.whole_tasks(job)
    except FarmSaid as error:
        if error.answered != Unknown.status:
            raise
        if any(one["id"] == job for one in await farm.jobs()):
            raise
        raise Refused("A job was deleted meanwhile.", remedy="Try again.") from None
