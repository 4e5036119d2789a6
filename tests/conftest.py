"""Checks for every test: the event loop never blocks, and nothing stays running.

Tests that need a missing program are skipped; with CI=true no test may be skipped.
"""

import asyncio
import ctypes
import gc
import os
import shutil
import signal
import socket
import sys
import traceback
from collections.abc import Generator, Iterator

import blockbuster.blockbuster as watched_calls
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from xdist import is_xdist_worker

from flamenco_p2p.cluster.persistence import disk_reserve
from tests.integration.network.lab.namespaces import leave_the_machines_network
from tests.support import forked_children, forks
from tests.support.leftovers import IN_WINE, leaving_nothing_behind
from tests.support.versions import embedded_version, installed_version, numbers

ONLY_ROOT_INSTALLS = {
    "chromium-headless-shell": "Chromium",
    "blender": "Blender",
    "mosquitto": "An MQTT broker (mosquitto)",
    "Xvfb": "An X server without a screen (Xvfb)",
    "dbus-daemon": "A D-Bus daemon (dbus-daemon)",
}

# Neither chance nor the speed and load of this machine must fail a test.
settings.register_profile(
    "any machine", settings.default, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.register_profile("seeded", settings.get_profile("any machine"), derandomize=True)
settings.load_profile("seeded")


gc.set_threshold(200_000, 20, 50)  # this saves a third of the collection of tests
# Else Blender's threads that simulate cloth spin, for seconds on a busy machine.
os.environ["OMP_WAIT_POLICY"] = "passive"
disk_reserve.SIZE_BYTES //= 8  # else the folders of a thousand nodes take 20 GB
if IN_WINE:  # else the first Blender starts the desktop, which keeps its error stream open
    ctypes.windll.user32.GetDesktopWindow()


def pytest_configure(config: pytest.Config) -> None:
    """Let signals reach the programs that tests start, also in the background or under `nohup`."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)  # programs do not inherit a handler
    # On Windows, zeroconf leaves the sockets of its goodbyes to the garbage collector.
    unclosed = "unclosed transport <_ProactorDatagramTransport closing fd=-1"
    config.addinivalue_line("filterwarnings", f"ignore:{unclosed}:ResourceWarning")


def pytest_xdist_setupnodes() -> None:
    """Let all workers share the servers of forks."""
    if sys.platform == "linux":
        forks.prepare_servers()


def pytest_sessionstart(session: pytest.Session) -> None:
    """Give a worker of pytest-xdist its own ports.

    A node keeps calling the port of one that has stopped. If a node of another test gets that
    port, the unused farm joins the other one, as it should.
    """
    if is_xdist_worker(session) and not os.environ.get("FLAMENCO_TEST_URL"):
        leave_the_machines_network()


@pytest.hookimpl(wrapper=True)
def pytest_report_to_serializable() -> Generator[None, object, object]:
    """Escape the surrogates of undecodable file names, at which pytest-xdist would crash."""
    return _escaped((yield))


def _escaped(value: object) -> object:
    match value:
        case str():
            return value.encode(errors="backslashreplace").decode()
        case dict():
            return {_escaped(key): _escaped(one) for key, one in value.items()}
        case list() | tuple():
            return type(value)(map(_escaped, value))
    return value


def pytest_collection() -> None:
    """Run a first property while objects are few: Hypothesis would search all of them."""
    given(st.none())(lambda _: None)()


@pytest.fixture(scope="session", autouse=True)
def _forked_children() -> None:
    """Let the children for the compiler, scans and inventories start at once."""
    forked_children.start_server()
    forked_children.fork_children()


@pytest.fixture
def new_children(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start the children for the compiler and scans as usual."""
    monkeypatch.delenv(forked_children.SERVER, raising=False)


# --- the event loop does not block


class BlockingError(watched_calls.BlockingError):
    """Remembers that it was raised, as the blocking code may catch it."""

    raised: list[str] = []  # noqa: RUF012 -- each test empties it

    def __init__(self, func: str) -> None:
        super().__init__(func)
        frames = [f for f in traceback.extract_stack() if "flamenco_p2p" in f.filename]
        place = f" ({frames[-1].filename}:{frames[-1].lineno})" if frames else ""
        self.raised.append(f"{func}{place}")


def _watched_in_loops(modules, excluded, function, *more, watch=watched_calls._wrap_blocking):
    """Ask `blockbuster` only about our code's calls in a loop; it is slow to pass the others."""
    watched, folders = watch(modules, excluded, function, *more), tuple(modules)

    def call(*args, **named):
        is_suspect = asyncio._get_running_loop() and _has_caller_in(folders)
        return (watched if is_suspect else function)(*args, **named)

    return call


def _has_caller_in(folders: tuple[str, ...]) -> bool:
    frame = sys._getframe()
    while frame and not frame.f_code.co_filename.startswith(folders):
        frame = frame.f_back
    return frame is not None


@pytest.fixture(scope="session", autouse=True)
def _watch_event_loops() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(watched_calls, "_wrap_blocking", _watched_in_loops)
        patch.setattr(watched_calls, "BlockingError", BlockingError)
        with watched_calls.blockbuster_ctx(["flamenco_p2p"]) as watch:
            for function in watch.functions.values():
                function.can_block_in("/logging/__init__.py", "emit")
                # As `Popen` does, a `Fork` waits for its start.
                function.can_block_in(
                    "/tests/support/forks/__init__.py", ("_execute_child", "poll")
                )
            # shutil looks up the abilities of functions in `os`; the watched ones still have them.
            for able in (os.supports_follow_symlinks, os.supports_dir_fd, os.supports_fd):
                able.update(
                    getattr(os, function.func_name)
                    for function in watch.functions.values()
                    if function.original_func in able
                )
            yield


@pytest.fixture(autouse=True)
def _the_event_loop_never_blocks() -> Iterator[None]:
    """Fail a test in which our code blocked an event loop: with a file, SQLite, a lock, `sleep`."""
    BlockingError.raised.clear()
    yield
    assert not BlockingError.raised, f"the event loop was blocked by {BlockingError.raised}"


# --- nothing is left behind


@pytest.fixture(autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Fail a test that leaves something running."""
    with leaving_nothing_behind():
        yield


# --- what may be skipped


def _does_not_apply(item: pytest.Item) -> bool:
    return any(_excludes(marker, item.config) for marker in item.iter_markers())


def _excludes(marker: pytest.Mark, config: pytest.Config) -> bool:
    match marker.name:
        case "linux":
            return sys.platform != "linux"
        case "posix":
            return sys.platform == "win32"
        case "not_in_wine":
            return IN_WINE
        case "bpy":
            return embedded_version() < numbers(*marker.args)
        case "real_blender":
            return installed_version() < (5,)
        case "long":
            return "long" not in config.option.markexpr
    return False


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Skip tests whose program is missing and can only be installed by root; order the others."""
    if others := set(filter(_does_not_apply, items)):
        config.hook.pytest_deselected(items=[*others])
        items[:] = [item for item in items if item not in others]
    for program, name in ONLY_ROOT_INSTALLS.items():
        if shutil.which(program) or shutil.which(program, path="/usr/sbin:/usr/local/sbin"):
            continue
        for item in items:
            if item.get_closest_marker(program) is not None:
                item.add_marker(pytest.mark.skip(reason=f"{name} is not installed"))
    # Files that start Blender take longest. They begin first, so that all cores end together.
    with_blender = {item.path for item in items if item.get_closest_marker("blender") is not None}
    items.sort(key=lambda item: item.path not in with_blender)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Fail skipped tests if CI=true."""
    report = yield
    if report.skipped and not hasattr(report, "wasxfail") and os.environ.get("CI") == "true":
        report.outcome = "failed"
        report.longrepr = f"skipped, which CI=true forbids: {report.longrepr}"
    return report


@pytest.fixture
def free_port() -> int:
    """Return an unused port of this machine."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port
