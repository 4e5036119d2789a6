"""Reads the folder of Flamenco's manager, and compares it with the farm to plan an import."""

import asyncio
import os
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import batched
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

import yaml

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import UndecodableText, decode_text, list_some, normalize_name
from flamenco_p2p.compiler.job_compiler import JobCompiler, ScriptFailed
from flamenco_p2p.compiler.job_types import find_scripts
from flamenco_p2p.config import load_config
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.features.migration import rules
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.rules.settings.farm_settings import MQTT_PASSWORD, SHARED_STORAGE
from flamenco_p2p.rules.settings.flamenco_configuration import FORMAT_VERSION
from flamenco_p2p.rules.settings.validation import shared_storage_problem
from flamenco_p2p.store.flamenco_database import OLD_TAGS, FlamencoDatabase, Row
from flamenco_p2p.wire.migration import (
    MAX_IDS_AT_ONCE,
    IdList,
    JobImportStep,
    MovedJob,
    MovedWorker,
)
from flamenco_p2p.wire.workers import WorkerTag

CONFIGURATION: Final = "flamenco-manager.yaml"
DATABASE: Final = "flamenco-manager.sqlite"
STORAGE: Final = "./flamenco-manager-storage"
SCRIPTS: Final = "scripts"

# The start of a value such as "S:\new" or "\\nas\farm", which may even be valid YAML.
_QUOTED_WINDOWS_PATH: Final = r"""(?m)^[^#'"\n]*:[ \t]+"([A-Za-z]:|\\)\\[^\\]"""
_QUOTES_REMEDY: Final = "Put the value in single quotes, or double each backslash."


class NewJob(NamedTuple):
    """A job that the farm lacks. Its tasks are read again later, as there may be millions."""

    id: str
    row: Row
    job: MovedJob
    task_count: int


@dataclass
class Plan:
    """What an import does.

    `present`: how many things the farm has already, by noun. `left` and `damaged`: sentences about
    what does not come along; `warnings`: about what does, but will not work.
    """

    settings: dict[str, object] = field(default_factory=dict)
    scripts: dict[Path, Path] = field(default_factory=dict)
    tags: list[WorkerTag] = field(default_factory=list)
    workers: list[MovedWorker] = field(default_factory=list)
    jobs: list[NewJob] = field(default_factory=list)
    present: Counter[str] = field(default_factory=Counter)
    left: list[str] = field(default_factory=list)
    damaged: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)

    @property
    def is_empty(self) -> bool:
        return not (self.settings or self.scripts or self.tags or self.workers or self.jobs)


def job_steps(database: FlamencoDatabase, row: Row, job: MovedJob) -> list[JobImportStep]:
    """Return the requests that import a job. Raises `ValueError` if it is damaged. Blocks."""
    return rules.import_steps(job, rules.read_tasks(job, *database.tasks(row["id"])))


@dataclass(eq=False)
class Planner:
    """`job_types`: the folder for them on this machine, if it has the node."""

    _folder: Path
    _configuration: dict[str, Any]
    _database: FlamencoDatabase
    _job_types: Path | None

    def __post_init__(self) -> None:
        tables = ("worker_tags", "workers", "jobs")
        self._tables = {name: self._database.rows(name) for name in tables}
        self._plan = Plan()
        self._tag_ids: dict[object, str] = {}  # in the farm, by row
        self._known: set[str] = set()

    async def plan(self, farm: FarmClient) -> Plan:
        """Return the plan; change nothing. Raises `FarmError`."""
        self._plan = plan = Plan()
        self._known = await _known_ids(farm, [*self._ids()])
        settings = (await farm.call(routes.FETCH_SETTINGS)).settings
        changes = rules.setting_changes(
            self._configuration, await farm.call(routes.GET_CONFIGURATION_FILE),
            has_password=any(one.key == MQTT_PASSWORD and one.is_set for one in settings),
        )  # fmt: skip
        plan.settings, plan.present["setting"] = changes.values, changes.unchanged
        plan.damaged += (f"{CONFIGURATION}: {text}" for text in changes.invalid)
        plan.warnings += changes.warnings
        if changes.unknown:
            plan.left.append(f"Settings that the farm does not have: {', '.join(changes.unknown)}.")
        tags = (await farm.call(routes.FETCH_TAGS)).tags
        self._add_tags({tag.name: tag.id for tag in tags if tag.id})
        for step in (self._add_workers, self._add_jobs, self._add_scripts, self._add_the_rest):
            await asyncio.to_thread(step)
        if plan.scripts:
            await self._check_scripts()
        return plan

    async def _check_scripts(self) -> None:
        folders = [self._folder / SCRIPTS]
        compiler = JobCompiler(folders)
        try:
            for name in await asyncio.to_thread(find_scripts, folders):
                try:
                    await compiler.job_type(name)
                except ScriptFailed as error:
                    self._plan.warnings.append(f"The job type {name}: {error}")
        finally:
            await compiler.close()

    def _ids(self) -> Iterator[str]:
        for table, found in self._tables.items():
            for row in found:
                with suppress(ValueError):  # named later
                    yield rules.job_id(row) if table == "jobs" else rules.row_id(row)

    @contextmanager
    def _naming_damage(self, noun: str, table: str, row: Row) -> Iterator[None]:
        try:
            yield
        except ValueError as error:
            name = f" “{name}”" if (name := rules.text(row, "name")) else ""
            self._plan.damaged.append(
                f"The {noun}{name} (row {row['row_number']} of {table}): {error}."
            )

    def _is_new(self, noun: str, id_: str) -> bool:
        if id_ in self._known:
            self._plan.present[noun] += 1
        return id_ not in self._known

    def _add_tags(self, by_name: dict[str, str]) -> None:
        for row in self._tables["worker_tags"]:
            with self._naming_damage("tag", "worker_tags", row):
                id_, name = rules.row_id(row), normalize_name(rules.text(row, "name"))
                if not name:
                    raise ValueError("it has no name")
                if id_ not in self._known and name in by_name:
                    id_ = by_name[name]
                    self._known.add(id_)
                if self._is_new("tag", id_):
                    description = rules.text(row, "description")
                    self._plan.tags.append(WorkerTag(id=id_, name=name, description=description))
                self._tag_ids[row["id"]] = by_name[name] = id_

    def _add_workers(self) -> None:
        schedules, ids = {}, {row["id"] for row in self._tables["workers"]}
        for row in self._database.rows("sleep_schedules"):
            with self._naming_damage("sleep schedule", "sleep_schedules", row):
                if row.get("worker_id") not in ids:
                    raise ValueError("its worker is missing")
                schedules[row["worker_id"]] = rules.read_schedule(row)
        tags: dict[object, list[str]] = {}
        for row in self._database.rows("worker_tag_membership"):
            with self._naming_damage("tag of a worker", "worker_tag_membership", row):
                if row["worker_id"] not in ids or row["worker_tag_id"] not in self._tag_ids:
                    raise ValueError("its tag or its worker is missing")
                tags.setdefault(row["worker_id"], []).append(self._tag_ids[row["worker_tag_id"]])
        for row in self._tables["workers"]:
            with self._naming_damage("worker", "workers", row):
                if not row.get("deleted_at") and self._is_new("worker", rules.row_id(row)):
                    self._plan.workers.append(
                        rules.read_worker(row, tags.get(row["id"], ()), schedules.get(row["id"]))
                    )

    def _add_jobs(self) -> None:
        unfinished = []
        for row in self._tables["jobs"]:
            if row.get("delete_requested_at") or row.get("status") == JobStatus.UNDER_CONSTRUCTION:
                unfinished.append(f"“{rules.text(row, 'name')}”")
                continue
            with self._naming_damage("job", "jobs", row):
                if not self._is_new("job", id_ := rules.job_id(row)):
                    continue
                if (tag := row.get("worker_tag_id")) and tag not in self._tag_ids:
                    raise ValueError("its tag is missing, so it might run on the wrong machines")
                job = rules.read_job(row, self._tag_ids.get(tag, ""))
                count = job_steps(self._database, row, job)[-1].task_count or 0
                if not count and job.status is not JobStatus.COMPLETED:
                    raise ValueError("it has no tasks")
                self._plan.jobs.append(NewJob(id_, row, job, count))
        if unfinished:
            self._plan.left.append(
                f"Jobs that Flamenco was still creating or deleting: {list_some(unfinished)}."
            )
        if orphans := self._database.tasks_without_job():
            numbers = list_some([str(number) for number in orphans])
            self._plan.damaged.append(f"Tasks whose job is missing: row {numbers} of tasks.")
        self._plan.damaged += dict.fromkeys(self._database.damage)

    def _add_scripts(self) -> None:
        source = self._folder / SCRIPTS
        files = files_in(source)
        if self._job_types is None:
            if files:
                self._plan.left.append(
                    f"The job types in {source}: repeat the import on each machine of the farm."
                )
            return
        for file in files:
            target = self._job_types / file
            try:
                content = (source / file).read_bytes()
                if not target.exists():
                    self._plan.scripts[source / file] = target
                elif target.read_bytes() == content:
                    self._plan.present["job type file"] += 1
                else:
                    self._plan.left.append(f"{source / file}, as {target} is another file.")
            except OSError as error:
                self._plan.damaged.append(f"{error.filename} cannot be read: {error.strerror}.")

    def _add_the_rest(self) -> None:
        left = self._plan.left
        if not self._database.has("jobs"):
            left.append(
                "Jobs, tags and workers, as the folder has no database. Copy "
                f"{self._configuration.get('database') or DATABASE} into it, and "
                "repeat the import."
            )
        tags = {rules.text(row, "name") for row in self._tables["worker_tags"]}
        if old := {rules.text(row, "name") for row in self._database.rows(OLD_TAGS)} - tags:
            left.append(
                f"Tags that are only in the old table {OLD_TAGS}: {list_some(sorted(old))}."
            )
        if listen := self._configuration.get("listen"):
            left.append(f"The address {listen}: each node has its own, set with --host and --port.")
        if self._tables["jobs"]:
            left.append(
                "Logs and previews, which worker did or failed a task, blocklists, and Flamenco's "
                "ids of jobs and tasks. Times of the last change become today's."
            )
        if self._tables["workers"]:
            left.append(
                "The passwords and statuses of workers. A worker or node that signs on with the "
                "same name gets the tags and the sleep schedule."
            )


class _TextLoader(yaml.SafeLoader):  # type: ignore[misc]
    """Reads every value as text, except null."""

    yaml_implicit_resolvers = {  # noqa: RUF012 -- as in the base class
        first: [(tag, pattern) for tag, pattern in resolvers if tag.endswith(("null", "merge"))]
        for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }


def read_configuration(folder: Path) -> dict[str, Any]:
    """Return the configuration; an empty one if there is only a database. Raises `Refused`."""
    path = folder / CONFIGURATION
    if not path.exists():
        if (folder / DATABASE).exists():
            return {}
        raise Refused(
            f"There is no {CONFIGURATION} in {folder}.",
            remedy="Name the folder in which Flamenco's manager is started.",
        )
    try:
        text = decode_text(path.read_bytes())
        if found := re.search(_QUOTED_WINDOWS_PATH, text):
            line = text.count("\n", 0, found.start()) + 1
            raise Refused(
                f"Line {line} of {path} has a Windows path in double quotes, where YAML reads a "
                "backslash as an escape.",
                remedy=_QUOTES_REMEDY,
            )
        file = yaml.load(text, _TextLoader) or {}  # noqa: S506 -- it is a safe one
    except OSError as error:
        raise Refused(f"{path} cannot be read: {error.strerror}.") from None
    except UndecodableText as error:
        raise Refused(f"{path} cannot be read: {error.problem}", remedy=error.remedy) from None
    except (yaml.YAMLError, RecursionError) as error:
        mark = getattr(error, "problem_mark", None)
        place = "" if mark is None else f" in line {mark.line + 1}"
        remedy = _QUOTES_REMEDY if "escape" in str(error) else "Correct the file."
        raise Refused(f"{path} is not valid YAML{place}.", remedy=remedy) from None
    meta = file.get("_meta", {}) if isinstance(file, dict) else None
    if not isinstance(meta, dict) or meta.get("version", "3") != str(FORMAT_VERSION):
        raise Refused(f"{path} is not a configuration of Flamenco 3.")
    shared = file.get(SHARED_STORAGE)
    if isinstance(shared, str) and shared[:1] not in ("", "\\") and shared_storage_problem(shared):
        file[SHARED_STORAGE] = os.path.normpath(folder / shared)  # it is relative
    return dict(file)


def database_path(folder: Path, configuration: dict[str, Any]) -> Path | None:
    """Return the database that a configuration names; in a copied folder, the one beside it.

    None if the folder has no database at all. Raises `Refused` if it has only another one.
    """
    named = str(configuration.get("database") or DATABASE).strip()
    if named.startswith("file:"):
        named = unquote(named.removeprefix("file:").partition("?")[0])
    beside = folder / named.replace("\\", "/").rpartition("/")[2]
    if found := next(filter(os.path.exists, (folder / named, beside)), None):
        return found
    if other := min(folder.glob("*.sqlite"), default=None):
        raise Refused(
            f"The database {folder / named} does not exist.",
            remedy=f"Correct `database` in {CONFIGURATION}; the folder has {other.name}.",
        )
    return None


def configuration_text(configuration: dict[str, Any]) -> str:
    own = {"listen": ":8080", "database": DATABASE, "local_manager_storage_path": STORAGE}
    return str(yaml.safe_dump(configuration | own, sort_keys=False, allow_unicode=True))


def own_job_types(target: TargetNode) -> Path | None:
    """Return the folder for job types of this machine's node; None if another node is meant."""
    if local_node_token(target) is None:
        return None
    named = load_config(target.data_dir, os.environ, {}).config.job_types
    return Path(named) if named else target.data_dir / "job-types"


def files_in(folder: Path) -> list[Path]:
    """Return the files in and below a folder, relative to it, without hidden ones."""
    found = (path.relative_to(folder) for path in folder.rglob("*") if path.is_file())
    return sorted(path for path in found if not any(part.startswith(".") for part in path.parts))


async def _known_ids(farm: FarmClient, ids: list[str]) -> set[str]:
    """Return those ids of jobs, workers and tags that the farm has, or has deleted."""
    known: set[str] = set()
    for some in batched(ids, MAX_IDS_AT_ONCE):
        known.update((await farm.call(routes.FIND_KNOWN_IDS, body=IdList(ids=list(some)))).ids)
    return known
