"""What a worker makes of the files that scripts have looked for, also for an artist on Windows."""

import json
import os
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.common.notices import errors
from flamenco_p2p.common.protocol.lines import OBSERVED
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.errors import wanted_files
from flamenco_p2p.rules.files.origins import Origins
from flamenco_p2p.submit.blend.searches import changed_reads
from flamenco_p2p.worker.blender.reads import MAX_READS, ObservedReads
from flamenco_p2p.worker.blender.result_paths import ResultPaths

pytestmark = pytest.mark.on_windows

ORIGINS = Origins(
    paths={"": "", "D": "D:", "D/film": "D:/film", "_deep/1": "E:/maps"},
    left_out={"D:/film": ["Sizes.csv", "shot.blend1", "render", ".git"]},
    output="D:/film/render",
)


@pytest.fixture
def folders(tmp_path: Path) -> TaskFolders:
    checkout, outputs = tmp_path / "inputs/0123456789abcdef/files", tmp_path / "outputs/attempt"
    (checkout / "D/film").mkdir(parents=True)
    outputs.mkdir(parents=True)
    return TaskFolders(checkout=str(checkout), outputs=str(outputs))


def observed(folder: Path, *looks: tuple[str, str]) -> ObservedReads:
    reads = ObservedReads()
    lines = [["opened", str(folder)], *(["read", str(folder / a), b, 0, not b] for a, b in looks)]
    assert all(reads.add(OBSERVED + json.dumps(one)) for one in lines)
    return reads


@pytest.mark.parametrize(
    ("look", "named"),
    [
        (("sizes.CSV", ""), ["D:/film/sizes.CSV"]),
        (("", "*"), ["D:/film/Sizes.csv"]),
        (("", "*.txt"), []),
        (("optional/a.json", ""), []),
    ],
)
def test_only_files_that_the_artist_has_are_named(folders, look, named) -> None:
    error, _ = observed(Path(folders.checkout, "D/film"), look).findings(folders, ORIGINS)
    assert ([error.values["path"]] if error else []) == named


@pytest.mark.parametrize(
    ("name", "added", "wanted"),
    [
        ("a[b].mp4", (), ["D:/data/a[[]b].mp4"]),
        ("wind_0012.csv", (), ["D:/data/wind_*.csv"]),
        ("wind_0012.csv", ("D:/data/wind_*.csv",), []),
        ("rain.csv", ("D:/data/wind_*.csv",), ["D:/data/*.csv"]),
    ],
)
def test_each_stop_asks_for_more_files_of_a_folder(folders, name, added, wanted) -> None:
    reads = observed(Path(folders.checkout, "D/data"), (name, ""))
    error, _ = reads.findings(folders, structs.replace(ORIGINS, added=added))
    assert (wanted_files(error) if error else []) == wanted


def test_a_file_of_the_project_that_is_not_at_its_absolute_path_is_an_error(tmp_path: Path) -> None:
    project = tmp_path / "elsewhere" / "film"
    origins = Origins(paths={}, left_out={project.as_posix(): ["sizes.csv"]})
    apart = TaskFolders(checkout=f"{tmp_path}/node/in/a/files", outputs=f"{tmp_path}/node/out/a")
    error, _ = observed(project, ("sizes.csv", "")).findings(apart, origins)
    assert error.code == errors.ABSOLUTE_PATH


@pytest.mark.parametrize("name", ["scans/{}.obj", "{}/a.obj", "a{}b/c/../d/e.txt", "../{}.csv"])
def test_many_reads_become_few_that_still_notice_each_change(tmp_path: Path, name: str) -> None:
    film = tmp_path / "film"
    paths = [os.path.normpath(film / name.format(f"{chr(97 + n % 26)}{n}")) for n in range(300)]
    for path in map(Path, paths):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    reads = observed(film, *((one, "") for one in paths)).for_farm(None)
    assert len(reads) <= MAX_READS
    changed = {Path(path) for path, _ in changed_reads(reads, str(film / "a.blend"), 0)}
    assert changed == {*map(Path, paths)}


def test_a_line_that_only_looks_like_a_report_does_no_harm() -> None:
    reads = ObservedReads()
    assert not any(map(reads.add, ("Saved: a", f"Fra:1 {OBSERVED}[", f'x{OBSERVED}["read", 1]')))
    assert reads.for_farm(None) == ()


def test_a_path_on_another_drive_than_the_result_becomes_absolute(folders) -> None:
    paths = ResultPaths(folders, ORIGINS, str(Path(folders.checkout, "D/film/shot.blend")))
    result, start = Path(folders.outputs, "a.mtl"), "map_Kd ../../inputs/0123456789abcdef/files"
    result.write_bytes(f"{start}/D/film/a b.png\n{start}/_deep/1/c.png\n".encode())
    assert paths.rewrite_new({}) == []
    assert result.read_text("utf-8") == "map_Kd ../a b.png\nmap_Kd E:/maps/c.png\n"
