"""A new version has the right frames even if its keys are blind, because the check notices."""

import json
import shutil

import pytest

from flamenco_p2p.common.check import budget
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.submit.keys import key_blender
from flamenco_p2p.submit.keys.key_blender import KeyBlender
from tests.integration.farm.studio import NO_VIDEO, patiently, run_command, studio_in
from tests.integration.farm.test_new_looks import looks as looks
from tests.integration.farm.test_new_versions import pictures
from tests.integration.farm.test_new_versions import versions as versions
from tests.support.projects.shots import paint

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy")

CHANGED = "--changed-frames"


class Shot:
    def __init__(self, farm, versions, folder):
        self.farm, self._versions, self.folder = farm, versions, folder
        shutil.copytree(versions, folder, ignore=shutil.ignore_patterns("*.blend"))
        self.save("first")

    def save(self, version):
        shutil.copy(self._versions / f"{version}.blend", self.folder / "shot.blend")

    def render(self, *options):
        """Return the job and its details. Without holds, workers record no keys of their own."""
        command = "submit", self.folder / "shot.blend", *NO_VIDEO, "--no-holds", "--wait", "--json"
        job = json.loads(run_command(self.farm.data_dir, *command, *options).stdout)
        return job, self.farm.own(f"/jobs/{job['id']}?notices=all")

    def said(self, job):
        return " ".join(self.farm.run("jobs", job["id"]).split())


@pytest.fixture
def farm(tmp_path):
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


@pytest.fixture
def long_frames(monkeypatch):
    monkeypatch.setattr(budget, "time_for_miniatures_s", lambda *_: 1000)


@pytest.fixture
def short_frames(monkeypatch):
    monkeypatch.setattr(budget, "time_for_miniatures_s", lambda *_: 0)


def replace_keys(monkeypatch, replaced):
    """Let `replaced(files, frame, keys)` choose the keys; it may return None for none."""
    ask = KeyBlender.ask

    async def ask_blindly(self, files, *arguments, **options):
        answer = await ask(self, files, *arguments, **options)
        new = {at: replaced(files, at, keys) for at, keys in answer["keys"].items()}
        answer["keys"] = {at: keys for at, keys in new.items() if keys}
        return answer

    monkeypatch.setattr(KeyBlender, "ask", ask_blindly)


def see_nothing(_files, frame, _keys):
    return KeySet(*[str(frame)] * 3)


def see_only_the_look(files, frame, _keys):
    return KeySet(str(frame), *[f"{frame} {files.is_earlier}"] * 2)


@pytest.mark.usefixtures("short_frames")
def test_the_keys_of_an_announced_fix_need_no_further_blender(
    farm, versions, tmp_path, monkeypatch
):
    started, run = [], key_blender.running_blender
    monkeypatch.setattr(key_blender, "running_blender", lambda *how: started.append(1) or run(*how))
    shot = Shot(farm, versions, tmp_path / "shot")
    shot.render()
    file, token = shot.folder / "shot.blend", (farm.data_dir / "token").read_text().strip()
    click = {"blendfile": str(file), "saved_by": [5, 0], "changed_frames": True}
    headers = {"Authorization": f"Bearer {token}"}
    farm.ask("POST", "/api/p2p/v1/expected-submissions", click, headers=headers).says(204)
    patiently(lambda: len(started) == 2)
    shot.save("fixed in the NLA")
    _, details = shot.render(CHANGED)
    assert details["kept"]["count"] >= 17
    assert len(started) == 2


@pytest.mark.usefixtures("long_frames")
def test_miniatures_find_the_few_frames_that_the_keys_have_missed(
    farm, versions, tmp_path, monkeypatch
):
    replace_keys(monkeypatch, see_nothing)
    shot = Shot(farm, versions, tmp_path / "shot")
    shot.render()
    shot.save("fixed in the NLA")
    second, details = shot.render(CHANGED)
    assert "kept" not in details
    assert "frame 10 only seemed unchanged" in shot.said(second)
    assert "overlooked an effect of this: the object “Cube” changed" in shot.said(second)
    assert pictures(second) == pictures(shot.render()[0])


@pytest.mark.usefixtures("long_frames")
@pytest.mark.parametrize(("way", "edit"), [("peer", "fixed in the NLA"), ("shared", "retimed")])
def test_miniatures_confirm_right_keys(farm, versions, tmp_path, monkeypatch, way, edit):
    made, render = [], KeyBlender.ask

    async def counted(*arguments, **named):
        answer = await render(*arguments, **named)
        made.extend(answer["confirmed"])
        return answer

    monkeypatch.setattr(KeyBlender, "ask", counted)
    shot = Shot(farm, versions, tmp_path / "shot")
    shot.render("--way", way)
    (shot.folder / "shot.blend").replace(shot.folder / "shot.blend1")
    shot.save(edit)
    _, details = shot.render(CHANGED, "--way", way)
    assert len(made) == details["kept"]["count"] + 1 >= 18


@pytest.mark.usefixtures("short_frames")
@pytest.mark.parametrize("edit", ["fixed", "wood.png"])
def test_a_frame_is_checked_where_an_edit_has_changed_no_key(
    farm, versions, tmp_path, monkeypatch, edit
):
    replace_keys(monkeypatch, see_nothing)
    shot = Shot(farm, versions, tmp_path / "shot")
    shot.render("--frames", "8-20")
    if edit == "fixed":  # the frames 10 and 11, far from the middle
        shot.save(edit)
    else:
        paint(shot.folder / edit, "red")
    second, details = shot.render(CHANGED, "--frames", "8-20")
    assert "kept" not in details
    named = shot.said(second).partition("overlooked an effect of this")[2]
    assert ("Cube" if edit == "fixed" else edit) in named
    assert pictures(second) == pictures(shot.render("--frames", "8-20")[0])


@pytest.mark.usefixtures("short_frames")
def test_files_keep_no_frame_once_keys_have_disproved_them(farm, versions, tmp_path, monkeypatch):
    def one_earlier_key_that_differs(files, frame, keys):
        if not files.is_earlier:
            return keys
        return KeySet(*"abc") if frame == 3 else None

    replace_keys(monkeypatch, one_earlier_key_that_differs)
    shot = Shot(farm, versions, tmp_path / "shot")
    shot.render()
    shot.save("fixed")
    said = farm.run("submit", shot.folder / "shot.blend", *NO_VIDEO, "--no-holds", CHANGED)
    assert "All frames are rendered" in said
    assert "evaluates other frames differently" in " ".join(said.split())


@pytest.mark.parametrize(
    ("frames", "edit"),
    [("short_frames", "with another light"), ("long_frames", "graded and fixed")],
)
def test_wrong_raw_passes_are_noticed(farm, looks, tmp_path, monkeypatch, request, frames, edit):
    request.getfixturevalue(frames)
    replace_keys(monkeypatch, see_only_the_look)
    shot = Shot(farm, looks, tmp_path / "shot")
    shot.render()
    shot.save(edit)
    second, details = shot.render(CHANGED)
    assert "finished_again" not in details
    assert "overlooked" in shot.said(second)
    assert pictures(second) == pictures(shot.render()[0])


@pytest.mark.usefixtures("long_frames")
def test_miniatures_of_another_look_confirm_raw_passes_and_save_no_file(farm, looks, tmp_path):
    shot = Shot(farm, looks, tmp_path / "shot")
    shot.render("--way", "shared")
    (shot.folder / "shot.blend").replace(shot.folder / "shot.blend1")
    shot.save("graded with passes")
    command = "submit", shot.folder / "shot.blend", *NO_VIDEO, "--way", "shared", CHANGED
    before = {*shot.folder.rglob("*.png")}
    assert "without rendering: 1-8" in farm.run(*command, "--paused")
    assert {*shot.folder.rglob("*.png")} == before
