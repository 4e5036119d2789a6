"""Runs this machine's node until it is told to stop: its settings, log, signals and restarts."""

import asyncio
import logging
import socket
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import urlsplit

import click
from msgspec.structs import replace

from flamenco_p2p import __version__, clock
from flamenco_p2p.cli.errors import EXIT_INTERNAL_ERROR, find_farm_error
from flamenco_p2p.cli.node.log_setup import LEVELS, node_log
from flamenco_p2p.cli.node.signals import StopSignals, wake_loop_on_signals
from flamenco_p2p.cli.output import print_line, print_lines, print_note
from flamenco_p2p.cluster.persistence.disk_reserve import DiskReserve
from flamenco_p2p.cluster.persistence.recovery import LEFT_FARM_MARK
from flamenco_p2p.common.errors import Conflict, FarmError, NodeRestarting, Refused
from flamenco_p2p.common.machine.node_search import (
    OWN_FOLDER,
    SUBFOLDER,
    data_folder_in,
    read_address,
)
from flamenco_p2p.common.machine.own_names import DATA_FOLDER
from flamenco_p2p.common.text import list_some
from flamenco_p2p.common.units import describe_duration, parse_duration
from flamenco_p2p.config import (
    ALL_INTERFACES,
    FILE_NAME,
    Config,
    load_config,
    secrets_withheld,
    write_template,
)
from flamenco_p2p.data_folder import (
    LOCK_FILE,
    NODE_FILE,
    DataFolder,
    default_folder,
    remedy_for_volume,
    was_on_this_computer,
)
from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.distribution.installation import installed_command, shortcuts_to, users_place
from flamenco_p2p.farm.cluster import ClusterView, NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.software import UpdateOrder
from flamenco_p2p.features.provider.rules import distinct_name, why_alone
from flamenco_p2p.features.removal.rules import RemovalOrder
from flamenco_p2p.features.software import supervisor
from flamenco_p2p.features.software.updates import delete_unused_builds, read_state
from flamenco_p2p.library.target import NodeNotResponding
from flamenco_p2p.rules.cluster.network_interfaces import why_unreachable
from flamenco_p2p.rules.network_obstacles import for_foreign_networks
from flamenco_p2p.store.migrations.folder_marks import add_missing_marks
from flamenco_p2p.system import disk, networks, resources
from flamenco_p2p.system.background import background
from flamenco_p2p.system.errors import is_disk_full
from flamenco_p2p.system.tools import continue_without_window

if TYPE_CHECKING:
    from flamenco_p2p.node import RunningNode

log = logging.getLogger(__name__)

MAX_FAILED_STARTS = 3
EXIT_NO_FARM = 69  # `EX_UNAVAILABLE`: a temporary node could not work for the farm
STABLE_AFTER_S = 10 * 60.0
_FARM_WAIT_S = 15.0
_TEMPORARY_MARK = "temporary"
_OTHER_START_S = 60.0
_ANSWER_S = 12.0  # a node that starts may hold a request for ten seconds


class RestartLimit:
    """Lets a node restart often over months, but not one that always fails soon after its start."""

    def __init__(self, now_s: float) -> None:
        self._began_s = now_s
        self._failed_starts = 0

    def allows_restart(self, now_s: float) -> bool:
        ran_well = now_s - self._began_s >= STABLE_AFTER_S
        self._failed_starts = 0 if ran_well else self._failed_starts + 1
        self._began_s = now_s
        return self._failed_starts < MAX_FAILED_STARTS


def as_settings(flags: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the node's flags to settings; flags that were not given are None or missing."""
    settings = dict(flags)
    if settings["solo"] and settings["join"]:
        raise click.UsageError(
            "Use either --solo or --join: one creates a farm, the other joins one."
        )
    if settings["once"] and settings["no_worker"]:
        raise click.UsageError("Use either --once or --no-worker: only a worker can do a task.")
    settings["worker"] = False if settings.pop("no_worker") else None
    settings["discovery"] = False if settings.pop("no_discovery") else None
    for key in ("once", "solo", "join"):
        settings[key] = settings[key] or None
    if not settings.get("temporary"):
        settings.pop("temporary", None)
    return settings


def lasting_options(flags: Mapping[str, Any]) -> list[str]:
    """Return the options that give a later start the settings of `as_settings`, except --once."""
    keys = ("name", "farm", "host", "port")
    options = [f"--{key}={flags[key]}" for key in keys if flags.get(key) is not None]
    options += [f"--join={host}" for host in flags.get("join") or ()]
    options += ["--solo"] if flags.get("solo") else []
    options += [f"--no-{key}" for key in ("discovery", "worker") if flags.get(key) is False]
    return [option for option in options if option.isprintable()]  # the node ignores the others


def run(
    data_dir: Path, flags: Mapping[str, Any], *, open_page: bool, autostarted: bool = False
) -> int:
    """Run a node with this data folder; return its exit status.

    `open_page`: also open the farm's page; if the node runs already, only do that. `autostarted`:
    the system starts the node, not a person. Raises `FarmError` if the node cannot start.
    """
    if autostarted and continue_without_window():
        return 0
    resources.share_one_heap()
    until_s = clock.steady_s() + _OTHER_START_S
    with StopSignals() as signals:
        start = _Start(data_dir, flags, signals, by_hand=not autostarted)
        while True:
            try:
                return _run_with_updates(start, open_page=open_page)
            except Conflict as conflict:
                if autostarted:  # its user was faster
                    print_line(conflict.problem)
                    return 0
                url = _responding_url(data_dir)
                if not open_page or clock.steady_s() > until_s:
                    raise
            if url is not None:
                print_line(f"This machine's node is running already. Its page: {url}")
                return click.launch(url)
            time.sleep(0.25)  # the other node is starting or stopping
            if signals.received:
                return 0


def _responding_url(data_dir: Path) -> str | None:
    """Return the address of a folder's node; None if it has none. Raises `NodeNotResponding`."""
    if (url := read_address(data_dir)) is None:
        return None
    address = urlsplit(url)
    try:
        with socket.create_connection((address.hostname, address.port or 80), _ANSWER_S) as node:
            # The system also accepts connections for a frozen process.
            node.sendall(f"GET /api/v3/version HTTP/1.0\r\nHost: {address.netloc}\r\n\r\n".encode())
            return url if node.recv(4096) else None
    except TimeoutError:
        raise NodeNotResponding from None
    except OSError:
        return None


class _Start(NamedTuple):
    """How the process was started; this stays the same through restarts."""

    data_dir: Path
    flags: Mapping[str, Any]
    signals: StopSignals
    by_hand: bool


class _Update(NamedTuple):
    """The node has ended for another version. `options`: what that needs to take its place."""

    order: UpdateOrder | None  # None: the former version, which the data folder names already
    options: tuple[str, ...]


def _run_with_updates(start: _Start, *, open_page: bool) -> int:
    """Run the node; from its first update on, supervise it."""
    data_dir, signals = start.data_dir, start.signals
    is_supervised = supervisor.is_supervised()
    if not is_supervised and read_state(data_dir).canary is not None:
        return supervisor.supervise(data_dir, sys.argv[1:], signals)
    end = _run_with_restarts(start, open_page=open_page, is_supervised=is_supervised)
    if isinstance(end, int):
        if end != EXIT_INTERNAL_ERROR:
            supervisor.note_orderly_end(data_dir)
        print_line("The node has stopped.")
        return end
    if end.order is None:
        print_line("The node restarts with its former version.")
    else:
        print_line(f"The node restarts with version {end.order.build.version}.")
        supervisor.begin_canary(data_dir, end.order)
    if is_supervised:
        return 0 if signals.received else supervisor.EXIT_FOR_UPDATE
    arguments = [one for one in sys.argv[1:] if one != "--open"]
    return supervisor.supervise(data_dir, [*arguments, *end.options], signals)


def _run_with_restarts(start: _Start, *, open_page: bool, is_supervised: bool) -> _Update | int:
    data_dir, flags, signals, by_hand = start
    with secrets_withheld() as environ, open_data_folder(data_dir) as folder:
        if not is_supervised:  # a supervisor may run from a former version
            delete_unused_builds(data_dir)
        folder.write_start_options(lasting_options(flags))
        settings = load_config(data_dir, environ, flags)
        config = replace(
            settings.config, started_by_hand=by_hand, returns=by_hand and bool(flags.get("join"))
        )
        warnings = [*settings.warnings]
        check_temporary(config, flags, data_dir)
        if config.temporary:
            config = replace(config, name=distinct_name(config.name, folder.identity().node))
        if config.log_level not in LEVELS:
            warnings.append(
                f"“{config.log_level}” is no log level. Use one of {', '.join(LEVELS)}."
            )
        for warning in warnings:
            print_note(f"Note: {warning}")
        with node_log(data_dir, config.log_level) as log_file:
            for warning in warnings:
                log.info("%s", warning)  # a service has no terminal
            starts = RestartLimit(clock.steady_s())
            while isinstance(
                end := _run_until_exit(config, folder, log_file, signals, open_page=open_page),
                FarmError,
            ):
                open_page, config = False, replace(config, returns=False)
                print_note(str(end))
                if signals.received:
                    return 0
                if not starts.allows_restart(clock.steady_s()):
                    raise end
                print_note("The node restarts.")
        if isinstance(end, RemovalOrder):
            from flamenco_p2p.cli.node.removal_for_page import remove_and_report

            supervisor.note_orderly_end(data_dir)
            remove_and_report(folder, end)
            return 0
    return end


@contextmanager
def open_data_folder(data_dir: Path) -> Iterator[DataFolder]:
    """Lock the data folder, and create its settings file if missing. Raises `Refused`."""
    try:
        _check_new_subfolder(data_dir)
        _refuse_folders_with_names_of_files(data_dir)
        DiskReserve(data_dir).make_room_for_start()
        adopt_data_folder(data_dir)
        folder = DataFolder(data_dir)
        add_missing_marks(data_dir)
        folder.write_start_command(installed_command())
        write_template(data_dir)
    except OSError as error:
        raise _unusable(data_dir, error) from None
    try:
        yield folder
    except OSError as error:
        if is_disk_full(error):
            raise _unusable(data_dir, error) from None
        raise
    finally:
        folder.release()


def _check_new_subfolder(data_dir: Path) -> None:
    """Say that the node avoids the named folder. Raises `Refused` rather than ignore settings."""
    named = data_dir.parent
    if data_dir.name != SUBFOLDER or (data_dir / FILE_NAME).exists():
        return
    if data_folder_in(named) != data_dir:  # a person has chosen this name
        return
    if (named / FILE_NAME).is_file():
        raise Refused(
            f"The folder {named} has other files besides the node's settings.",
            remedy=f"Create the folder {data_dir}, and move {FILE_NAME} into it.",
        )
    print_note(f"Note: the node keeps its data apart from other files, in {data_dir}.")
    if (named / "job-types").is_dir():
        print_note("Note: move the folder job-types there, if the node should offer its job types.")


def _refuse_folders_with_names_of_files(data_dir: Path) -> None:
    """The node would take such a folder for one of its marks, or fail to replace it."""
    for path in data_dir.glob("*"):
        if path.name != _TEMPORARY_MARK and DATA_FOLDER.has_file(path.name) and path.is_dir():
            raise Refused(
                f"The node needs the name of the folder {path} for a file of its own.",
                remedy="Rename that folder, or move it out of the data folder.",
            )


def adopt_data_folder(folder: Path) -> None:
    """Take over the folder of an earlier system, if this is the default one and does not exist.

    The default folder has its own name under each system, as machines may share a home folder.
    """
    if folder.exists() or folder.parent.name != OWN_FOLDER or folder != default_folder():
        return
    for path in sorted(folder.parent.glob(f"*/{NODE_FILE}")):
        if was_on_this_computer(path.parent) and not _is_in_use(path.parent):
            disk.replace(path.parent, folder)
            print_note("This computer's node continues with the data of the earlier system.")
            return


def _is_in_use(folder: Path) -> bool:
    """Return whether a node runs there, such as that of the host of a container."""
    file = (folder / LOCK_FILE).open("a+b")
    try:
        return not disk.lock(file)
    finally:
        disk.unlock(file)


def check_temporary(config: Config, flags: Mapping[str, Any], data_dir: Path) -> None:
    """Refuse a temporary node that could not work, or would harm a farm; else mark its folder."""
    mark = data_dir / _TEMPORARY_MARK
    is_marked = mark.is_file() and not mark.stat().st_size  # else it is a person's
    if not config.temporary:
        if flags.get("leave_after") or flags.get("warning_url"):
            raise Refused(
                "--leave-after and --warning-url are for temporary nodes.",
                remedy="Add --temporary.",
            )
        if is_marked:
            # Its copy of the farm's data lacks the secrets, so it joins anew and gets a whole one.
            (data_dir / LEFT_FARM_MARK).touch()
            mark.unlink()
        return
    if not config.worker:
        raise Refused(
            "A temporary node is only there to render.",
            remedy="Leave out --no-worker, or correct the setting that forbids rendering.",
        )
    if config.solo or not (config.discovery or config.join):
        raise Refused(
            "A temporary node needs a farm to join.",
            remedy="Name one of its machines with --join HOST, and leave out --solo.",
        )
    if (data_dir / "farm.db").exists() and not is_marked:
        raise Refused(  # the farm may count on its vote and its copies
            f"The data folder {data_dir} belongs to a permanent node.",
            remedy="Give the temporary one a folder of its own with --data-dir.",
        )
    mark.touch()


def _unusable(data_dir: Path, error: OSError) -> Refused:
    remedy = "Choose another one with --data-dir."
    if is_disk_full(error):
        remedy = "Free some space on its disk."
    elif isinstance(error, PermissionError):
        remedy = remedy_for_volume() or remedy
    return Refused(f"The data folder {data_dir} cannot be used: {error.strerror}.", remedy=remedy)


def _run_until_exit(
    config: Config, folder: DataFolder, log_file: Path, signals: StopSignals, *, open_page: bool
) -> FarmError | RemovalOrder | _Update | int:
    """Run the node; return its exit status, or the error after which it has to restart."""
    try:
        return asyncio.run(_run_node(config, folder, log_file, signals, open_page=open_page))
    except Exception as error:
        if not isinstance(cause := find_farm_error(error), NodeRestarting):
            raise
        return cause


@asynccontextmanager
async def _stoppable_node(
    config: Config, folder: DataFolder, signals: StopSignals
) -> AsyncIterator[RunningNode]:
    """Run a node for which a signal and the command `stop` are the same, until it has ended."""
    from flamenco_p2p.node import running_node  # a supervisor would keep it in memory

    soon = asyncio.get_running_loop().call_soon_threadsafe
    with ExitStack() as until_end:
        async with running_node(config, folder) as node:
            until_end.enter_context(signals.calling(lambda _: soon(node.stop_requested.set)))
            yield node
    if node.stop_requested.is_set():
        signals.received = True


async def _run_node(
    config: Config, folder: DataFolder, log_file: Path, signals: StopSignals, *, open_page: bool
) -> FarmError | RemovalOrder | _Update | int:
    wake_loop_on_signals()
    await asyncio.to_thread(_complete_installation)  # before any hint names its command
    async with _stoppable_node(config, folder, signals) as node:
        print_lines(*_startup_lines(config, node, folder.path, log_file))
        if open_page and not signals.received:  # a browser may only return when it is closed
            Thread(target=click.launch, args=[node.url], daemon=True).start()
        async with background(_introduce(config, node)) as group:
            stop = group.create_task(node.stop_requested.wait())
            ends: list[asyncio.Future[Any]] = [stop, node.fatal_error, node.update]
            ends += [node.worker.node_exit_status] if node.worker else []
            ends += [node.temporary.reason] if node.temporary else []
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            stop.cancel()
        if (order := await node.removal.order()) is not None:
            return order
        if node.fatal_error.done():
            return node.fatal_error.result()
        if node.worker is not None and node.worker.node_exit_status.done():
            return node.worker.node_exit_status.result()
        if node.temporary is not None and node.temporary.reason.done():
            if isinstance(reason := node.temporary.reason.result(), FarmError):
                print_note(str(reason))
                return EXIT_NO_FARM
            print_line(f"Leaving the farm: {reason}.")
            return 0
        if signals.received or not node.update.done():
            again = " Press Ctrl+C again to stop at once, without saving the newest ones."
            print_note(f"Stopping; running frames are requeued.{again if signals.received else ''}")
    if signals.received:
        return 0
    options = () if config.port == node.port else (f"--port={node.port}",)
    return _Update(node.update.result(), options)


def _startup_lines(
    config: Config, node: RunningNode, data_dir: Path, log_file: Path
) -> Iterator[str]:
    yield f"flamenco-p2p {__version__}: node “{config.name}”"
    yield f"  on this machine  {node.url}"
    for each in networks.interfaces() if config.host in ALL_INTERFACES else ():
        if each.up and not (each.loopback or each.is_tunnel or each.network.is_link_local):
            address = f"[{each.address}]" if each.is_ipv6 else each.address
            yield f"  on the network   http://{address}:{node.port}"
    if node.port_was_taken:
        yield f"  note             port {config.port} is taken, so this node uses {node.port}"
    if config.temporary:
        idle = describe_duration(parse_duration(config.leave_after))
        yield f"  temporary        it leaves after {idle} without work"
    yield f"  data folder      {data_dir}"
    if data_dir.is_relative_to(tempfile.gettempdir()) and not config.temporary:
        yield "                   Systems delete such folders! Choose another one with --data-dir."
    yield f"  log              {log_file}"


def _complete_installation() -> None:
    """Add the command and the menu entry of a downloaded program, if its installer could not."""
    if (shortcuts := shortcuts_to(users_place())) is not None:
        try:
            shortcuts.write()
        except OSError as error:
            log.warning("could not add a command and a menu entry for this program: %s", error)


async def _introduce(config: Config, node: RunningNode) -> None:
    """Print which farm the node belongs to, its programs, and how a fetch of Blender goes."""
    manager = await node.cluster.wait_for_manager(_FARM_WAIT_S)
    if config.temporary and manager is None:
        why = why_alone(node.cluster.view(), config.join)
        print_line(f"  farm             none yet. {why}", is_for_other_machine=True)
        await node.cluster.wait_for_manager(None)
    host = "" if config.temporary else config.host  # nobody joins a temporary node
    view = node.cluster.view()
    line = farm_line(view, node.cluster.other_nodes(), config.join, host)
    print_line(f"  farm             {line}", is_for_other_machine=bool(view.refusals))
    if (closed := for_foreign_networks(view.foreign_networks)) and not config.temporary:
        print_line(f"  trust            {closed.details} {closed.remedy}")
    if node.worker is None:
        print_line("  programs         not needed: this machine does not render")
    else:
        programs = await asyncio.shield(node.worker.programs)
        may_fetch = not programs.blenders and await asyncio.to_thread(blender_wheel.is_asked_for)
        for sentence in programs.describe(may_fetch=may_fetch):
            print_line(f"  programs         {sentence}")
    print_line("Submit a scene with `flamenco-p2p submit FILE.blend`. Stop with Ctrl+C.")
    while True:
        print_line(await node.blender_news.get())


def farm_line(
    view: ClusterView, others: Sequence[NodeView], join: Sequence[str], host: str = ""
) -> str:
    """`join`: the machines that the node was told to join. `host`: where it listens."""
    if online := [node for node in others if node.online]:
        manager = next((f"“{one.name}”" for one in online if one.id == view.manager), None)
        names = list_some([node.name for node in online])
        return f"“{view.farm}”, with {names}; {manager or 'this machine'} manages it"
    if view.refusals:
        return f"“{view.farm}”, alone. {view.refusals[0]}"
    if view.strangers:
        other = view.strangers[0]
        return (
            f"“{view.farm}”, alone. Another farm, “{other.name}”, is at {other.url}. To become "
            f"part of it: flamenco-p2p accept {format_id(other.farm)[:8]}"
        )
    if others:
        return f"“{view.farm}”, whose other machines cannot be reached"
    if join:
        return f"“{view.farm}”, alone until a node answers at {', '.join(join)}"
    if why := why_unreachable(host):
        return f"“{view.farm}”, alone. {why}"
    return f"“{view.farm}”, alone until other machines start flamenco-p2p"
