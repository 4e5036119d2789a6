"""Runs the tests of `inside` in real Blenders: an installed one, and the newest wheel."""

from __future__ import annotations

import ast
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.distribution.archives import addon_archive
from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.leftovers import leaving_nothing_behind

pytestmark = [pytest.mark.real_program, pytest.mark.each_wheel]

HERE = Path(__file__).parent
INSIDE = HERE / "inside.py"
INSTALL = Path(loader.__file__)
BLENDERS = {
    "installed": (shutil.which("blender") or "blender",),
    "embedded": (sys.executable, str(EMBEDDED_SCRIPT)),
}
# Root can write to read-only files unless it drops this capability.
MODEST = (*("setpriv", "--bounding-set", "-dac_override"),) if os.geteuid() == 0 else ()
QUICK = "test_frames_arrive_in_the_folder_of_the_scene"
TESTS = [
    node.name
    for path in sorted(HERE.glob("inside*.py"))
    for node in ast.parse(path.read_text(encoding="utf-8")).body
    if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
]


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once, since all tests share the node."""
    with leaving_nothing_behind():
        yield


@pytest.fixture(scope="module")
def farm(nothing_left_behind: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """A node with a worker."""
    farm = Farm(tmp_path_factory.mktemp("farm"))
    shutil.copytree(HERE / "job_types", farm.data_dir / "job-types")
    farm.start()
    yield farm
    farm.stop()


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(k, marks=pytest.mark.blender if k == "installed" else ()) for k in BLENDERS
    ],
)
def outcome(request: pytest.FixtureRequest, farm: Farm) -> dict[str, str]:
    """The result of each selected test in a Blender."""
    folder = farm.folder / request.param
    scenes = folder / "scenes"
    scenes.mkdir(parents=True)
    archive = folder / addon_archive().name
    archive.write_bytes(addon_archive().content)
    written = folder / "outcome.json"
    cases = (one.callspec.params for one in request.session.items if _runs_inside(one))
    selected = ",".join(one["name"] for one in cases if one["outcome"] == request.param)
    kept = {
        key: text for key, text in os.environ.items() if not key.startswith(("PYTHON", "BLENDER"))
    }
    done = subprocess.run(
        [*MODEST, *BLENDERS[request.param], "-b", "--python", str(INSIDE), "--", selected,
         str(written), str(archive), str(INSTALL), str(scenes)],
        env={**kept, "FLAMENCO_P2P_DATA_DIR": str(farm.data_dir), "HOME": str(folder),
             "XDG_CONFIG_HOME": str(folder / "config"), "TMPDIR": str(folder)},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False,
    )  # fmt: skip
    assert written.exists(), done.stdout[-5000:]
    return json.loads(written.read_text(encoding="utf-8"))


def _runs_inside(test: pytest.Function) -> bool:
    return test.function is test_in_blender


@pytest.mark.timeout(1000)
@pytest.mark.parametrize(
    "name", [pytest.param(one, marks=pytest.mark.in_quick if one == QUICK else ()) for one in TESTS]
)
def test_in_blender(outcome: dict[str, str], name: str) -> None:
    assert not outcome[name], outcome[name]


@pytest.mark.blender
def test_commands_install_and_uninstall_the_add_on(
    farm: Farm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for kind in ("CONFIG", "SCRIPTS", "EXTENSIONS"):
        monkeypatch.setenv(f"BLENDER_USER_{kind}", str(tmp_path / kind.lower()))
    done = farm.run("addon", "uninstall", "--blender", *BLENDERS["installed"])
    assert "is not installed in Blender" in done.stdout
    assert not [*tmp_path.rglob("userpref.blend")]  # the preferences are not written without need
    done = farm.run("addon", "install", "--blender", *BLENDERS["installed"])
    assert "Installed into Blender" in done.stdout
    assert [*tmp_path.rglob("blender_manifest.toml")]
    assert _node_found_in_blender() == (farm.data_dir / "address").read_text().strip()
    done = farm.run("addon", "uninstall", "--blender", *BLENDERS["installed"])
    assert "Removed from Blender" in done.stdout
    assert not [*tmp_path.rglob("blender_manifest.toml")]


def _node_found_in_blender() -> str:
    """Return the address that the installed add-on finds without any hint."""
    script = (  # as an extension, it has another name
        "import sys; (one,) = (v for k, v in sys.modules.items() if k.endswith('core.find_node')); "
        "print('found', one.own_node().url)"
    )
    kept = {key: text for key, text in os.environ.items() if "FLAMENCO" not in key}
    done = subprocess.run(
        [*BLENDERS["installed"], "-b", "--python-expr", script],
        env=kept, capture_output=True, text=True, timeout=LIMIT_S, check=True,
    )  # fmt: skip
    return next(line[6:] for line in done.stdout.splitlines() if line.startswith("found "))
