"""Find the files to which a path refers: one, a sequence, tiles, or whatever a scene builds."""

from __future__ import annotations

import os
import re
import unicodedata
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.files.blend_file import placeholder_of
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.rules.files.checkout_layout import CheckoutLayout
from flamenco_p2p.rules.files.file_names import (
    TILE_MARKS,
    frame_name_pattern,
    split_number,
    tile_name_pattern,
)
from flamenco_p2p.rules.files.transfer_mode import is_inside
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.data_blocks import (
    Blend,
    FileReference,
    ReferenceKind,
    data_block_label,
)
from flamenco_p2p.submit.blend.paths import VARIABLE, files_below, split_built_path
from flamenco_p2p.submit.blend.scan_messages import ANY_JOB
from flamenco_p2p.wire.jobs.submissions import Problem

LARGE_BYTES: Final = 1_000_000_000
MAX_IN_FOLDER: Final = 20_000
MAX_UNASKED: Final = 1_000  # files in a folder into which a scene only seems to build paths
ANY: Final = re.compile(".*", re.DOTALL)


class FileFinder:
    """Looks into folders, into each one once."""

    def __init__(self, whole_folders: Sequence[str], found_problems: list[Problem]) -> None:
        """`whole_folders`: are copied anyway. `found_problems`: gets what people should know."""
        self._whole_folders = whole_folders
        self._problems = found_problems
        self._folders: dict[str, list[str]] = {}

    def matching_files(
        self, named: FileReference, target: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files to which a path in a .blend refers. `target`: that path, absolute."""
        folder, _, name = target.rpartition("/")
        match named.kind:
            case ReferenceKind.FILE | ReferenceKind.LIBRARY:
                yield target
            case ReferenceKind.FRAMES:
                yield from self._numbered_files(folder, name, frame_name_pattern)
            case ReferenceKind.TILES:
                yield from self._numbered_files(folder, name, tile_name_pattern)
            case ReferenceKind.LISTED:
                yield from (f"{target}/{name}" for name, _ in named.names)
                yield from (f"{target}/{name}" for name in names_of_views(named))
            case ReferenceKind.NO_FILE:
                return
            case ReferenceKind.FOLDER | ReferenceKind.BESIDE:
                yield from files_below(target, re.compile(named.matching or ".*", re.DOTALL))
            case ReferenceKind.BUILT:
                yield from self._built_files(named, target, used_by, shown=shown)

    def linked_files(self, target: str) -> Iterator[str]:
        """Yield the files to which a path in a file that is no .blend refers."""
        folder, _, name = target.rpartition("/")
        if any(mark in name for mark in TILE_MARKS):
            yield from self._numbered_files(folder, name, tile_name_pattern)
        elif "#" in name:
            frame = re.sub("#+", "1", name)
            yield from self._numbered_files(folder, frame, frame_name_pattern)
        else:
            yield target

    def _built_files(
        self, named: FileReference, folder: str, used_by: str, *, shown: bool
    ) -> Iterator[str]:
        """Yield the files whose paths a scene may build from the beginning of a path.

        If that names only a folder, all files in it may be meant.
        """
        rest = split_built_path(named.text)[1]
        if rest and os.path.isfile(f"{folder}/{rest}"):  # noqa: PTH113
            yield f"{folder}/{rest}"
            return
        if rest and os.path.isdir(f"{folder}/{rest}"):  # noqa: PTH112
            folder, rest = f"{folder}/{rest}", ""
        start = VARIABLE.split(rest)[0]
        most = MAX_IN_FOLDER if start else MAX_UNASKED
        if any(is_inside(folder, each) for each in self._whole_folders):
            return
        if os.path.dirname(folder) == folder:  # noqa: PTH120
            return  # the root of a disk: the text is a separator, or continues a path
        files = list(islice(_files_that_start(folder, start), most))
        if not files:
            return
        is_all = len(files) < most and (start or _size_of(files) < LARGE_BYTES)
        is_script = named.slot is None  # nothing in the scene refers to it
        if (shown and not start) or (not is_all and (shown or is_script)):
            self._problems.append(problems.built_path(folder, used_by, copied=bool(is_all)))
        if is_all:
            yield from files

    def _numbered_files(
        self, folder: str, name: str, pattern_of: Callable[[str], re.Pattern[str]]
    ) -> Iterator[str]:
        """Yield the files that belong to the same sequence as `name`, spelled like it.

        Disks of Windows and macOS may list them in other case, or with other accents.
        """
        if folder not in self._folders:
            try:
                self._folders[folder] = sorted(os.listdir(folder or "/"))  # noqa: PTH208 -- fast
            except OSError:
                self._folders[folder] = []
        head, _, tail = split_number(name)
        start, end = len(_normalized(head)), len(_normalized(tail))
        exact, similar = (
            pattern_of(name),
            re.compile(pattern_of(_normalized(name)).pattern, re.IGNORECASE),
        )
        for listed in self._folders[folder]:
            if exact.fullmatch(listed):
                yield f"{folder}/{listed}"
            elif similar.fullmatch(normalized := _normalized(listed)):
                yield f"{folder}/{head}{normalized[start : len(normalized) - end]}{tail}"


def _files_that_start(folder: str, start: str) -> Iterator[str]:
    """Yield the files in a folder, and in its subfolders, whose paths there begin like this."""
    try:
        names = sorted(os.listdir(folder))  # noqa: PTH208 -- fast
    except OSError:
        return
    for name in names:
        if name.startswith(start):
            path = f"{folder}/{name}"
            yield from files_below(path, ANY) if os.path.isdir(path) else (path,)  # noqa: PTH112


def _size_of(files: Iterable[str]) -> int:
    return sum(os.path.getsize(one) for one in files if os.path.isfile(one))  # noqa: PTH113, PTH202


def _normalized(name: str) -> str:
    return unicodedata.normalize("NFC", name)


# --- Report the files that a scene lacks.

_LEVELS_ABOVE: Final = 3
_MAX_SEARCHED: Final = 20_000  # files and folders


class MissingFiles:
    """Reports each missing file once, as needed if anything needs it.

    `existing`: the paths of the files that were found. `folder`: that of the .blend to render.
    `problems`: by path. `shown`: whether what refers to the file affects the picture.
    """

    def __init__(self, existing: Container[str], folder: str) -> None:
        self._existing = existing
        self._folder = folder
        self._by_name: dict[str, dict[str, list[str]]] = {}  # for each folder that was searched
        self.problems: dict[str, Problem] = {}

    def add(self, named: FileReference, path: str, used_by: str, *, shown: bool) -> None:
        """Report the file to which a path in a .blend refers."""
        earlier, needed = self.problems.get(path), shown and named.needed
        if earlier is None or (needed and not earlier.blocks):
            if placeholder := placeholder_of(path):
                why = (
                    f"it is only in the cloud, and “{os.path.basename(placeholder)}” stands for it"  # noqa: PTH119
                )
                self.problems[path] = problems.without_content(path, used_by, why, blocks=needed)
            elif named.kind is not ReferenceKind.FOLDER:
                seen = shown and named.seen
                there = self._new_place(path) if needed else ""
                self.problems[path] = problems.missing(
                    path, used_by, blocks=needed, seen=seen, there=there
                )
            elif needed:
                self.problems[path] = problems.unbaked(path, used_by)

    def _new_place(self, path: str) -> str:
        """Return where a missing file is now; "": unknown, or there are several of its name."""
        if place := _place_in_moved_project(path, self._folder):
            return place
        above = self._folder.rpartition("/")[0]
        is_beside = is_inside(path, above) and not is_inside(path, self._folder)
        folder = above if is_beside else self._folder
        if folder not in self._by_name:
            self._by_name[folder] = _paths_by_name(folder)
        found = self._by_name[folder].get(path.replace("\\", "/").rpartition("/")[2], [])
        return found[0] if len(found) == 1 else ""

    def name_users(self, blend: Blend, visible: Iterable[int]) -> None:
        """Name the materials that use missing images, as artists know these better."""
        users = _users_of_images(blend, visible) if self.problems else {}
        for path, problem in self.problems.items():
            if problem.used_by in users:
                self.problems[path] = problems.with_users(problem, users[problem.used_by])

    def add_of_strip(self, named: FileReference, folder: str, used_by: str, *, shown: bool) -> None:
        """Report the first file that a strip lacks. Without some of its pictures, it has gaps."""
        paths = [f"{folder}/{name}" for name, _ in named.names]
        missing = [path for path in paths if path not in self._existing]
        if missing:
            is_needed = named.needed and len(missing) == len(paths)
            self.add(named._replace(needed=is_needed), missing[0], used_by, shown=shown)
        if shown and len(missing) < len(paths):
            self._add_view(named, folder, used_by)

    def _add_view(self, named: FileReference, folder: str, used_by: str) -> None:
        """Report the first picture that one of the eyes lacks: Blender may crash without it."""
        paths = (f"{folder}/{name}" for name in names_of_views(named))
        if path := next((path for path in paths if path not in self._existing), ""):
            problem = problems.missing(path, used_by, blocks=named.needed)
            self.problems.setdefault(path, problem)

    def add_linked(self, path: str, used_by: str) -> None:
        """Report a file that another file than a .blend names."""
        self.problems.setdefault(path, problems.missing(path, used_by, blocks=False))

    def add_without_content(self, path: str, why: str, used_by: str, *, needed: bool) -> None:
        """Report a file that exists without its content."""
        if path not in self.problems or (needed and not self.problems[path].blocks):
            self.problems[path] = problems.without_content(path, used_by, why, blocks=needed)


def _place_in_moved_project(path: str, folder: str) -> str:
    """Return where a missing file is if its project was moved or copied as a whole; "": unknown.

    The end of its former path then leads to it, from the folder of the .blend or one above.
    """
    parts = [part for part in path.replace("\\", "/").split("/") if part]
    above = folder.split("/")
    for levels in range(min(_LEVELS_ABOVE, len(above) - 1)):
        start = "/".join(above[: len(above) - levels])
        for first in range(1, len(parts) - (levels > 0)):  # above, a name alone says too little
            candidate = "/".join((start, *parts[first:]))
            if os.path.isfile(candidate):  # noqa: PTH113
                return candidate
    return ""


def _paths_by_name(top: str) -> dict[str, list[str]]:
    """Return the files below a folder; of a huge one, those nearest to it."""
    found: dict[str, list[str]] = {}
    folders, left = [top], _MAX_SEARCHED
    for folder in folders:  # grows meanwhile
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                if (left := left - 1) < 0:
                    return found
                if not entry.is_dir(follow_symlinks=False):
                    found.setdefault(entry.name, []).append(f"{folder}/{entry.name}")
                elif not entry.name.startswith("."):
                    folders.append(f"{folder}/{entry.name}")
    return found


def names_of_views(named: FileReference) -> Iterator[str]:
    """Yield the names of the files for the other views, of which a strip names those of one."""
    for name, _ in named.names if named.views else ():
        stem, ending = os.path.splitext(name)  # noqa: PTH122
        own = next((view for view in named.views if view and stem.endswith(view)), None)
        for view in named.views if own else ():
            if view != own:
                yield f"{stem.removesuffix(own or '')}{view}{ending}"


def _users_of_images(blend: Blend, visible: Iterable[int]) -> dict[str, list[str]]:
    """Return the materials, worlds and lights that use each image, also through node groups."""
    users: dict[str, list[str]] = {}
    blocks = blend.data_blocks
    for user in sorted((blocks[one] for one in visible), key=lambda one: one.name):
        reached = [user] if user.name[:2] in (b"MA", b"WO", b"LA") else []
        seen: set[int] = set()
        for data_block in reached:  # grows meanwhile
            for address in blend.dependencies_of(data_block) - seen:
                seen.add(address)
                if blocks[address].name.startswith(b"NT"):
                    reached.append(blocks[address])
                elif blocks[address].name.startswith(b"IM"):
                    image = data_block_label(blocks[address])
                    users.setdefault(image, []).append(data_block_label(user))
    return users


# --- Find the project to which a .blend belongs, and the files of its settings.

# The folder of a project contains one of these.
MARKERS: Final = (".blender_project", ".git", ".svn", ".hg", ".subversion")
PROJECT_SETTINGS: Final = ".blender_project/project.toml"
_ROOT: Final = "{project_root}"
_SEARCH_PATH: Final = re.compile(r'^search_path:\s*["\']?([^"\'\n]+)', re.MULTILINE)


def project_of(blendfile: str) -> str:
    """Return the project folder of a .blend: its nearest parent with a marker, or its own one."""
    folder = Path(blendfile).parent
    for each in (folder, *folder.parents):
        if any((each / marker).exists() for marker in MARKERS):
            return each.as_posix()
    return folder.as_posix()


def project_settings_files(root: str) -> Iterator[str]:
    """Yield the files and folders of a project's settings, whether or not they exist.

    `root`: the project's folder.
    """
    settings = f"{root}/{PROJECT_SETTINGS}"
    if not os.path.exists(settings):  # noqa: PTH110 - this raises no errors
        return
    import tomllib  # few projects have settings

    try:
        color_config = tomllib.loads(Path(settings).read_text(encoding="utf-8")).get("ocio_config")
    except (OSError, UnicodeError, tomllib.TOMLDecodeError):
        return  # Blender does not read it either
    yield settings
    if not isinstance(color_config, str) or "/" not in color_config.replace("\\", "/"):
        return  # a config that comes with Blender
    config = Path(os.path.normpath(color_config.replace(_ROOT, root).replace("\\", "/")))
    yield config.as_posix()
    try:
        search_path = _SEARCH_PATH.search(config.read_text(encoding="utf-8", errors="replace"))
    except OSError:
        return
    for folder in search_path[1].split(":") if search_path else ():
        yield (config.parent / folder.strip()).as_posix()


# --- Recognize the paths in a scene that lead to results of the jobs that its job waits for.


class _Found(NamedTuple):
    """`folder`: absolute. `names`: a pattern for paths in it. `first`: one of them, for people."""

    job: AwaitedJob
    folder: str
    names: str
    first: str
    used_by: str


class AwaitedPaths:
    """`found_by_name`: files that need a place, each with its folder; see `CheckoutLayout`.

    `other_frames`: the jobs of which a frame may read other frames than its own; with `ANY_JOB` if
    it reads any sequence in that way.
    """

    def __init__(self, jobs: Sequence[AwaitedJob]) -> None:
        self._jobs = jobs
        self._found: dict[_Found, bool] = {}  # whether frames need them
        self.found_by_name: list[tuple[str, str]] = []
        self.other_frames: set[str] = set()

    def check_frames(
        self, named: FileReference, target: str, same_frames: Callable[[], Container[object]]
    ) -> None:
        """Note which frames the scene reads of a path in the picture; see `same_frame_paths`."""
        is_listed = named.kind is ReferenceKind.LISTED
        folder = target if is_listed else target.rpartition("/")[0]
        is_sequence = named.kind is ReferenceKind.FRAMES or len(named.names) > 1
        if named.sure and named.needed and not (is_sequence and named.slot in same_frames()):
            self.other_frames.update(job.id for job in self._jobs if job.saves_into(folder))
            self.other_frames.update([ANY_JOB] * is_sequence)

    def add(self, named: FileReference, target: str, used_by: str, *, shown: bool) -> bool:
        """Note a path in a .blend; return whether one of the jobs has yet to make its files."""
        if not (self._jobs and named.sure):
            return False
        folder, _, name = target.rpartition("/")
        names = [name]
        match named.kind:
            case ReferenceKind.FILE:
                pattern = re.escape(name)
            case ReferenceKind.FRAMES:
                pattern = frame_name_pattern(name).pattern
            case ReferenceKind.TILES:
                pattern = tile_name_pattern(name).pattern
            case ReferenceKind.LISTED if named.names:
                folder, names = target, [*(one for one, _ in named.names), *names_of_views(named)]
                pattern = "|".join(sorted({frame_name_pattern(one).pattern for one in names}))
            case _:
                return False
        return self._add(folder, names, pattern, used_by, needed=shown and named.needed)

    def add_setting(self, path: str) -> bool:
        """Note a path in the job's settings: a file, a folder, or names with `*` or `#`."""
        folder, _, name = path.rpartition("/")
        if not os.path.splitext(name)[1] and not re.search("[*#]", name):  # noqa: PTH122
            return self._add(path, ["*"], ".*", "job", needed=True)
        pattern = re.sub(r"(\\#)+", "[0-9]+", re.escape(name)).replace(r"\*", "[^/]*")
        pattern += r"(\.\w+)?"  # Blender adds the extension
        return self._add(folder, [name], pattern, "job", needed=True)

    def _add(
        self, folder: str, names: Sequence[str], pattern: str, used_by: str, *, needed: bool
    ) -> bool:
        is_text = not re.search("[\ud800-\udfff]", folder + pattern)  # as the paths of results are
        jobs = [job for job in self._jobs if is_text and job.saves_into(folder)]
        for job in jobs:
            found = _Found(job, folder, pattern, names[0], used_by)
            self._found[found] = (needed and not job.is_delivered) or self._found.get(found, False)
        self.found_by_name += [(folder, f"{folder}/{name}") for name in names if jobs]
        return not all(job.is_delivered for job in jobs)

    def files(self, layout: CheckoutLayout) -> Iterator[AwaitedFiles]:
        """Yield what the checkout lists."""
        for one, needed in self._found.items():
            yield AwaitedFiles(
                job_id=one.job.id, job_name=one.job.name, names=one.names,
                folder=one.job.among_results(one.folder) or "",
                place=layout.folder_path(one.folder),
                needed=f"“{one.folder}/{one.first}”" if needed else "",
                only_newer=one.job.is_delivered,
            )  # fmt: skip

    def notes(self, *, lacks_files: bool) -> Iterator[Problem]:
        """Yield a note for each path that frames need, and that a job has yet to deliver.

        `lacks_files`: the scene does, so a job of which it reads nothing may save elsewhere.
        """
        read = {one.job for one in self._found}
        for job in self._jobs if lacks_files else ():
            if job not in read:
                yield problems.saves_elsewhere("/".join((job.path, *job.folders[:1])), job.name)
        for one, needed in self._found.items():
            if needed:
                yield problems.awaited(f"{one.folder}/{one.first}", one.used_by, one.job.name)
