"""A task's files: download its inputs, save its results, and upload their previews.

The worker's node copies the files, as its `TaskFileProvider`.
"""

from __future__ import annotations

import asyncio
import io
import logging
import os
import re
import sys
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from PIL import Image

from flamenco_p2p.bundled_files import was_replaced
from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.files import (
    BATCH_SUFFIX,
    Blob,
    OutputFile,
    ReportProgress,
    ReturnCause,
    StorageUnfit,
    TaskFileProvider,
    TaskFilesRequest,
    TaskFolders,
)
from flamenco_p2p.farm.ids import parse_task_id
from flamenco_p2p.farm.notices import Notice
from flamenco_p2p.files.artifacts import previews
from flamenco_p2p.files.images import IMAGE_FORMATS
from flamenco_p2p.in_blender.formats.windows_names import without_stand_ins
from flamenco_p2p.rules.files.transfer_mode import for_windows, path_trouble, windows_drives_in
from flamenco_p2p.rules.frames.blender_arguments import FrameNames
from flamenco_p2p.rules.settings.variables import (
    CHECKOUT_VARIABLE,
    OUTPUTS_VARIABLE,
    Variable,
    VariableTable,
    VariableValue,
)
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.artifacts import NewThumbnail
from flamenco_p2p.worker.programs import Programs

log = logging.getLogger(__name__)

PLATFORM: Final = "windows" if sys.platform == "win32" else sys.platform

_PROGRAM: Final = str(Path(__file__).parents[2])

_MAX_PREVIEW_SIZE: Final = (1920, 1080)  # Managers store no larger previews.
_QUALITY: Final = 85
_THUMBNAIL_QUALITY: Final = 72
_MAX_WAITING: Final = 1000
_READ_AT_ONCE: Final = 32
_UPLOAD_BYTES: Final = 128 * 1024  # Encoded as JSON, this many bytes still fit into one request.
_SHOW_INTERVAL_S: Final = 5.0
"""The farm shows one large picture of each worker, so quick frames need not all be sent."""


class FilesUnavailable(Exception):
    """This machine cannot get or save a task's files now, through no fault of the task."""

    @property
    def cause(self) -> ReturnCause:
        error = self.__cause__
        return error.cause if isinstance(error, StorageUnfit) else ReturnCause.NO_FILES


@contextmanager
def _as_unavailable() -> Iterator[None]:
    """Turn the errors of this machine into `FilesUnavailable`; `Refused` is the task's fault."""
    try:
        yield
    except Refused:
        raise
    except (FarmError, OSError) as error:
        raise FilesUnavailable(str(error)) from error


@dataclass(eq=False)
class TaskFiles:
    request: TaskFilesRequest
    _file_provider: TaskFileProvider
    folders: TaskFolders | None = None  # None until `prepare` has run.

    @classmethod
    def for_task(
        cls, task: AssignedTask, file_provider: TaskFileProvider | None, programs: Programs
    ) -> TaskFiles | None:
        """Return the files of a task; None if the farm copies none, as with a shared folder."""
        key = parse_task_id(task.uuid)
        if task.checkout is None or file_provider is None or key is None or task.attempt is None:
            return None
        manifest = Blob(task.checkout.sha, task.checkout.size)
        is_chunk = not task.compared_frames and all(
            one.name == "blender-render" and one.total_step_count > 1 for one in task.commands
        )
        blenders = [(one.path, one.version) for one in programs.blenders]
        chunk = repr((key, task.commands, task.blender, task.device, blenders)) if is_chunk else ""
        is_own = any(one.parameters.get("ownCheckout") for one in task.commands)
        request = TaskFilesRequest(
            task=key, attempt=task.attempt, manifest=manifest, chunk=chunk, own_checkout=is_own
        )
        return cls(request, file_provider)

    def for_batch(self) -> TaskFiles:
        name = self.request.attempt + BATCH_SUFFIX
        return TaskFiles(msgspec.structs.replace(self.request, attempt=name), self._file_provider)

    async def prepare(
        self, commands: Sequence[Command], report_progress: ReportProgress
    ) -> list[Command]:
        """Download all files of the job; return the commands with real paths.

        Raises `Refused` if no machine could do this, and `FilesUnavailable` if the failure is not
        the task's fault.
        """
        with _as_unavailable():
            folders = await self._file_provider.open(self.request, report_progress)
        self.folders = folders
        return [_with_real_paths(command, folders) for command in commands]

    async def save_outputs(self, only: Collection[str] | None = None) -> Sequence[OutputFile]:
        """Store the task's results and return them. `only` limits them to these paths.

        Raises `Refused` if something is wrong with them, and `FilesUnavailable` if this machine
        cannot save them, for example because its disk is full.
        """
        with _as_unavailable():
            return await self._file_provider.save_outputs(self.request, only)

    async def check_machine(self) -> None:
        """Raise `FilesUnavailable` if this machine may be the reason why a task has failed."""
        with _as_unavailable():
            await self._file_provider.require_free_disk()

    async def release(self, *, is_interrupted: bool = False) -> None:
        with suppress(FarmError, OSError):
            await self._file_provider.close(self.request, is_interrupted=is_interrupted)


def require_whole_program(why: str) -> None:
    """Raise `FilesUnavailable` if an update of this program may be why a task has failed. Blocks.

    `why` is the text of the failure. After an update, the scripts for Blender on disk may not fit
    the code of this running process.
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
        with _as_unavailable():
            await provider.require_shared(_texts_in(task.commands))
    await require_drives(task)


async def require_drives(task: AssignedTask, patience_s: float = 0.0) -> None:
    """Raise `FilesUnavailable` if a shared drive that the task's commands name does not answer."""
    texts = [*_texts_in(task.commands)] if task.checkout is None else []
    paths = (one for one in texts if one.startswith("/"))
    with _as_unavailable():
        for path in windows_drives_in(texts) if PLATFORM == "windows" else paths:
            await drives.require_answer(path, patience_s)


def _texts_in(commands: Sequence[Command]) -> Iterator[str]:
    """Yield all strings among the parameters of commands, as any of them may be a path."""
    for command in commands:
        for value in command.parameters.values():
            texts = value if isinstance(value, list) else [value]
            yield from (one for one in texts if isinstance(one, str))


def with_artists_paths(notice: Notice, folders: TaskFolders | None) -> Notice:
    """Return a notice that names the artist's files instead of their copies here."""
    if folders is None:
        return notice
    texts = {name: one for name, one in notice.values.items() if isinstance(one, str)}
    return notice.with_values(**{name: _artists_paths(one, folders) for name, one in texts.items()})


def _artists_paths(sentence: str, folders: TaskFolders) -> str:
    start = folders.checkout + os.sep
    # Say where the file is missing, since it may well exist on the artist's machine.
    lacking = "No such file or directory"
    sentence = sentence.replace(
        f"{lacking}: '{start}", f"{lacking} among the job's files: '{start}"
    )
    # A one-letter folder at the top of the checkout stands for a Windows drive.
    sentence = re.sub(rf"{re.escape(start)}([A-Z])(?=[/\\])", r"\1:", sentence)
    return real_names(sentence.replace(start, "/"))


def real_names(text: str) -> str:
    """Restore the characters in a text's file names that were replaced to suit Windows."""
    return without_stand_ins(text) if PLATFORM == "windows" else text


def trouble_with_paths(command: Command) -> list[Notice]:
    """Return what is wrong with the paths of a failed command on this system."""
    return path_trouble(_texts_in([command])) if PLATFORM == "windows" else []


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


class PreviewImages(NamedTuple):
    """A frame as a thumbnail, and as a large picture that is not encoded yet."""

    thumbnail: bytes
    large: Image.Image


def frame_names(task: AssignedTask) -> FrameNames:
    return FrameNames.of_task(msgspec.json.encode(task.commands))


class FramePicture(NamedTuple):
    """A file that a task has saved, and from which a thumbnail and a preview should be made.

    If `invalid` is not None, the file is only a temporary picture of a frame, and `invalid` is the
    share of NaN pixels in that frame. Such a file has the frame's name with another suffix, and is
    deleted once it was read.
    """

    task: str
    path: Path
    invalid: float | None = None
    names: FrameNames = FrameNames("")

    def discard(self) -> None:
        """Delete the file if it is only a temporary picture, and not the frame itself."""
        if self.invalid is not None:
            self.path.unlink(missing_ok=True)


class PreviewUploader:
    """Uploads a thumbnail of each frame, and a large picture of the newest one, while `run` runs.

    A task never waits for a preview, and never fails because of one.
    """

    def __init__(
        self,
        show: Callable[[str, bytes], Awaitable[None]],
        keep: Callable[[Sequence[NewThumbnail]], Awaitable[None]],
    ) -> None:
        """`show` uploads a task's large JPEG, `keep` some thumbnails. Both raise `FarmError`."""
        self._show = show
        self._keep = keep
        self._offered: list[FramePicture] = []  # The newest picture is last.
        # The keys are task id and frame.
        self._thumbnails: dict[tuple[str, int], NewThumbnail] = {}
        self._unshown: tuple[str, Image.Image] | None = None
        self._has_offered, self._has_read = asyncio.Event(), asyncio.Event()
        self._has_thumbnails, self._has_unshown = asyncio.Event(), asyncio.Event()
        self._has_read.set()

    def enqueue(self, picture: FramePicture) -> None:
        self._offered.append(picture)
        while len(self._offered) > _MAX_WAITING:
            self._offered.pop(0).discard()
        self._has_read.clear()
        self._has_offered.set()

    async def show_range(self, task: str, path: Path, shown: previews.ShownRange) -> None:
        """Upload the preview of a rendered part of an image, and delete its file.

        It is not queued like the previews of frames, because the farm needs every part.
        """
        try:
            jpeg = await asyncio.to_thread(_read_range, path, shown)
        except Exception as error:  # A failed preview must not fail the rendered range.
            log.debug("no preview of %s", path, exc_info=error)
        else:
            await _try(self._show(task, jpeg))

    async def until_read(self) -> None:
        """Wait until all queued files are read and may be deleted, but not for their upload."""
        await self._has_read.wait()

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for part in (self._read, self._keep_thumbnails, self._show_newest):
                group.create_task(part())

    async def _read(self) -> None:
        while await self._has_offered.wait():
            self._has_offered.clear()
            while some := self._offered[:_READ_AT_ONCE]:
                del self._offered[:_READ_AT_ONCE]
                try:
                    thumbnails, large = await drives.run(some[0].path, _read_pictures, some)
                except drives.NotAnswering:
                    continue
                # Blender saves a frame after its passes, so the frame's own thumbnail wins.
                self._thumbnails |= {(one.task, int(one.digits)): one for one in thumbnails}
                for key in [*self._thumbnails][:-_MAX_WAITING]:
                    del self._thumbnails[key]
                self._unshown = large or self._unshown
                self._has_thumbnails.set()
            self._has_unshown.set()
            self._has_read.set()

    async def _keep_thumbnails(self) -> None:
        while await self._has_thumbnails.wait():
            self._has_thumbnails.clear()
            while some := self._take_thumbnails():
                await _try(self._keep(some))

    def _take_thumbnails(self) -> list[NewThumbnail]:
        """Take as many thumbnails as fit into a request."""
        taken, size = list[NewThumbnail](), 0
        for key, thumbnail in list(self._thumbnails.items()):
            size += len(thumbnail.picture)
            if taken and size > _UPLOAD_BYTES:
                break
            taken.append(self._thumbnails.pop(key))
        return taken

    async def _show_newest(self) -> None:
        while await self._has_unshown.wait():
            self._has_unshown.clear()
            if self._unshown is not None:
                (task, picture), self._unshown = self._unshown, None
                jpeg = await asyncio.to_thread(encode_image, picture, _QUALITY)
                await _try(self._show(task, jpeg))
                await asyncio.sleep(_SHOW_INTERVAL_S)


async def _try(upload: Awaitable[None]) -> None:
    try:
        await upload
    except FarmError as error:
        log.info("the farm did not accept a preview: %s", error)


def _read_range(path: Path, shown: previews.ShownRange) -> bytes:
    try:
        with Image.open(path, formats=("JPEG",)) as picture:
            return previews.range_picture(picture, shown, _MAX_PREVIEW_SIZE)
    finally:
        path.unlink(missing_ok=True)


def _read_pictures(
    pictures: Sequence[FramePicture],
) -> tuple[list[NewThumbnail], tuple[str, Image.Image] | None]:
    """Return the files' thumbnails, and the task and large preview of the last readable file.

    Blocks.
    """
    thumbnails, large = [], None
    for picture in pictures:
        drives.progress(picture.path)
        images = make_thumbnail_and_preview(picture.path, picture.invalid or 0.0)
        picture.discard()
        if images is not None:
            large = picture.task, images.large
            if (frame := picture.names.frame_of(picture.path.name)) is not None:
                thumbnails.append(
                    NewThumbnail(task=picture.task, digits=f"{frame:04}", picture=images.thumbnail)
                )
    return thumbnails, large


def make_thumbnail_and_preview(path: Path, invalid: float = 0.0) -> PreviewImages | None:
    """Return previews of an image; None if it cannot be read. Blocks.

    `invalid` is the share of the frame's pixels that are NaN. The scaling is quick and rough, since
    the machine should be rendering meanwhile.
    """
    try:
        with Image.open(path, formats=IMAGE_FORMATS) as image:
            size = image.size
            image.draft("RGB", _MAX_PREVIEW_SIZE)
            large = _on_black(image)
            large.thumbnail(_MAX_PREVIEW_SIZE, reducing_gap=1.0)
            thumbnail = large.copy()
            thumbnail.thumbnail(previews.THUMBNAIL_SIZE, reducing_gap=1.0)
            look = previews.format_look(previews.look_at(thumbnail.convert("RGB"), size, invalid))
            return PreviewImages(encode_image(thumbnail, _THUMBNAIL_QUALITY, look), large)
    except Exception as error:  # A failed preview must not fail the rendered frame.
        log.debug("no preview of %s", path, exc_info=error)
    return None


def encode_image(image: Image.Image, quality: int, comment: bytes = b"") -> bytes:
    """Return an image as a JPEG, which takes a tenth of the time of other formats. Blocks."""
    file = io.BytesIO()
    image.save(file, "JPEG", quality=quality, comment=comment)
    return file.getvalue()


def _on_black(image: Image.Image) -> Image.Image:
    if image.mode.startswith("I"):  # The image has 16-bit grey values.
        return image.convert("I").point(lambda grey: grey / 256).convert("L")
    if image.has_transparency_data:
        clear = image.convert("RGBA")
        # Most frames are opaque, and need no blending.
        if clear.getchannel("A").getextrema()[0] == 255:
            return clear.convert("RGB")
        black = Image.new("RGBA", clear.size, (0, 0, 0, 255))
        return Image.alpha_composite(black, clear).convert("RGB")
    return image.convert("RGB")
