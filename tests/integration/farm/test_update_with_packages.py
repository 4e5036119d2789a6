"""An update from a neighbour brings the Python packages that a machine lacks."""

import asyncio
from pathlib import Path

from packaging.tags import sys_tags

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.node_search import read_address
from flamenco_p2p.distribution.archives import wheel_contents
from flamenco_p2p.features.software import updates
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import run_command
from tests.integration.farm.test_programs_from_neighbours import command, fetch_report, process

LIMIT_S = 240.0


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


def write_version(folder: Path, version: str, tag: object) -> None:
    """Write a program that needs a native package, which needs a newer one than is installed."""
    files = wheel_contents() | package("denoiser", tag, "iniconfig>8999")
    files |= package("iniconfig", "py3-none-any", "click")
    files["flamenco_p2p/_version.py"] = f"__version__ = '{version}'\n".encode()
    files["flamenco_p2p/__init__.py"] += b"import denoiser\nfrom iniconfig import IS_BROUGHT\n"
    metadata = next(path for path in files if Path(path).match("flamenco_p2p-*/METADATA"))
    files[metadata] = b"Requires-Dist: denoiser==9000\n" + files[metadata]
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)


def test_packages_for_this_system_come_along_and_stay_for_the_next_update(tmp_path: Path) -> None:
    anna, bert, program = tmp_path / "anna", tmp_path / "bert", tmp_path / "program"

    def update_bert(version: str, tag: object) -> str:
        """Let anna update bert; return what the farm then says about bert."""
        write_version(program / version, version, tag)
        address = str(read_address(bert)).removeprefix("http://")
        with process(anna, "--join", address, PYTHONPATH=str(program / version)):
            eventually(lambda: report().get("offer") == f"Update 1 machine to {version}", LIMIT_S)
            run_command(anna, "settings", "update_trial", "0s")
            run_command(anna, "update")
            texts = []

            def has_ended() -> bool:
                texts.extend(
                    machine["text"]
                    for machine in report().get("machines", ())
                    if machine["name"] == "bert" and machine["state"] in ("current", "failed")
                )
                return bool(texts)

            eventually(has_ended, LIMIT_S)
            return texts[0]

    def report() -> dict:
        try:
            return asyncio.run(fetch_report(str(read_address(anna))))
        except FarmError:  # the farm has no manager while bert restarts
            return {}

    other_system = "cp311-cp311-haiku_m68k"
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
