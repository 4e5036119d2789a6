"""`stop`, `leave` and `uninstall`: stop this machine's node, leave the farm, delete the program."""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path
from typing import Final

import click
import psutil

from flamenco_p2p import clock, routes
from flamenco_p2p.autostart import switch
from flamenco_p2p.bundled_files import standalone_folder
from flamenco_p2p.cli.addon import find_installed_blenders, remove_addon
from flamenco_p2p.cli.farm_requests import call_node
from flamenco_p2p.cli.options import yes_option
from flamenco_p2p.cli.output import confirm, print_line, print_lines, print_note
from flamenco_p2p.cli.target import TargetNode, data_dir_option, target_node
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.config import PEERS_FILE
from flamenco_p2p.data_folder import LOCK_FILE, NODE_FILE, DataFolder, cache_folder, default_folder
from flamenco_p2p.distribution.installation import installation, program_command
from flamenco_p2p.farm.errors import Conflict, FarmError, InternalError, Refused
from flamenco_p2p.farm.text import list_some
from flamenco_p2p.files.blobs.checkouts import Checkouts
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.folders import delete_folder
from flamenco_p2p.system.blender_variables import START_SCRIPTS
from flamenco_p2p.system.node_search import (
    FOR_ADDON,
    OWN_FOLDER,
    read_address,
    read_token,
    user_folder,
)

_START_TIMEOUT_S: Final = 30.0
_STOP_TIMEOUT_S: Final = 60.0
_POLL_INTERVAL_S: Final = 0.2
_UNFINISHED: Final = "under-construction,queued,active,pause-requested,paused,requeueing"


_CACHES: Final = ("blenders", "devices", "python")

# What this program writes in a data folder. `uninstall` deletes only this: people may have put
# their own files there, such as scenes, job types or delivered frames.
_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_DATABASE: Final = r"(farm|raft|homes|digests)\.db"
_SIDE: Final = r"(-wal|-shm|-journal)?"
_SHA: Final = r"[0-9a-f]{64}"
_TEMPORARY: Final = r"(flamenco-p2p-[^/]+|tmp[a-z0-9_]{8})"
_OWN: Final = re.compile(
    "|".join(
        (
            r"(address|format|program|reserve|token|node\.json|peers\.json|flamenco-p2p\.toml"
            r"|shared-folders\.json|addons-to-copy\.json|data-was-lost\.txt|write-failed"
            r"|start-options\.json|temporary|admitted\.json|provider-call"
            r"|level-wait\.json|first-networks\.json|removed-by"
            r"|built-anew-for|left-the-farm|left-farms|differs-from-the-farm)(\.old)?(\.part)?",
            rf"{_DATABASE}(\.new)?{_SIDE}",
            rf"(attic|worker/attic)/({_DATABASE}|outbox\.sqlite)\.[0-9]+{_SIDE}",
            rf"snapshots/([0-9]{{19}}\.{_SHA}\.db|unfinished){_SIDE}",
            rf"incoming/{_SHA}\.(db|part){_SIDE}",
            r"hooks/([a-z0-9_-]+|commands/running)\.json(\.part)?",
            r"logs/(node\.log(\.[0-9]+)?|last-failure\.txt)",
            rf"worker/(outbox\.sqlite{_SIDE}|(credentials|running)\.json(\.part)?)",
            rf"job-files/job-[0-9a-f]{{4}}/{_ID}",
            rf"work/(inputs/[0-9a-f]{{16}}(~[0-9]+)?|outputs/{_ID}|{_TEMPORARY})",
            r"programs/(blender-[0-9.]+|ffmpeg)-[0-9a-f]{16}",
            r"get/(linux|macos|windows)-[a-z0-9_-]+/[0-9a-f]{16}[^/]+",
            r"updates/(lock|state\.json(\.part)?|[0-9][^/]*-[0-9a-f]{16})",
            rf"job-sources/{_ID}[.0-9a-f]+\.json(\.part)?",
            rf"job-sources/fingerprints/{_SHA}[^/]*",
            rf"submitting/{_TEMPORARY}",
            rf"{START_SCRIPTS}/[0-9a-f]{{16}}(\.[0-9]+)?",
            r"shared-storage/file-store/stored/[0-9a-f]{2}/[0-9a-f]{62}",
            r"shared-storage/file-store/uploading/.+\.tmp",
            rf"shared-storage/file-store/partly/{_SHA}-[0-9]+\.(blob|parts)",
            rf"shared-storage/file-store/checkouts/{_SHA}\.json(\.new)?",
        )
    )
)


@click.command()
@data_dir_option()
def stop() -> None:
    """Stop this machine's node; its running frames are requeued."""
    node, token = _local_node("stop")
    _stop_node(node, token).release()
    print_line("This machine's node has stopped.")


@click.command()
@yes_option
@click.option("--lose-results", is_flag=True, help="Leave even if this loses results.")
@data_dir_option()
def leave(*, yes: bool, lose_results: bool) -> None:
    """Remove this machine's node from the farm.

    The farm's jobs stay on its other nodes. Only the user who runs the node can do this, on the
    machine itself.
    """
    node, token = _local_node("remove")
    print_lines(_unfinished_warning(node.data_dir))
    confirm("Remove this machine from the farm?", yes=yes)
    try:
        name = call_node(node, lambda farm: farm.call(routes.GET_CLUSTER)).farm
        call_node(node, FarmClient.leave, token, lose_results=lose_results)
    except FarmError as error:
        if lose_results or not (isinstance(error, FarmSaid) and error.answered == Conflict.status):
            raise
        raise _suggest_losing_results(error, "leave") from error
    print_line(f"This machine has left the farm “{name}”. Its `status` shows how to return.")


def _suggest_losing_results(error: FarmError, command: str) -> Refused:
    anyway = "" if FOR_ADDON in os.environ else f"To {command} anyway, add --lose-results."
    return Refused(error.problem, remedy=f"{error.remedy} {anyway}".strip())


@click.command()
@yes_option
@click.option(
    "--lose-results",
    is_flag=True,
    help="Uninstall even if this loses results or jobs that no other machine has.",
)
@data_dir_option()
def uninstall(*, yes: bool, lose_results: bool) -> None:
    """Remove flamenco-p2p and its Blender add-on from this machine.

    The farm's jobs stay on its other nodes. Delivered frames stay where they are.
    """
    target = target_node()
    if target.manager is not None:
        raise Refused(
            "Only this machine's own node can be uninstalled.", remedy="Leave out --manager."
        )
    blenders = [] if FOR_ADDON in os.environ else asyncio.run(find_installed_blenders())
    print_line("This will be deleted:")
    for line in removal_summary(target.data_dir, [str(blender.path) for blender in blenders]):
        print_line(f"  {line}")
    print_line("Your scenes, your other files and all delivered frames stay.")
    if (target.data_dir / NODE_FILE).exists() and (warning := _last_copy_warning(target.data_dir)):
        print_line(warning)
    print_lines(told := _unfinished_warning(target.data_dir))
    confirm("Remove flamenco-p2p from this machine?", yes=yes)
    has_node = (target.data_dir / NODE_FILE).exists()
    folder = _leave_and_stop(target, told, lose_results=lose_results) if has_node else None
    switch.switch_off()  # only now, as leaving may be refused
    for path in [] if folder is None else remove_data(folder):
        print_line(f"This folder stays, as it has files that flamenco-p2p did not make: {path}")
    if remove_addon(blenders):
        print_note("Some Blenders still have the add-on. Remove it in their preferences.")
    remove_caches()
    print_line(remove_program())


def _last_copy_warning(data_dir: Path) -> str:
    loss = (
        "this is the only copy of the farm's jobs, logs and settings. To keep them, let another "
        "machine join first."
    )
    is_last = None if (data_dir / PEERS_FILE).exists() else True
    if (url := read_address(data_dir)) is not None:
        with suppress(FarmError):
            node = TargetNode(data_dir, url)
            is_last = len(call_node(node, lambda farm: farm.call(routes.GET_CLUSTER)).nodes) <= 1
    if is_last is None:
        return f"If the farm has no other machine, {loss}"
    return f"The farm has no other machine: {loss}" if is_last else ""


def _unfinished_warning(data_dir: Path) -> str:
    """Name the jobs that others would go on rendering for this machine, if its node runs."""

    async def read(farm: FarmClient) -> list[str]:
        if len((await farm.call(routes.GET_CLUSTER)).nodes) <= 1:
            return []
        own, names = (await farm.needed_files([])).node, []
        for job in await farm.jobs({"status": _UNFINISHED}):
            home = (await farm.call(routes.FETCH_JOB_FILES, job["id"])).home
            if home and home.id == own:
                names.append(f"“{job['name']}”")
        return names

    if (url := read_address(data_dir)) is not None:
        with suppress(FarmError):
            if names := call_node(TargetNode(data_dir, url), read):
                return (
                    f"The remaining results of {list_some(names)} will not arrive on this machine. "
                    "Wait for them, or get them later on the farm's page, with “Download all”."
                )
    return ""


def _leave_and_stop(target: TargetNode, told: str, *, lose_results: bool) -> DataFolder:
    """Let the node copy its data to other nodes, and stop it; return its folder.

    `told`: the warning of unfinished jobs, if it was in the question.
    """
    try:
        with _running_node(target) as (node, token):
            if not told:  # the node may have been stopped
                print_lines(told := _unfinished_warning(node.data_dir))
            if told and FOR_ADDON in os.environ and not lose_results:  # its question has not told
                raise Refused(told)
            try:
                call_node(node, _leave_farm, token, lose_results=lose_results)
            except FarmError as error:
                if not lose_results:
                    raise _suggest_losing_results(error, "uninstall") from error
            return _stop_node(node, token)
    except InternalError:
        if not lose_results:
            raise
        return DataFolder(target.data_dir)


async def _leave_farm(farm: FarmClient, token: str, *, lose_results: bool) -> None:
    """Leave the farm, if it has other nodes. Raises `FarmError` if frames would be lost."""
    own = (await farm.needed_files([])).node
    for job in [] if lose_results else (await farm.call(routes.FETCH_NODE_FILES)).kept:
        lost = 0
        if job.results_bytes:
            async for page in farm.pages(routes.FETCH_JOB_OUTPUTS, job.job_id, fresh=True):
                lost += sum(not one.home and {*one.holders} <= {own} for one in page.record.outputs)
        if lost:
            raise Refused(
                f"{lost} results of “{job.name}” are on this machine only.",
                remedy=f"Get them: flamenco-p2p fetch {job.job_id}",
            )
    if len((await farm.call(routes.GET_CLUSTER)).nodes) > 1:
        await farm.leave(token, lose_results=lose_results)


@contextmanager
def _running_node(target: TargetNode) -> Iterator[tuple[TargetNode, str]]:
    """Yield this machine's node, started if necessary, and its token. Raises `InternalError`."""
    try:
        DataFolder(target.data_dir).release()
    except Conflict:
        yield _local_node("uninstall")
        return
    command = (*program_command(), "--data-dir", str(target.data_dir), "--no-worker")
    node = subprocess.Popen(  # noqa: S603 -- this program
        command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        since_s = clock.steady_s()
        while read_address(target.data_dir) is None:
            if node.poll() is not None or clock.steady_s() - since_s > _START_TIMEOUT_S:
                raise InternalError(
                    "This machine's node does not start, so it cannot copy its data elsewhere.",
                    remedy="Find the reason with `flamenco-p2p`. To uninstall anyway, add "
                    "--lose-results.",
                )
            time.sleep(_POLL_INTERVAL_S)
        yield _local_node("uninstall")
    finally:
        node.terminate()
        node.wait()


def _local_node(act: str) -> tuple[TargetNode, str]:
    """Return this user's node on this machine, and its token. Raises `Refused`."""
    target = target_node()
    token, url = read_token(target.data_dir), read_address(target.data_dir)
    if target.manager is not None or token is None or url is None:
        raise Refused(
            f"You run no node on this machine, so there is nothing to {act}.",
            remedy="Run this command on the node's machine, as its user, with its --data-dir and "
            "without --manager.",
        )
    return TargetNode(target.data_dir, url), token


def _stop_node(node: TargetNode, token: str) -> DataFolder:
    """Stop the node; return its data folder, locked.

    The request is repeated, because a node that has just left its farm restarts. Raises `Refused`.
    """
    since_s, is_ending = clock.steady_s(), False
    while True:
        try:
            return DataFolder(node.data_dir)
        except Conflict as error:
            if clock.steady_s() - since_s > _STOP_TIMEOUT_S:
                raise InternalError(
                    "This machine's node does not stop.", remedy="End its process, then try again."
                ) from error
        if not is_ending and (url := read_address(node.data_dir)) is not None:
            is_ending = _request_stop(TargetNode(node.data_dir, url), token)
        time.sleep(_POLL_INTERVAL_S)


def _request_stop(node: TargetNode, token: str) -> bool:
    """Ask the node to stop; return whether its process got a signal, which must not be repeated."""
    try:
        call_node(node, FarmClient.stop, token)
    except FarmSaid as error:
        # Version 0.1.0 lacks the request, and a node whose files were replaced may fail to load it.
        if error.answered in (404, 405, 500):
            _end_process(node.data_dir)
            return True
        if error.answered == HTTPStatus.FORBIDDEN:
            raise
    except FarmError:
        pass  # it is starting or stopping
    return False


def _end_process(data_dir: Path) -> None:
    """End the node as Ctrl+C does. Raises `Refused`: Windows could only kill it."""
    if sys.platform != "win32":
        lock, own = str((data_dir / LOCK_FILE).resolve()), psutil.Process()
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                has_lock = any(file.path == lock for file in process.open_files())
                if has_lock and "flamenco" in " ".join(process.cmdline()) and process != own:
                    process.terminate()
                    return
    raise Refused(
        "This machine's node runs an older version, which this command cannot stop.",
        remedy="Press Ctrl+C in its window, or end its process.",
    )


def removal_summary(data_dir: Path, blenders: Sequence[str]) -> Iterator[str]:
    if (data_dir / NODE_FILE).exists():
        yield f"this machine's node: its settings and its copy of the farm's data, in {data_dir}"
    if (autostart := switch.read_state()).is_on:
        yield f"what starts it by itself: {autostart.started_by}"
    for blender in blenders:
        yield f"the farm's add-on, if this Blender has it (Blender stays): {blender}"
    download = installation()
    for path in [] if download is None else download.installed_paths():
        yield f"the program: {path}"
    if (uninstaller := _windows_uninstaller()) is not None:
        yield f"the program: {uninstaller.parent}"


def remove_data(folder: DataFolder) -> list[Path]:
    """Delete a node's data and release its folder; return the folders with files that stay."""
    path = folder.path
    storage = path / "shared-storage"
    with ThreadPoolExecutor(1) as threads:
        Checkouts(storage / "jobs", BlobStore(storage / "file-store", "", threads)).remove_all()
    _delete_own_files(path, "")
    folder.release()
    _delete(path / LOCK_FILE)
    with suppress(OSError):
        path.rmdir()
    remaining = [each for each in path.rglob("*") if not each.is_dir() or each.is_symlink()]
    return sorted({each.parent for each in remaining})


def _delete_own_files(folder: Path, below: str) -> None:
    """Delete what this program has written in a folder, and folders that are empty then.

    `below`: the folder's path in the data folder, with a slash at its end, or "". A folder of this
    program may be a link to a larger disk.
    """
    for entry in list(folder.iterdir()):
        name = below + entry.name
        if is_own(name):
            _delete(entry)
        elif entry.is_dir() and not (below and entry.is_symlink()):
            _delete_own_files(entry, f"{name}/")
            with suppress(OSError):
                entry.rmdir()


def remove_program() -> str:
    """Delete the program as far as possible; return a message with the remaining steps."""
    done = "flamenco-p2p is removed from this machine."
    if (download := installation()) is not None:
        try:
            download.remove()
        except OSError as error:
            raise InternalError(
                f"{error.filename} could not be deleted: {error.strerror}.",
                remedy="Delete it yourself.",
            ) from None
        return f"{done} You can also delete the downloaded file."
    if (uninstaller := _windows_uninstaller()) is not None:
        subprocess.Popen([uninstaller, "/S"], cwd=uninstaller.anchor)  # noqa: S603 -- this program's own
        return f"{done} Its folder is deleted in a moment."
    if (folder := standalone_folder()) is not None:
        app = folder.parents[1] if folder.parent.name == "Contents" else folder
        return f"To finish, delete the program: {app}"
    return f"To finish, run: {_package_uninstall_command()}"


def _windows_uninstaller() -> Path | None:
    folder = standalone_folder()
    path = None if folder is None else folder / "uninstall.exe"
    return path if path is not None and path.exists() else None


def _package_uninstall_command() -> str:
    above = {parent.name for parent in Path(sys.prefix).parents}
    if "pipx" in above:
        return "pipx uninstall flamenco-p2p"
    if {"uv", "tools"} <= above:
        return "uv tool uninstall flamenco-p2p"
    is_windows = sys.platform == "win32"
    if Path(sys.prefix).name == ".flamenco-p2p":  # the command from `/get` made it for this program
        remove = "Remove-Item -Recurse -LiteralPath" if is_windows else "rm -r"
        return f"{remove} {_quoted(sys.prefix)}"
    return f"{'& ' if is_windows else ''}{_quoted(sys.executable)} -m pip uninstall flamenco-p2p"


def _quoted(path: str) -> str:
    """Return a path as one word for the shell; on Windows, for PowerShell."""
    return "'" + path.replace("'", "''") + "'" if sys.platform == "win32" else shlex.quote(path)


def remove_caches() -> None:
    """Delete the caches, but not the folders of other machines' nodes beside them."""
    caches = cache_folder()
    for path in [*(caches / name for name in _CACHES), *caches.glob("*.db*")]:
        _delete(path)
    _delete(user_folder(os.environ) / START_SCRIPTS)
    with suppress(OSError):
        caches.rmdir()
    with suppress(OSError):  # it may contain the program, or the data of other nodes
        if (shared := default_folder().parent).name == OWN_FOLDER:
            shared.rmdir()


def _delete(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        delete_folder(str(path))
    else:
        path.unlink(missing_ok=True)


def is_own(path: str) -> bool:
    """Return whether this program has written a file or a whole folder, by its relative path."""
    return _OWN.fullmatch(path) is not None
