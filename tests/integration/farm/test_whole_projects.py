"""A project that is copied to other machines renders exactly as in its own folder."""

import asyncio
import os
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.submit.file_upload import write_edited_blend
from tests.integration.farm.terminal import Farm
from tests.support.on_disk import files_below
from tests.support.projects.blenders import BOTH, make, run_script

pytestmark = [
    pytest.mark.main_blender,
    pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes"),
]

RENDERED = {
    "caches": "flag.blend",
    "slate": "seq010/sh0470/v012.blend",
    "stereo": "stereo.blend",
    "linked_scene": "all.blend",
    "packed_library": "shot.blend",
    "linked_strip": "shot.blend",
    "built_paths": "nodes.blend",
    "usd_layers": "shot/layers.blend",
}
ONLY_NEW = {"built_paths", "usd_layers"}
MOVING = {"caches", "stereo", "built_paths", "usd_layers"}


def copied(found: ScanResult, folder: Path) -> None:
    """Lay the files out as on a machine that renders."""
    for file in found.files:
        copy = folder / file.place
        copy.parent.mkdir(parents=True, exist_ok=True)
        write_edited_blend(Path(os.fsdecode(file.path)), copy, file.edits)


def pictures(folder: Path) -> dict[str, bytes]:
    found = {}
    for path in folder.glob("*.png"):
        with Image.open(path) as image:
            found[path.name] = image.tobytes()
    return found


@pytest.fixture(scope="module", params=BOTH)
def rendered(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with each project's pictures, `here` and from a `copy`."""
    blender, folder = request.param, tmp_path_factory.mktemp("whole")
    make(blender, folder, "make_whole")
    files = [folder / "whole" / name / file for name, file in RENDERED.items()]
    files = [file for file in files if file.exists()]
    run_script(blender, "render_open", folder / "here", *files)
    places = []
    for number, file in enumerate(files):
        found = asyncio.run(scan_blend(file, folder))
        assert not found.blocking_problems
        copied(found, folder / "copies" / str(number))
        places.append(folder / "copies" / str(number) / found.places[file.as_posix()])
    (folder / "whole").rename(folder / "gone")  # nothing may be read from there
    run_script(blender, "render_open", folder / "copy", *places)
    return folder


@pytest.mark.parametrize("name", RENDERED)
def test_a_copied_project_renders_the_same(rendered: Path, name: str) -> None:
    number = list(RENDERED).index(name)
    here = pictures(rendered / "here" / str(number))
    if not here and name in ONLY_NEW:
        return  # this Blender has no such nodes
    assert len({*here.values()}) == (len(here) if name in MOVING else 1)
    assert pictures(rendered / "copy" / str(number)) == here


@pytest.mark.parametrize("job_type", ["simple-blender-render", "single-image-render"])
def test_the_open_scene_is_rendered_even_if_the_file_has_another_one_of_its_name(
    rendered: Path, farm: Farm, job_type: str
) -> None:
    file, made = rendered / "gone/linked_scene/all.blend", farm.folder / "made"
    options = ("--override", "camera=eye", "--override", "samples=2", "--output", str(made))
    farm.run("submit", str(file), "--type", job_type, *options, "--wait")
    for path in files_below(made, "*.png"):
        with Image.open(path) as picture:
            red, green, blue = picture.convert("RGB").getpixel((12, 12))
            assert max(red, green) < 100 < 200 < blue
            return
    raise AssertionError("there is no picture")
