"""People's files in a shared folder survive Flamenco's workers, which overwrite them in place."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import __version__
from flamenco_p2p.common.results.marks import set_output_mark
from flamenco_p2p.common.results.writer import Writer
from tests.integration.farm.api.requests import Farm, Worker
from tests.support.hanging_drive import hanging

FLAMENCO, OWN = "3.8.5", f"flamenco-p2p {__version__} (temporary)"


@dataclass
class Shot:
    farm: Farm
    out: Path

    def submit(self, platform: str = "linux", root: str = "", **changes: Any) -> str:
        root = root or str(self.out)
        settings = {
            "blendfile": f"{root}/shot.blend", "frames": "1", "format": "PNG", "fps": 0,
            "render_output_root": root, "render_output_path": f"{root}/####", "overwrite": True,
            "chunk_size": 1,
        }  # fmt: skip
        job = self.farm.submit(
            type="simple-blender-render", settings=settings | changes, submitter_platform=platform
        )
        return str(job["id"])

    def worker(self, software: str = FLAMENCO) -> Worker:
        return self.farm.worker(software, "blender", "ffmpeg", software_version=software)

    def save(self, *names: str, text: str = "painted") -> None:
        for name in names:
            (self.out / name).write_text(text)

    def backups(self) -> dict[str, str]:
        return {path.name: path.read_text() for path in self.out.glob("*.old*")}


@pytest.fixture
def shot(own_farm: Farm, tmp_path: Path) -> Shot:
    (out := tmp_path / "nas" / "out").mkdir(parents=True)
    values = [
        {"platform": "linux", "value": str(out.parent)},
        {"platform": "windows", "value": "F:"},
    ]
    variables = {"variables.nas": {"is_twoway": True, "values": values}}
    own_farm.ask("PATCH", "/api/p2p/v1/settings", variables).says(204)
    return Shot(own_farm, out)


def test_frames_and_passes_are_copied_before_their_task_is_given_out(shot: Shot) -> None:
    shot.submit(frames="1-3", chunk_size=2, other_files="matte_####.png")
    shot.save("0001.png", "0002.png", "0003.png", "matte_0002.png", "matte_0003.png")
    set_output_mark(str(shot.out / "0001.png"))
    shot.worker().gets()
    assert shot.backups() == {"0002.png.old": "painted", "matte_0002.png.old": "painted"}
    assert (shot.out / "0002.png").read_text() == "painted"


def test_a_worker_that_decides_by_itself_needs_no_copies(shot: Shot) -> None:
    shot.submit()
    shot.save("0001.png")
    shot.worker(OWN).gets()
    assert shot.backups() == {}


def test_only_passes_are_copied_if_the_job_skips_existing_frames(shot: Shot) -> None:
    shot.submit(overwrite=False, other_files="matte_####.png")
    shot.save("0001.png", "matte_0001.png")
    shot.worker().gets()
    assert [*shot.backups()] == ["matte_0001.png.old"]


def test_the_paths_of_another_system_are_translated(shot: Shot) -> None:
    shot.submit("windows", "F:/out", other_files="matte_####.png")
    shot.save("0001.png", "matte_0001.png")
    shot.worker().gets()
    assert sorted(shot.backups()) == ["0001.png.old", "matte_0001.png.old"]


def test_nothing_is_written_through_a_link(shot: Shot, tmp_path: Path) -> None:
    (original := tmp_path / "approved.png").write_text("approved")
    (shot.out / "0001.png").symlink_to(original)
    shot.submit()
    shot.worker().gets()
    shot.save("0001.png", text="rendered")
    assert original.read_text() == "approved"


@pytest.mark.parametrize(
    ("name", "settings"),
    [("shot-1.mp4", {}), ("cut.mkv", {"format": "FFMPEG", "other_files": "cut.mkv"})],
)
def test_a_cut_is_copied_only_before_the_task_for_the_video(shot: Shot, name, settings) -> None:
    shot.submit(fps=24, **settings)
    shot.save(name)
    (worker := shot.worker()).does()
    assert shot.backups() == {}
    worker.gets()
    assert shot.backups() == {f"{name}.old": "painted"}


@pytest.mark.parametrize(("frames", "backups"), [("1", {}), ("1-2", {"0001.png.old": "rendered"})])
def test_unmarked_frames_are_the_farms_only_if_nobody_had_time_to_retouch_them(
    shot: Shot, frames: str, backups: dict[str, str]
) -> None:
    shot.submit(frames=frames, chunk_size=2)
    task = (worker := shot.worker()).gets()["uuid"]
    shot.save("0001.png", text="rendered")
    worker.completes(task)
    shot.submit()
    worker.gets()
    assert shot.backups() == backups


def test_a_file_that_the_worker_has_left_alone_stays_a_persons(shot: Shot) -> None:
    shot.submit()
    shot.save("0001.png")
    shot.worker().does()
    assert not Writer.for_shared(shot.out).is_farms(shot.out / "0001.png")


def test_a_manager_that_lacks_the_folder_gives_out_tasks(shot: Shot) -> None:
    shot.out.rmdir()
    shot.out.parent.rmdir()
    shot.submit()
    shot.worker().does()
    assert not shot.out.parent.exists()


def test_files_outside_the_shared_folders_are_left_alone(shot: Shot, tmp_path: Path) -> None:
    (tmp_path / "0001.png").write_text("of this machine")
    shot.submit(root=str(tmp_path))
    shot.submit(root=f"{shot.out}/../..", other_files="../../####.png")
    (worker := shot.worker()).does()
    worker.does()
    assert not (tmp_path / "0001.png.old").exists()


def test_a_task_whose_file_cannot_be_copied_is_left_to_other_workers(shot: Shot) -> None:
    stem = "x" * 247  # the name of a copy would be too long
    job = shot.submit(render_output_path=f"{shot.out}/{stem}####")
    shot.save(f"{stem}0001.png")
    shot.worker().ask().says(204)
    (task,) = shot.farm.tasks(job)
    assert "no copy of it can be kept" in shot.farm.task(task["id"])["activity"]
    assert shot.worker(OWN).gets()["uuid"] == task["id"]


def test_a_drive_that_hangs_delays_only_the_task_that_needs_it(shot: Shot) -> None:
    job, of_flamenco, own = shot.submit(), shot.worker(), shot.worker(OWN)
    with hanging(shot.out):
        of_flamenco.ask().says(204)
        assert own.gets()["job"] == job
