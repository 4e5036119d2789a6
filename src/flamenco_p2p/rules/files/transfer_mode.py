"""Choose how a job's files reach the workers, and adapt the job's settings to that.

In mode `shared`, paths do not change: all machines see the same folders. In mode `peer`, the job's
files are copied to each machine, and its settings have `{checkout}/…` for input files and
`{outputs}/…` for results.
"""

import ntpath
import posixpath
import re
from collections.abc import Collection, Iterable, Mapping
from itertools import combinations
from typing import Any, Final, Literal, NamedTuple

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.formats.windows_names import MAX_PATH, escaped, with_stand_ins
from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.rules.files.file_names import InvalidPath, validate_file_path

CHECKOUT_REFERENCE: Final = "{checkout}"
OUTPUTS_REFERENCE: Final = "{outputs}"

IMAGE_REASON: Final = "The job's files are copied, as for every single image."
_LIVE: Final = "Nothing is copied, so changes that you save there affect the remaining frames."

OUTPUT_ROOT_SETTING: Final = "render_output_root"
OUTPUT_PATH_SETTING: Final = "render_output_path"

_WINDOWS: Final = re.compile(r"[A-Za-z]:[/\\]|\\\\")


class TransferChoice(NamedTuple):
    mode: Literal["shared", "peer"]
    reason: str
    is_usual: bool = False


def choose_transfer_mode(
    blendfile: str, shared_folders: Iterable[str], wanted: Literal["auto", "shared", "peer"]
) -> TransferChoice:
    if wanted == "peer":
        return TransferChoice("peer", "The job's files are copied to the machines, as you chose.")
    for folder in shared_folders:
        if is_inside(blendfile, folder):
            return TransferChoice("shared", f"The file is in the shared folder {folder}. {_LIVE}")
    if wanted == "shared":
        return TransferChoice("shared", "All machines can access the file's folder, as you said.")
    reason = "The file is in no folder that all machines share, so the job's files are copied."
    return TransferChoice("peer", reason, is_usual=True)


def is_windows_path(path: str) -> bool:
    """Return whether a path begins with a drive letter, or with two backslashes for a server."""
    return bool(_WINDOWS.match(path))


def with_forward_slashes(path: str) -> str:
    return path.replace("\\", "/") if is_windows_path(path) else path


def is_inside(path: str, folder: str) -> bool:
    """Return whether `path` is `folder` or lies below it. Paths of Windows ignore case."""
    path, start = with_forward_slashes(path), with_forward_slashes(folder).rstrip("/")
    head, rest = path[: len(start)], path[len(start) :]
    if is_windows_path(f"{start}/") or start.startswith("//"):
        head, start = head.lower(), start.lower()
    return bool(folder) and head == start and rest[:1] in ("", "/")


def output_folder(settings: Mapping[str, Any], chosen: str = "") -> str:
    """Return the folder for a job's results, or "" if the job has no such folder.

    `chosen` is the folder that the user has asked for. Raises `Refused` if the frames would be
    saved outside that folder.
    """
    path = _text_setting(settings, OUTPUT_PATH_SETTING)
    folder = chosen or _text_setting(settings, OUTPUT_ROOT_SETTING)
    if not path or is_inside(path, folder):
        return folder
    if chosen:
        raise Refused(
            f"The job saves its frames to “{path}”, which is not in the output folder “{chosen}”.",
            remedy="Choose an output folder that contains it, or none.",
        )
    # Variables in braces get their values later, so only the folders before the first are known.
    return posixpath.dirname(with_forward_slashes(path).partition("{")[0])


def portable_settings(
    settings: Mapping[str, Any], output: str, checkout_paths: Mapping[str, str]
) -> dict[str, Any]:
    """Return a job's settings with `{checkout}` and `{outputs}` in place of local folders.

    `output` is the output folder, or "". `checkout_paths` maps local paths to paths in the
    checkout. Raises `Refused` if the path of the frames is invalid.
    """

    def portable(value: Any) -> Any:
        if not isinstance(value, str):
            return value
        path = with_forward_slashes(value)
        if path in checkout_paths:
            return f"{CHECKOUT_REFERENCE}/{checkout_paths[path]}"
        if output and is_inside(path, output):
            return OUTPUTS_REFERENCE + path[len(with_forward_slashes(output).rstrip("/")) :]
        return value

    converted = {key: portable(value) for key, value in settings.items()}
    frames = _text_setting(converted, OUTPUT_PATH_SETTING)
    if frames.startswith(f"{OUTPUTS_REFERENCE}/"):
        try:  # An invalid path is refused now, rather than after the first frame is rendered.
            validate_file_path(frames.removeprefix(f"{OUTPUTS_REFERENCE}/"))
        except InvalidPath as error:
            remedy = "Rename the job, or choose another output folder."
            raise Refused(error.problem, remedy=remedy) from None
    return converted


def local_path(path: str, output: str) -> str:
    """Replace `{outputs}` at the start of a job's path by the local output folder `output`."""
    if not (output and path.startswith(OUTPUTS_REFERENCE)):
        return path
    below = path.removeprefix(OUTPUTS_REFERENCE)
    if is_windows_path(output):
        return output + escaped(below.replace("\\", "/")).replace("/", "\\")
    return output + below


def _text_setting(settings: Mapping[str, Any], key: str) -> str:
    value = settings.get(key)
    return value if isinstance(value, str) else ""


def is_shared(own: FolderView, others: Collection[FolderView]) -> bool:
    """Return whether this machine really sees the same shared folder as the other machines.

    Where a network drive is not mounted, an empty local folder may have the same path. So each
    machine leaves a mark in the folder, and reports which marks it sees. If no two machines agree,
    the machine whose folder was in use is right. Between used folders, the right one is the folder
    that the other machines saw earlier.
    """
    if not others or any(_are_same(own, other) for other in others):
        return True
    if any(_are_same(one, other) for one, other in combinations(others, 2)):
        return False
    return _was_used(own) and all(not _was_used(one) or _has_left(one, own) for one in others)


def _are_same(one: FolderView, other: FolderView) -> bool:
    """Return whether two machines see the same folder. Marks are random, so one match suffices."""
    return not one.marks.items().isdisjoint(other.marks.items())


def _has_left(view: FolderView, earlier: FolderView) -> bool:
    """Return whether the machine with `view` once saw the folder of `earlier`, and has lost it.

    If a drive is lost during a task, a frame lands in the local folder, which then looks used.
    """
    return bool(view.marks) and view.marks.keys() < earlier.marks.keys()


def _was_used(view: FolderView) -> bool:
    return len(view.marks) > 1 or not view.is_empty


def folders_in(texts: Iterable[str], folders: Mapping[str, str]) -> dict[str, str]:
    """Return the shared folders that contain any of a task's paths, keyed by their names."""
    texts = list(texts)
    return {name: path for name, path in folders.items() if any(is_inside(t, path) for t in texts)}


def windows_drives_in(texts: Iterable[str]) -> list[str]:
    """Return the Windows drives and network shares that a task's paths lie on.

    Blender's relative paths also begin with two slashes. So such a path only counts as a share if
    it leads to a .blend, whose path is never relative.
    """
    drives = (
        re.match(r"[A-Za-z]:[\\/]|\\\\[^\\/]+[\\/][^\\/]+|//[^/]+/[^/]+(?=/.*\.blend$)", text)
        for text in texts
    )
    return sorted({drive[0].replace("/", "\\") for drive in drives if drive is not None})


def for_windows(value: object) -> object:
    """Make the `{outputs}` paths in a command's parameter valid on Windows.

    Characters and names that Windows forbids are replaced by stand-ins.
    """
    if isinstance(value, list):
        return [for_windows(one) for one in value]
    if isinstance(value, str) and value.replace("\\", "/").startswith(f"{OUTPUTS_REFERENCE}/"):
        return _valid_path(value.replace("\\", "/"))
    return value


def _valid_path(path: str) -> str:
    """Replace what Windows forbids in a path, but keep wildcards, as in `*.png` or `f_????.png`."""
    folder, _, name = path.rpartition("/")
    is_pattern = ("*" in name or "??" in name) and "#" not in name
    return f"{with_stand_ins(folder)}/{name if is_pattern else with_stand_ins(name)}"


def path_trouble(texts: Iterable[str]) -> list[Notice]:
    """Return a notice if a failed command has a path that Windows forbids or finds too long."""
    for path in filter(is_windows_path, texts):
        below = ntpath.splitdrive(path)[1].replace("\\", "/") or "/"
        if _valid_path(below) != below:
            return [Notice(errors.FORBIDDEN_NAME, {"path": path})]
        if len(path) + len(".jpeg") > MAX_PATH:
            return [Notice(errors.PATH_TOO_LONG, {"length": len(path)})]
    return []
