"""Frames look the same on a machine that has nothing of what the artist's Blender has."""

import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest
from PIL import Image, ImageChops

from tests.integration.farm.studio import copy_known_blenders
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.integration.render.commands.test_ffmpeg import colours

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

FRAME = 3
ADDON = """
bl_info = {"name": "Shape Maker", "version": (1, 2), "blender": (3, 0, 0), "category": "Object"}
import bpy
from .shapes import build

class Preferences(bpy.types.AddonPreferences):
    bl_idname = __name__
    height: bpy.props.FloatProperty(default=1)

@bpy.app.handlers.persistent
def shape(scene, *_):
    preferences = bpy.context.preferences.addons[__name__].preferences
    build(bpy.data.objects["Cube"].data, scene.shapes, preferences.height * scene.frame_current)

def register():
    bpy.utils.register_class(Preferences)
    bpy.types.Scene.shapes = bpy.props.IntProperty()
    bpy.app.handlers.frame_change_pre.append(shape)

def unregister():
    bpy.app.handlers.frame_change_pre.remove(shape)
"""
SHAPES = """
def build(mesh, count, height):
    mesh.clear_geometry()
    corners = [(x - 2 + dx, 0, z) for x in range(count) for dx, z in ((0, 0), (1, 0), (0, height))]
    mesh.from_pydata(corners, [], [(n, n + 1, n + 2) for n in range(0, len(corners), 3)])
"""
USES_ADDON = """
import addon_utils
addon_utils.enable("shape_maker", default_set=True, persistent=True)
bpy.context.preferences.addons["shape_maker"].preferences.height = 0.5
bpy.ops.wm.save_userpref()
scene.shapes = 4
"""
HAS_SCRIPT = """
text = bpy.data.texts.new("grow.py")
text.use_module = True
text.write('''
import bpy
@bpy.app.handlers.persistent
def grow(scene, *_):
    bpy.data.objects["Cube"].scale.x = scene.frame_current / 2
bpy.app.handlers.frame_change_pre.append(grow)
''')
"""
COLOURS = """
ocio_profile_version: 1
search_path: tables
roles:
  default: Linear
  reference: Linear
  scene_linear: Linear
  default_byte: Odd
  default_float: Linear
  color_picking: Odd
displays:
  sRGB:
    - !<View> {name: Standard, colorspace: Odd}
colorspaces:
  - !<ColorSpace>
    name: Linear
  - !<ColorSpace>
    name: Odd
    from_reference: !<FileTransform> {src: "my curve.spi1d", interpolation: linear}
"""
CURVE = "Version 1\nFrom 0 1\nLength 4\nComponents 1\n{\n0.1\n0.9\n0.3\n0.6\n}\n"
SCENE = """
import bpy, os
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x, scene.render.resolution_y = 96, 54
scene.view_settings.view_transform = "Standard"  # a new Blender need not read colour tables
{}
bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath("scene.blend"))
"""


class Artist:
    """Somebody with an own home folder, in which Blender's preferences are."""

    def __init__(self, folder: Path, variables: Mapping[str, str]) -> None:
        self.folder = folder
        home = folder / "home"
        self.variables = {"HOME": str(home), "XDG_CACHE_HOME": str(home / ".cache"), **variables}

    @contextmanager
    def logged_in(self) -> Iterator[None]:
        with pytest.MonkeyPatch.context() as patch:
            for name in ("XDG_CONFIG_HOME", "XDG_CONFIG_DIRS"):
                patch.delenv(name, raising=False)
            for name, value in self.variables.items():
                patch.setenv(name, value)
            yield

    def blender(self, *arguments: str) -> None:
        with self.logged_in():
            done = subprocess.run(
                ("blender", "-b", "-y", *arguments), cwd=self.folder, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True, timeout=LIMIT_S, check=False,
            )  # fmt: skip
        assert done.returncode == 0, done.stdout

    def submits(self, farm: Farm, scene: Path, *options: str) -> Path:
        """Submit a scene from a terminal; return the frame. The node keeps its own environment."""
        made = self.folder / "made"
        copy_known_blenders(Path(self.variables["XDG_CACHE_HOME"]))
        job = ("--frames", str(FRAME), "--output", str(made), "--set", "fps=0", "--wait")
        with self.logged_in():
            farm.run("submit", str(scene), *job, *options)
        (frame,) = made.rglob("*.png")
        return frame


@pytest.fixture(scope="module")
def series() -> str:
    """Return the name of the folder in which the installed Blender keeps preferences."""
    version = subprocess.run(
        ["blender", "--version"], check=True, capture_output=True, text=True, timeout=LIMIT_S
    ).stdout.split()[1]
    return ".".join(version.split(".")[:2])


def write_colours(folder: Path, view: str = "Standard") -> Path:
    (folder / "tables").mkdir()
    (folder / "tables/my curve.spi1d").write_text(CURVE)
    (config := folder / "config.ocio").write_text(COLOURS.replace("Standard", view))
    return config


def looks_as(one: Path, other: Path) -> bool:
    with Image.open(one) as first, Image.open(other) as second:
        difference = ImageChops.difference(first.convert("RGB"), second.convert("RGB"))
        return difference.getbbox() is None


@pytest.mark.parametrize(
    ("uses", "variables"),
    [
        pytest.param(USES_ADDON, {}, id="geometry of an add-on"),
        pytest.param(HAS_SCRIPT, {}, id="a registered script"),
        pytest.param("", {"OCIO": "colours/config.ocio", "LOOK": "my"}, id="own colours"),
    ],
)
def test_frames_are_those_of_the_artists_blender(
    farm: Farm, tmp_path: Path, series: str, uses: str, variables: Mapping[str, str]
) -> None:
    files = {
        f"home/.config/blender/{series}/scripts/addons/shape_maker/__init__.py": ADDON,
        f"home/.config/blender/{series}/scripts/addons/shape_maker/shapes.py": SHAPES,
        "colours/config.ocio": COLOURS.replace("my curve", "${LOOK} curve"),
        "colours/tables/my curve.spi1d": CURVE,
        "make.py": SCENE.format(uses),
    }
    for name, text in files.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    artist, scene = Artist(tmp_path, variables), tmp_path / "scene.blend"
    make = ("--python-exit-code", "1", "--python", str(tmp_path / "make.py"))
    if uses == HAS_SCRIPT:  # it needs no preferences, so forks will do
        make = ("--factory-startup", *make)
        del artist.variables["HOME"]
    artist.blender(*make, str(scene), "-o", f"{tmp_path}/expected", "-f", str(FRAME))
    (expected,) = tmp_path.glob("expected*.png")
    assert looks_as(artist.submits(farm, scene, "--with-addons"), expected)
    if uses != HAS_SCRIPT:
        plain = ("--factory-startup", str(scene), "-o", f"{tmp_path}/elsewhere", "-f", str(FRAME))
        Artist(tmp_path, {"HOME": str(tmp_path / "nobody")}).blender(*plain)
        assert not looks_as(next(tmp_path.glob("elsewhere*.png")), expected)


def test_the_video_of_exr_frames_has_the_artists_colours(farm: Farm, tmp_path: Path) -> None:
    write_colours(tmp_path, "Show")
    empty = 'bpy.data.objects["Cube"].hide_render = True'
    (tmp_path / "make.py").write_text(SCENE.format(empty).replace("Standard", "Show"))
    artist, scene = Artist(tmp_path, {"OCIO": str(tmp_path / "config.ocio")}), "scene.blend"
    del artist.variables["HOME"], artist.variables["XDG_CACHE_HOME"]
    artist.blender("--factory-startup", "-P", "make.py", "-o", f"{tmp_path}/expected", "-f", "1")
    with artist.logged_in():
        job = farm.answer("submit", scene, "--frames=1", "--set=format=OPEN_EXR", "--wait")
    with Image.open(tmp_path / "expected0001.png") as expected:
        grey = pytest.approx(expected.getpixel((48, 27))[:3], abs=4)
    assert colours(next(tmp_path.rglob("*.mp4"))) == [grey]
    assert '"view_transform": "Show"' in job["settings"]["view_settings"]


def test_a_machines_own_colours_do_not_reach_a_job_that_has_none(
    stopped: Farm, tmp_path: Path
) -> None:
    with pytest.MonkeyPatch.context() as machine:
        machine.setenv("OCIO", str(write_colours(tmp_path)))
        stopped.start()
    (tmp_path / "make.py").write_text(SCENE.format(""))
    artist = Artist(tmp_path, {})
    del artist.variables["HOME"], artist.variables["XDG_CACHE_HOME"]
    artist.blender("--factory-startup", "-P", "make.py", "-o", f"{tmp_path}/expected", "-f", "1")
    for way in ("peer", "shared"):
        job = ("--frames=1", "--set=fps=0", "--way", way, "--output", way, "--wait")
        stopped.run("submit", "scene.blend", *job)
        assert looks_as(next((tmp_path / way).rglob("*.png")), tmp_path / "expected0001.png")
