"""Artists submit through any node, and most of these are not the manager."""

import errno
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p import Farm, FarmError
from tests.integration.farm.studio import Studio, patiently, save_scene, studio_in

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[tuple[Studio, Studio]]:
    """Return the manager, which renders, and the node that has submitted the paused job "shot"."""
    save_scene(tmp_path / "shot.blend")
    with studio_in(tmp_path / "anna", name="anna", worker=True) as anna:
        joins = {"solo": False, "discovery": False, "join": (anna.address,)}
        with studio_in(tmp_path / "bert", name="bert", **joins) as bert:
            patiently(lambda: "voter" in anna.run("nodes"))
            options = "--paused", "--frames", "1", "--output", tmp_path / "disk" / "frames"
            bert.run("submit", tmp_path / "shot.blend", *options)
            yield anna, bert


def test_the_submitting_machine_names_the_folder_of_the_frames(nodes, tmp_path: Path) -> None:
    anna, bert = nodes
    frames = tmp_path / "disk" / "frames"
    patiently(lambda: f"Frames: {frames}" in bert.run("jobs", "shot"))
    assert "Frames:" not in anna.run("jobs", "shot")
    assert Farm(data_dir=bert.data_dir).job("shot").folder.is_relative_to(frames)


def test_the_submitting_machine_knows_what_has_become_of_its_frames(nodes, tmp_path: Path) -> None:
    _, bert = nodes
    bert.run("resume", "shot")
    patiently(lambda: re.search(r"\.png .* delivered", bert.run("files", "shot")))
    frame = next(tmp_path.glob("disk/**/*.png"))
    frame.write_bytes(b"")
    assert re.search(r"\.png .* changed since", bert.run("files", "shot"))
    frame.unlink()
    assert re.search(r"\.png .* no longer there", bert.run("files", "shot"))


def test_terminal_and_scripts_say_why_frames_cannot_be_saved(nodes, tmp_path: Path) -> None:
    anna, bert = nodes
    disk = tmp_path / "disk"
    shutil.rmtree(disk, ignore_errors=True)
    disk.write_text("a file is in the way")
    bert.run("resume", "shot")
    job = Farm(data_dir=bert.data_dir).job("shot")
    patiently(lambda: job.refresh().is_finished and str(disk) in job.why()[-1])
    assert job.why()[-1] in " ".join(bert.run("jobs", "shot").split())

    assert "not delivered yet" in Farm(data_dir=anna.data_dir).job("shot").why()[-1]

    def timeout_names_the_folder() -> bool:  # a busy machine may not get that far in time
        with pytest.raises(TimeoutError) as late:
            job.wait(timeout=1)
        return str(disk) in str(late.value)

    patiently(timeout_names_the_folder)
    with pytest.raises(FarmError, match="Nothing can be saved"):
        job.fetch(disk / "other")


@pytest.mark.posix
def test_the_folder_is_named_as_a_disk_with_the_rules_of_windows_has_it(
    nodes, tmp_path: Path, monkeypatch
) -> None:
    def mkdir(path, *more, real=os.mkdir, **named):
        if ":" in os.fspath(path) and Path(path).is_relative_to(tmp_path / "exfat"):
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL), path)
        real(path, *more, **named)

    monkeypatch.setattr(os, "mkdir", mkdir)
    _, bert = nodes
    options = "--name", "3: night", "--frames", "1", "--output", tmp_path / "exfat", "--wait"
    said = bert.run("submit", tmp_path / "shot.blend", *options)
    folder, job = next(tmp_path.glob("exfat/**/*.png")).parent, bert.by_name()["3: night"]["id"]
    assert bert.own(f"/jobs/{job}/folder")["folder"] == str(folder)
    assert str(folder) in said
    assert f"Frames: {folder}" in bert.run("jobs", job)
