"""The versions of this program on this machine: which one runs, and who may update it.

Updates are in the data folder, and the installed program is never changed: it hands over to the
version that `state.json` names. Replacing this one file is the only step that changes what runs, so
there is a working program whenever a machine is switched off. All functions block.

Every later version reads and writes this file for the installed one: only add fields with defaults.
"""

import functools
import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec import Struct

from flamenco_p2p import __version__, data_folder
from flamenco_p2p.bundled_files import (
    INSTALLED_PYTHON_VARIABLE,
    installed_python,
    is_in_image,
    standalone_folder,
    was_replaced,
    with_this_console,
)
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.machine.own_folders import delete_tree, own_folders_in
from flamenco_p2p.common.machine.program_folder import COMMITTED_FILE, python_in, version_in
from flamenco_p2p.common.machine.program_folder import PYTHON_FILE as PYTHON_FILE
from flamenco_p2p.common.versions import Rank, version_key
from flamenco_p2p.distribution import service
from flamenco_p2p.distribution.archives import wheel_contents
from flamenco_p2p.farm.software import Build, UpdateFailure, UpdateOrder
from flamenco_p2p.features.software.rules import rank
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.system.tools import text_of

if TYPE_CHECKING:
    from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.config import Config

FOLDER: Final = "updates"
STATE_FILE: Final = "state.json"
INSTALLED_VARIABLE: Final = "_FLAMENCO_P2P_INSTALLED"
"""The package of the installed program, once it has handed over."""

PACKAGE: Final = Path(__file__).parents[2]
BROUGHT_PYTHON: Final = "python-"
"""With its version, this names the folder of a Python that an update has brought."""

_INSTALLERS: Final = frozenset(("pip", "setuptools", "wheel"))
_MARKS_OF_TOOLS: Final = ("pipx_metadata.json", "uv-receipt.toml")
_NOT_OF_THE_BUILD: Final = ("/_version.py", f"/{COMMITTED_FILE}")
_READING: Final = Lock()  # else each repeated question would read all files, and slow the first
RESTART: Final = "Its program was replaced: restart flamenco-p2p there."


class Canary(Struct, frozen=True, kw_only=True):
    """A new version under test. `starts`: counted since its last clean shutdown.

    `former_formats`: the `data_formats` of the version before it.
    """

    order: UpdateOrder
    starts: int = 0
    has_joined: bool = False
    former_formats: str = ""


class FormerVersion(Struct, frozen=True, kw_only=True):
    """The version before an update, with its `data_formats`."""

    build: Build | None  # None: the installed version
    formats: str = ""


class UpdateState(Struct, frozen=True, kw_only=True):
    current: Build | None = None  # it has passed its canary period; None: the installed version
    canary: Canary | None = msgspec.field(default=None, name="trial")
    failure: UpdateFailure | None = None
    installed: int = 0  # the `installation_mark` at the time of the update
    former: FormerVersion | None = msgspec.field(default=None, name="way_back")  # of `current`


def read_state(data_dir: Path) -> UpdateState:
    """Return which version runs with this data folder, without those that no longer count."""
    if (state := read_json(data_dir / FOLDER / STATE_FILE, UpdateState)) is None:
        return UpdateState()
    mark = installation_mark()

    def counts(build: Build) -> bool:
        """A version that a person has installed since then wins, unless it is older."""
        folder = build_folder(data_dir, build)
        if not (folder / PACKAGE.name / "__init__.py").is_file():
            return False
        if not _has_its_python(data_dir, folder):
            return False
        installed = _installed_rank(installed_package())
        return rank(build) > installed or (rank(build) == installed and mark == state.installed)

    def is_there(former: FormerVersion) -> bool:
        return mark == state.installed if former.build is None else counts(former.build)

    current = state.current if state.current and counts(state.current) else None
    return UpdateState(
        current=current,
        former=state.former if current and state.former and is_there(state.former) else None,
        canary=state.canary if state.canary and counts(state.canary.order.build) else None,
        failure=state.failure if mark == state.installed else None,
        installed=state.installed,
    )


def _has_its_python(data_dir: Path, update: Path) -> bool:
    if (brought := brought_python(data_dir, update)) is not None:
        return python_in(brought) is not None
    return text_of(update / PYTHON_FILE) in ("", installed_python().cache_tag)


def write_state(data_dir: Path, state: UpdateState) -> None:
    marked = msgspec.structs.replace(state, installed=installation_mark())
    write_atomically(data_dir / FOLDER / STATE_FILE, msgspec.json.encode(marked))


def delete_unused_builds(data_dir: Path) -> None:
    if not (data_dir / FOLDER).is_dir():
        return
    state = read_state(data_dir)
    tried = state.canary.order.build if state.canary else None
    used = filter(None, (state.current, tried, state.former.build if state.former else None))
    builds = [PACKAGE.parent, *(build_folder(data_dir, one) for one in used)]
    pythons = filter(None, (brought_python(data_dir, one) for one in builds))
    kept = {one.name for one in (*builds, *pythons)}
    for folder in own_folders_in(data_dir / FOLDER):
        if folder.name not in kept:
            delete_tree(folder, ignore_errors=True)


def build_folder(data_dir: Path, build: Build) -> Path:
    return data_dir / FOLDER / f"{build.version}-{build.id}"


def is_running(build: Build) -> bool:
    """Return whether this process runs from the folder of a version."""
    return PACKAGE.parent.name == build_folder(Path(), build).name


def running_update() -> Path | None:
    """Return the folder of the update that runs; None if the installed version runs."""
    return None if installed_package() == PACKAGE else PACKAGE.parent


def installed_package() -> Path:
    """Return the package of the installed program, also while a newer version runs."""
    return Path(os.environ.get(INSTALLED_VARIABLE) or PACKAGE)


def installation_mark() -> int:
    """Return a number that changes when a person installs the program again."""
    try:
        status = (installed_package() / "__init__.py").stat()
    except OSError:
        return 0
    return (status.st_mtime_ns + status.st_ino) % 2**63  # all downloads have the same times


@functools.cache
def _installed_rank(package: Path) -> Rank:
    return version_key(_version_of(package)), committed_s(package)


def _version_of(package: Path) -> str:
    return __version__ if package == PACKAGE else version_in(package) or __version__


def former_version(former: FormerVersion) -> str:
    return _version_of(installed_package()) if former.build is None else former.build.version


@functools.cache
def data_formats() -> str:
    """Return a text that is equal for two versions if each can read the other's data folder."""
    from flamenco_p2p.store import database, tables  # commands do not need them

    formats = {kind: database.newest_version(kind) for kind in database.LOCAL_KINDS}
    formats |= {"farm": tables.FORMAT, "folder": data_folder.FORMAT}
    return " ".join(f"{kind}:{number}" for kind, number in sorted(formats.items()))


def committed_s(package: Path = PACKAGE) -> int:
    """Return the time of the commit from which a package was made; 0 if it is unknown."""
    with suppress(OSError, ValueError):
        if (package / COMMITTED_FILE).exists():
            return int((package / COMMITTED_FILE).read_text("ascii"))
        if (checkout := package.parents[1] / ".git").exists():
            command = ("git", "--git-dir", str(checkout), "log", "-1", "--format=%ct")
            return int(subprocess.run(command, capture_output=True, check=False).stdout)  # noqa: S603
    return 0


def brought_python(data_dir: Path, update: Path) -> Path | None:
    """Return the folder of the Python on which an update runs; None for the installed Python."""
    name = text_of(update / PYTHON_FILE)
    return data_dir / FOLDER / name if name.startswith(BROUGHT_PYTHON) else None


def command_for(
    data_dir: Path, folder: Path | None, arguments: Sequence[str]
) -> tuple[list[str], dict[str, str]]:
    """Return the command and the environment that run the version in a folder, on its Python.

    None: the installed version. The programs that it starts import the same one.
    """
    installed = installed_python()
    python, own_variables = [installed.executable, *installed.options], installed.variables
    if folder and (brought := brought_python(data_dir, folder)) and (found := python_in(brought)):
        python, own_variables = [with_this_console(str(found)), "-s"], {}
    variables = {key: value for key, value in os.environ.items() if not key.startswith("PYTHON")}
    variables |= own_variables
    if paths := [*filter(None, (str(folder or ""), variables.pop("PYTHONPATH", "")))]:
        variables["PYTHONPATH"] = os.pathsep.join(paths)
    variables[INSTALLED_VARIABLE] = str(installed_package())
    variables[INSTALLED_PYTHON_VARIABLE] = json.dumps(installed._asdict())
    return [*python, "-P", "-m", f"{PACKAGE.name}.cli", *arguments], variables


def running_build() -> Build | None:
    """Return the version that runs; None if its files are no longer there."""
    try:
        with _READING:
            return None if was_replaced() else _first_build()
    except OSError, ModuleNotFoundError:  # the latter: the package was never installed
        return None


@functools.cache
def _first_build() -> Build:
    return Build(id=_id_of(wheel_contents()), version=__version__, committed_s=committed_s())


def contents() -> dict[str, bytes]:
    """Return the files of the running version by their paths. Raises `Conflict`, `OSError`."""
    files, build = wheel_contents(), _first_build()
    if _id_of(files) != build.id:
        raise Conflict("Its program has changed while it ran.", remedy="Restart its node.")
    committed = f"{PACKAGE.name}/{COMMITTED_FILE}"
    return files | {committed: str(build.committed_s).encode()}


def _id_of(files: dict[str, bytes]) -> str:
    """Return the same id for a version, however it was installed."""
    digest = hashlib.sha256(__version__.encode())
    for path, content in sorted(files.items()):
        if path.startswith(f"{PACKAGE.name}/") and not path.endswith(_NOT_OF_THE_BUILD):
            digest.update(f"{path}\0{len(content)}\0".encode() + content)
    return digest.hexdigest()[:16]


def url_for_people(node: NodeView | None) -> str:
    return node.public_url.rstrip("/") if node and node.public_url else "http://MACHINE:8080"


def how_to_update(config: Config, source: NodeView | None) -> str:
    """Return how a person gets the version of the machine `source`; "" if the farm does it."""
    if is_in_image():
        needed = max(__version__, source.version if source else __version__, key=version_key)
        return (
            f"It runs in a container, and needs the image of version {needed}. Build that from "
            "the new source, as `docker compose up -d` does, and replace the container."
        )
    url = url_for_people(source)
    if config.once or config.temporary:
        return "It stays only for a short time."
    if config.updates == "never":
        return f'Its settings say `updates = "never"`. {install_by_hand(url)}'
    if config.updates == "always" or not (reason := _why_externally_managed()):
        return ""
    return f"{reason} {install_by_hand(url)}"


def install_by_hand(url: str) -> str:
    package = installed_package()
    if not (package / "jobtypes").is_dir():
        return f"Run `git pull` in {package.parents[1]}, and restart it."
    if standalone_folder() is not None:
        return f"Install the new version from {url}/get, and restart it."
    if _installer() not in ("pip", "uv"):
        return "Update it with the system's package manager, and restart it."
    python = installed_python()
    if "pipx" in Path(python.prefix).parts:
        command = "pipx install --force"
    elif _installer() == "uv":
        command = f"uv pip install --python {python.executable} --reinstall-package flamenco-p2p"
    else:
        command = f"{python.executable} -m pip install --force-reinstall"
    return f"Run `{command} WHEEL` with the program from {url}/get, and restart it."


@functools.cache
def _why_externally_managed() -> str:
    """Return why somebody else is in charge of the installation; "" if nobody is."""
    package = installed_package()
    if not (package / "jobtypes").is_dir():
        return "It runs from a checkout."
    if service.is_this_process():  # its program belongs to root only to keep jobs out
        return ""
    if sys.platform != "win32" and package.stat().st_uid != os.geteuid():
        return "Another user has installed it."
    if standalone_folder() is not None:
        return ""
    prefix = Path(installed_python().prefix)
    if not (prefix / "pyvenv.cfg").exists():
        return "It is installed in a shared Python."
    has_own_folder = any((prefix / one).exists() for one in _MARKS_OF_TOOLS)
    if not has_own_folder and _has_other_packages(package.parent):
        return "It shares its Python environment."
    return ""


def _has_other_packages(folder: Path) -> bool:
    """Return whether a folder has packages that this program does not use, not even optionally."""
    from importlib import metadata

    from flamenco_p2p.rules.requirements import package_name

    try:
        needs = {
            package_name(str(package.name)): [*map(package_name, package.requires or ())]
            for package in metadata.distributions(path=[str(folder)])
        }
    except ValueError:  # all packages of this program have valid metadata
        return True
    used = ["flamenco-p2p", *_INSTALLERS]
    while used:
        used += needs.pop(used.pop(), ())
    return bool(needs)


@functools.cache
def _installer() -> str:
    from importlib import metadata

    path = [str(installed_package().parent)]
    found = metadata.distributions(name="flamenco-p2p", path=path)
    return next(((one.read_text("INSTALLER") or "").strip() for one in found), "")
