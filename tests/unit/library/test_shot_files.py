"""Which files a folder or a wildcard stands for, and what their jobs are called."""

from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.library.shot_files import find_shots, names_many, shot_names

pytestmark = pytest.mark.on_windows


def create(folder: Path, *names: str) -> list[Path]:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    return [folder / name for name in names]


def test_a_folder_stands_for_its_scenes_without_backups_and_copies(tmp_path: Path) -> None:
    create(
        tmp_path, "a.blend1", "a.flamenco.blend", "._a.blend", ".trash/old.blend",
        "render/a/2030-01-02_030405/baked.blend", "file-store/x", "jobs/a/a.blend",
        "node/node.json", "node/raft.db", "node/work/a.blend",
    )  # fmt: skip
    with pytest.raises(Refused, match=r"There is no \.blend file in"):
        find_shots([tmp_path])
    named, other = create(tmp_path, "a.blend", "act 2/jobs/B.BLEND")
    assert find_shots([named, tmp_path, tmp_path / "a.blend1"]) == {named: False, other: True}


def test_wildcards_work_without_a_shell_and_brackets_stay_text(tmp_path: Path) -> None:
    scene, *_ = create(tmp_path / "[v2]", "a.blend", "a.blend1", "a.png", "b.blend")
    assert names_many([tmp_path / "[v2]/a*"])
    assert not names_many([scene])
    assert [*find_shots([tmp_path / "[v2]/a*"])] == [scene]
    with pytest.raises(Refused, match=r"There is no \.blend file in"):
        find_shots([tmp_path / "*.blend"])


def test_equal_names_get_the_folders_that_tell_them_apart() -> None:
    files = ["/f/1/work/light.blend", "/f/2/work/Light.blend", "/f/3/light.blend", "/f/3/end.blend"]
    names = shot_names([*map(Path, files)])
    assert [*names.values()] == ["1-work-light", "2-work-Light", "3-light", "end"]
