"""A failed job is repaired with one request, and real Blender then renders what was missing."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from flamenco_p2p.worker import programs
from tests.integration.farm.studio import (
    ONE_TRY,
    Studio,
    before_each_frame,
    patiently,
    save_scenes,
    studio_in,
)

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

LARGE_TEXTURES: Final = """
from pathlib import Path
scene.render.threads_mode, scene.render.threads = "FIXED", 2  # each loads a whole texture
tree = bpy.data.objects["Cube"].data.materials[0].node_tree
color = tree.nodes["Principled BSDF"].inputs["Base Color"]
for path in Path({folder!r}).glob("*.hdr"):
    image, mix = tree.nodes.new("ShaderNodeTexImage"), tree.nodes.new("ShaderNodeMixRGB")
    image.image = bpy.data.images.load(str(path))
    tree.links.new(image.outputs["Color"], mix.inputs[1])
    tree.links.new(mix.outputs[0], color)
    color = mix.inputs[2]
"""
SMALL_MACHINE: Final = """
import resource
used = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize()
resource.setrlimit(resource.RLIMIT_AS, (used + 640 * 2**20, resource.RLIM_INFINITY))
"""
"""Lets Blender grow by 640 MiB. With smaller textures it takes about half of that."""
TEXTURES: Final = 24  # of 32 MiB each


def texture(brightness: int) -> bytes:
    """Return a Radiance picture of 8192 x 256 pixels. No format fills the memory more quickly."""
    runs = (bytes([128 + 64, value]) * 128 for value in (brightness, 90, 60, 128))
    row = b"\x02\x02\x20\x00" + b"".join(runs)
    return b"#?RADIANCE\nFORMAT=32-bit_rle_rgbe\n\n-Y 256 +X 8192\n" + row * 256


@pytest.fixture(scope="module")
def scenes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    for number in range(TEXTURES):
        (folder / f"{number}.hdr").write_bytes(texture(number))
    changes = {
        "left_eye": "scene.camera.name = 'Left “eye”'\nscene.camera = None",
        "denoised": "scene.cycles.use_denoising = True",
        "large": LARGE_TEXTURES.format(folder=str(folder)) + before_each_frame(SMALL_MACHINE),
    }
    save_scenes({folder / f"{name}.blend": change for name, change in changes.items()})
    return folder


@pytest.fixture
def plain(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Studio]:
    """Return a farm whose only Blender is the installed one, which cannot denoise on Debian."""

    async def no_blender() -> None:
        """Leave out the Blender that comes with the program."""

    monkeypatch.setattr(programs, "_embedded_blender", no_blender)
    with studio_in(tmp_path / "node", worker=True, use="always") as farm:
        yield farm


def submit(farm: Studio, scene: Path, *options: str) -> str:
    """Submit a scene; return the job's id."""
    farm.run("submit", scene, "--output", farm.data_dir.with_name("frames"), *options)
    (job,) = farm.get("/jobs")["jobs"]
    return str(job["id"])


def is_repaired(farm: Studio, job: str, label: str) -> None:
    """Wait until a job offers this repair, carry it out, and wait for its frames."""
    patiently(lambda: "repair" in farm.job(job)["summary"])
    repair = farm.job(job)["summary"]["repair"]
    assert repair["label"] == label
    assert farm.ask("POST", f"/api/p2p/v1/jobs/{job}/repair", {"kind": repair["kind"]}).status < 300
    patiently(lambda: farm.job(job)["summary"]["state"] == "done")
    assert not {"repair", "failure"} & farm.job(job)["summary"].keys()


def test_a_scene_is_rendered_without_denoising_where_no_blender_can_do_it(
    plain: Studio, scenes: Path
) -> None:
    job = submit(plain, scenes / "denoised.blend")
    is_repaired(plain, job, "Render without denoising")


def test_the_terminal_names_a_missing_camera_repairs_it_and_forgets_it(
    plain: Studio, scenes: Path
) -> None:
    plain.run(*ONE_TRY)
    check = ("submit", str(scenes / "left_eye.blend"), "--check")
    assert "no camera" not in plain.run(*check, "--override", "camera=Left “eye”")
    job = submit(plain, scenes / "left_eye.blend", "--missing-ok")
    patiently(lambda: "The scene has no camera." in plain.run("status"))
    assert "Use the camera “Left “eye””: flamenco-p2p repair" in plain.run("status")
    assert "Use the camera “Left “eye””." in plain.run("repair", "last")
    patiently(lambda: plain.job(job)["status"] == "completed")
    assert not {"repair", "failure"} & plain.job(job)["summary"].keys()
    assert "camera" not in plain.run("status")


def test_a_scene_that_is_too_large_for_the_memory_uses_smaller_textures(
    plain: Studio, scenes: Path
) -> None:
    plain.run(*ONE_TRY)
    job = submit(plain, scenes / "large.blend", "--frames", "1")
    is_repaired(plain, job, "Render with smaller textures")
