"""An update from a neighbour brings the Python and the packages that a machine lacks."""

import subprocess
from functools import partial
from importlib import metadata
from pathlib import Path

import psutil
import pytest
from packaging.tags import sys_tags

from downloads import conda_forge
from downloads.program import HERE
from downloads.tools import run
from flamenco_p2p.data_folder import read_start_command
from flamenco_p2p.distribution import own_copy
from flamenco_p2p.distribution.archives import wheel_contents
from flamenco_p2p.features.software import updates
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.other_builds import (
    LIMIT_S,
    command,
    joining,
    process,
    report,
    set_trial,
    with_version,
    write,
)
from tests.integration.farm.studio import run_command
from tests.integration.network.lab.namespaces import in_the_machines_network


def package(name: str, tag: object, needs: str) -> dict[str, bytes]:
    """Return the files of version 9000 of a package, as pip installs them."""
    info = f"{name}-9000.dist-info"
    files = {
        f"{name}/__init__.py": "IS_BROUGHT = True\n",
        f"{info}/METADATA": f"Name: {name}\nVersion: 9000\nRequires-Dist: {needs}\n",
        f"{info}/WHEEL": f"Tag: {tag}\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{path},,\n" for path in (*files, f"{info}/RECORD"))
    return {path: text.encode() for path, text in files.items()}


def program_files(version: str, requirement: str) -> dict[str, bytes]:
    """Return this program with another version, and a further line of metadata."""
    files = with_version(version)
    info = next(path for path in files if Path(path).match("flamenco_p2p-*/METADATA"))
    return files | {info: f"{requirement}\n".encode() + files[info]}


def with_native_package(version: str, tag: object) -> dict[str, bytes]:
    """Return a program that needs a native package, which needs a newer one than is installed."""
    files = program_files(version, "Requires-Dist: denoiser==9000")
    files["flamenco_p2p/__init__.py"] += b"import denoiser\nfrom iniconfig import IS_BROUGHT\n"
    files |= package("denoiser", tag, "iniconfig>8999")
    return files | package("iniconfig", "py3-none-any", "click")


def update(bert: Path, version: str, files: dict[str, bytes]) -> str:
    """Let a node with these files update bert; return what the farm then says about bert."""
    anna, program, texts = bert.with_name("anna"), bert.with_name(version), []

    def has_ended() -> bool:
        texts.extend(
            machine["text"]
            for machine in report(anna)["machines"]
            if machine["name"] == "bert" and machine["state"] in ("current", "failed")
        )
        return bool(texts)

    write(program, files)
    with process(anna, *joining(bert), PYTHONPATH=str(program)):
        eventually(lambda: report(anna)["offer"] == f"Update 1 machine to {version}", LIMIT_S)
        set_trial(anna, "0s")
        run_command(anna, "update")
        eventually(has_ended, LIMIT_S)
    return texts[0]


def test_packages_for_this_system_come_along_and_stay_for_the_next_update(tmp_path: Path) -> None:
    def update_bert(version: str, tag: object) -> str:
        return update(bert, version, with_native_package(version, tag))

    bert, other_system = tmp_path / "bert", "cp315-cp315-haiku_m68k"
    with process(bert, "--solo", FLAMENCO_P2P_UPDATES="always"):
        assert "needs denoiser==9000, which no machine" in update_bert("90.0.0", other_system)
        assert not [*(bert / "updates").glob("90.*")]
        assert update_bert("91.0.0", next(sys_tags())) == "is up to date"
        assert update_bert("92.0.0", other_system) == "is up to date"
        assert "92.0.0" in command(bert, "--version")
        run_command(bert, "update", "--undo")
    assert "91.0.0" in command(bert, "--version")

    folder = updates.build_folder(bert, updates.read_state(bert).current)
    (folder / updates.PYTHON_FILE).write_text("cpython-27")
    assert "91.0.0" not in command(bert, "--version"), "its packages are for another Python"


@pytest.fixture
def older_python(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the oldest Python that this program runs on, with the program installed."""
    series = metadata.metadata("flamenco-p2p")["Requires-Python"].removeprefix(">=")
    if series == own_copy.SERIES:
        pytest.skip("The program runs on no older Python than this one")
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)  # packages come from their registry
    python = tmp_path / "older/bin/python"
    with in_the_machines_network():
        conda_forge.install([f"python={series}"], tmp_path / "older")
        run("uv", "pip", "install", f"--python={python}", f"--requirement={HERE}/packages.txt")
    write(tmp_path / f"older/lib/python{series}/site-packages", wheel_contents())
    return python


@pytest.mark.linux
def test_an_update_brings_its_python_and_undoing_it_returns_to_the_installed_one(
    older_python: Path, tmp_path: Path
) -> None:
    def python_of(node: subprocess.Popen[bytes]) -> Path:
        """A node that has changed its version is the child of its supervisor."""
        family = [first := psutil.Process(node.pid), *first.children()]
        return Path([one for one in family if "--name" in one.cmdline()][-1].exe())

    bert, installed = tmp_path / "bert", (older_python, "-m", "flamenco_p2p.cli")
    files = program_files("90.0.0", f"Requires-Python: >={own_copy.SERIES}")
    start = partial(process, bert, program=installed, FLAMENCO_P2P_UPDATES="always")
    with start("--solo") as node:
        assert update(bert, "90.0.0", files) == "is up to date"
        assert python_of(node).is_relative_to(bert / "updates")
    with start() as node:
        assert python_of(node).is_relative_to(bert / "updates")
        assert read_start_command(bert)[0] == str(older_python), "the add-on starts this one"
        run_command(bert, "update", "--undo")
        eventually(lambda: python_of(node) == older_python.resolve(), LIMIT_S)
