"""A task's files: download its inputs, save its results, and upload their previews.

The worker's node copies the files, as its `TaskFileProvider`.
"""

import asyncio
import io
import logging
import os
import re
import sys
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from PIL import Image

from flamenco_p2p.bundled_files import was_replaced
from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.formats.windows_names import without_stand_ins
from flamenco_p2p.common.notices import Notice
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
from flamenco_p2p.files.artifacts import previews
from flamenco_p2p.files.images import IMAGE_FORMATS
from flamenco_p2p.rules.files.transfer_mode import for_windows, path_trouble, windows_drives_in
from flamenco_p2p.rules.frames.blender_arguments import FrameNames
from flamenco_p2p.rules.settings.variables import (
    CHECKOUT_VARIABLE,
    OUTPUTS_VARIABLE,
    Variable,
    VariableTable,
    VariableValue,
)
from flamenco_p2p.system import drives, resources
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
_READERS: Final = max(1, min(resources.CORES // 2, drives.AT_ONCE))
"""Decoding a PNG in Full HD takes a tenth of a second, and a card may deliver 15 in a second."""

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
        is_chunk = all(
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
    """A frame as a thumbnail, and its pixels, from which few frames get a large preview."""

    thumbnail: bytes
    decoded: Image.Image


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


@dataclass(eq=False)
class _QueuedFrame:
    """The files of one frame in the order of their saving, which ends with the frame itself."""

    number: int | None
    pictures: list[FramePicture] = field(default_factory=list)
    is_read: asyncio.Event = field(default_factory=asyncio.Event)


class _ReadFrames(NamedTuple):
    thumbnails: Sequence[NewThumbnail] = ()
    newest: tuple[str, Image.Image] | None = None  # This is the last frame's task and pixels.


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
        # The keys of both are task id and frame. The newest frame is last.
        self._offered: dict[tuple[str, int | None], _QueuedFrame] = {}
        self._thumbnails: dict[tuple[str, int], NewThumbnail] = {}
        self._unshown: tuple[str, Image.Image] | None = None
        self._has_offered = asyncio.Event()
        self._has_thumbnails, self._has_unshown = asyncio.Event(), asyncio.Event()

    def enqueue(self, picture: FramePicture) -> asyncio.Event:
        """Queue a file; return an event that is set once the file may be deleted."""
        number = picture.names.frame_of(picture.path.name)
        frame = self._offered.setdefault((picture.task, number), _QueuedFrame(number))
        frame.pictures.append(picture)
        for oldest in self._take_offered(len(self._offered) - _MAX_WAITING):
            for one in oldest.pictures:
                one.discard()
            oldest.is_read.set()
        self._has_offered.set()
        return frame.is_read

    def _take_offered(self, most: int) -> list[_QueuedFrame]:
        return [self._offered.pop(key) for key in [*islice(self._offered, max(0, most))]]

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

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for part in (self._read, self._keep_thumbnails, self._show_newest):
                group.create_task(part())

    async def _read(self) -> None:
        while await self._has_offered.wait():
            self._has_offered.clear()
            while frames := self._take_offered(_READ_AT_ONCE):
                size = -(-len(frames) // _READERS)
                shares = (frames[at : at + size] for at in range(0, len(frames), size))
                for thumbnails, newest in await asyncio.gather(*map(_read_in_thread, shares)):
                    # Blender saves a frame after its passes, so the frame's own thumbnail wins.
                    self._thumbnails |= {(one.task, int(one.digits)): one for one in thumbnails}
                    self._unshown = newest or self._unshown
                for key in [*self._thumbnails][:-_MAX_WAITING]:
                    del self._thumbnails[key]
                self._has_thumbnails.set()
            self._has_unshown.set()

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
                jpeg = await asyncio.to_thread(large_preview, picture)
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


async def _read_in_thread(frames: Sequence[_QueuedFrame]) -> _ReadFrames:
    try:
        return await drives.run(frames[0].pictures[0].path, _read_frames, frames)
    except drives.NotAnswering:
        return _ReadFrames()
    finally:
        for frame in frames:
            frame.is_read.set()


def _read_frames(frames: Sequence[_QueuedFrame]) -> _ReadFrames:
    """Decode the last readable file of each frame. Blocks."""
    thumbnails, newest = [], None
    for frame in frames:
        images = None
        for picture in reversed(frame.pictures):
            drives.progress(picture.path)
            images = images or make_thumbnail_and_preview(picture.path, picture.invalid or 0.0)
            picture.discard()
        if images is not None:
            task = frame.pictures[0].task
            newest = task, images.decoded
            if frame.number is not None:
                digits = f"{frame.number:04}"
                thumbnails.append(NewThumbnail(task=task, digits=digits, picture=images.thumbnail))
    return _ReadFrames(thumbnails, newest)


def make_thumbnail_and_preview(path: Path, invalid: float = 0.0) -> PreviewImages | None:
    """Return previews of an image; None if it cannot be read. Blocks.

    `invalid` is the share of the frame's pixels that are NaN. The scaling is quick and rough, since
    the machine should be rendering meanwhile.
    """
    try:
        with Image.open(path, formats=IMAGE_FORMATS) as image:
            size = image.size
            image.draft("RGB", _MAX_PREVIEW_SIZE)
            thumbnail = _reduced_on_black(image, previews.THUMBNAIL_SIZE)
            look = previews.format_look(previews.look_at(thumbnail.convert("RGB"), size, invalid))
            return PreviewImages(encode_image(thumbnail, _THUMBNAIL_QUALITY, look), image)
    except Exception as error:  # A failed preview must not fail the rendered frame.
        log.debug("no preview of %s", path, exc_info=error)
    return None


def large_preview(decoded: Image.Image) -> bytes:
    """Return the JPEG that the farm shows as a worker's newest picture. Blocks."""
    return encode_image(_reduced_on_black(decoded, _MAX_PREVIEW_SIZE), _QUALITY)


def encode_image(image: Image.Image, quality: int, comment: bytes = b"") -> bytes:
    """Return an image as a JPEG, which takes a tenth of the time of other formats. Blocks."""
    file = io.BytesIO()
    image.save(file, "JPEG", quality=quality, comment=comment)
    return file.getvalue()


def _reduced_on_black(image: Image.Image, largest: tuple[int, int]) -> Image.Image:
    if image.mode.startswith("I"):  # The image has 16-bit grey values.
        copy = image.convert("I").point(lambda grey: grey / 256).convert("L")
    elif image.has_transparency_data:
        # Colours that are multiplied by their alpha are those of the picture on black.
        copy = (image if image.mode == "RGBA" else image.convert("RGBA")).convert("RGBa")
    else:
        copy = image.convert("RGB")
    copy.thumbnail(largest, reducing_gap=1.0)
    return Image.merge("RGB", copy.split()[:3]) if copy.mode == "RGBa" else copy
