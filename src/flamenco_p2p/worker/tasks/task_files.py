"""The files of a task whose job's files the farm copies: download them, and save the results.

The worker's node does the work, in `transfers/local_task_files`.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.bundled_files import was_replaced
from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.files import (
    BATCH_SUFFIX,
    Blob,
    OutputFile,
    ReportProgress,
    TaskFileProvider,
    TaskFilesRequest,
    TaskFolders,
)
from flamenco_p2p.farm.ids import parse_task_id
from flamenco_p2p.rules.files.transfer_mode import for_windows, path_trouble
from flamenco_p2p.rules.files.windows_names import without_stand_ins
from flamenco_p2p.rules.settings.variables import (
    CHECKOUT_VARIABLE,
    OUTPUTS_VARIABLE,
    Variable,
    VariableTable,
    VariableValue,
)
from flamenco_p2p.worker.programs import Programs

PLATFORM: Final = "windows" if sys.platform == "win32" else sys.platform

_PROGRAM: Final = str(Path(__file__).parents[2])


class FilesUnavailable(Exception):
    """The files are not available now. The text says why."""


@contextmanager
def _as_unavailable() -> Iterator[None]:
    """Turn the errors of this machine into `FilesUnavailable`; `Refused` is the task's fault."""
    try:
        yield
    except Refused:
        raise
    except (FarmError, OSError) as error:
        raise FilesUnavailable(str(error)) from error


class TaskFiles:
    """The files of one attempt."""

    def __init__(self, request: TaskFilesRequest, file_provider: TaskFileProvider) -> None:
        self._request = request
        self._file_provider = file_provider
        self.folders: TaskFolders | None = None  # after `prepare`

    @classmethod
    def for_task(
        cls, task: AssignedTask, file_provider: TaskFileProvider | None, programs: Programs
    ) -> TaskFiles | None:
        """Return the files of a task; None if the paths in its job are real ones."""
        key = parse_task_id(task.uuid)
        if task.checkout is None or file_provider is None or key is None or task.attempt is None:
            return None
        manifest = Blob(task.checkout.sha, task.checkout.size)
        is_chunk = not task.compared_frames and all(
            one.name == "blender-render" and one.total_step_count > 1 for one in task.commands
        )
        blenders = [(one.path, one.version) for one in programs.blenders]
        chunk = repr((key, task.commands, task.blender, task.device, blenders)) if is_chunk else ""
        request = TaskFilesRequest(task=key, attempt=task.attempt, manifest=manifest, chunk=chunk)
        return cls(request, file_provider)

    def for_batch(self) -> TaskFiles:
        """Return the files of this task's batch."""
        name = self._request.attempt + BATCH_SUFFIX
        return TaskFiles(msgspec.structs.replace(self._request, attempt=name), self._file_provider)

    async def prepare(
        self, commands: Sequence[Command], report_progress: ReportProgress
    ) -> list[Command]:
        """Download all files of the job; return the commands with real paths.

        Raises `Refused` if no machine could do this, and `FilesUnavailable` if it is not the task's
        fault.
        """
        with _as_unavailable():
            folders = await self._file_provider.open(self._request, report_progress)
        self.folders = folders
        return [_with_real_paths(command, folders) for command in commands]

    async def save_outputs(self, only: Collection[str] | None = None) -> Sequence[OutputFile]:
        """Save and return the results, or `only` those with these paths.

        Raises `Refused` if something is wrong with them, and `FilesUnavailable` if this machine
        cannot save them, for example because its disk is full.
        """
        with _as_unavailable():
            return await self._file_provider.save_outputs(self._request, only)

    async def check_machine(self) -> None:
        """Raise `FilesUnavailable` if this machine may be the reason why a task has failed."""
        with _as_unavailable():
            await self._file_provider.require_free_disk()

    async def release(self, *, is_interrupted: bool = False) -> None:
        """Release the task's folders."""
        with suppress(FarmError, OSError):
            await self._file_provider.close(self._request, is_interrupted=is_interrupted)


def require_whole_program(why: str) -> None:
    """Raise `FilesUnavailable` if an update of this program may be why a task has failed. Blocks.

    `why`: the reason of its failure. New scripts for Blender may not fit this process.
    """
    is_missing = _PROGRAM in why and ("FileNotFoundError" in why or "No such file" in why)
    if is_missing or was_replaced():
        raise FilesUnavailable(
            "The files of flamenco-p2p on this machine were removed or replaced while it ran. "
            "Restart it there."
        )


async def require_shared_folders(task: AssignedTask, provider: TaskFileProvider | None) -> None:
    """Raise `FilesUnavailable` if other machines would not see what a task saves."""
    if provider is not None and task.checkout is None:
        try:
            await provider.require_shared(_texts_in(task.commands))
        except FarmError as error:
            raise FilesUnavailable(str(error)) from error


def _texts_in(commands: Sequence[Command]) -> Iterator[str]:
    """Yield all texts among the parameters of commands, which may be paths."""
    for command in commands:
        for value in command.parameters.values():
            texts = value if isinstance(value, list) else [value]
            yield from (one for one in texts if isinstance(one, str))


def with_artists_paths(sentence: str, folders: TaskFolders | None) -> str:
    """Return a sentence that names the artist's files instead of their copies here."""
    if folders is None:
        return sentence
    start = folders.checkout + os.sep
    sentence = re.sub(rf"{re.escape(start)}([A-Z])(?=[/\\])", r"\1:", sentence)  # a drive
    return real_names(sentence.replace(start, "/"))


def real_names(text: str) -> str:
    """Return a text with the names that the farm has for files in a task's output folder."""
    return without_stand_ins(text) if PLATFORM == "windows" else text


def with_path_trouble(why: str, command: Command) -> str:
    """Return why a command has failed, and what is wrong with its paths on this system."""
    trouble = path_trouble(_texts_in([command])) if PLATFORM == "windows" else ""
    return f"{trouble} {why}" if trouble else why


def _with_real_paths(command: Command, folders: TaskFolders) -> Command:
    names = {CHECKOUT_VARIABLE: folders.checkout, OUTPUTS_VARIABLE: folders.outputs}
    table = VariableTable(
        [Variable(name, True, (VariableValue(folder),)) for name, folder in names.items()],
        manager_platform=PLATFORM,
    )
    parameters = command.parameters
    if PLATFORM == "windows":
        parameters = {key: for_windows(value) for key, value in parameters.items()}
    parameters = table.expand_parameters(parameters, platform=PLATFORM)
    return msgspec.structs.replace(command, parameters=parameters)
