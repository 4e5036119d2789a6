"""The output files of a job whose files are copied: list and download them."""

import hashlib
import io
import zipfile
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from click.testing import CliRunner
from PIL import Image
from PIL.PngImagePlugin import PngInfo

from flamenco_p2p.api.files import outputs
from flamenco_p2p.cli.program import program
from flamenco_p2p.client.base_client import as_user
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, format_id
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm

P2P = "/api/p2p/v1"
PICTURE = b"\x89PNG and so on"
PAGE = b"<script>alert('from a stranger')</script>"


def named(content: bytes) -> dict[str, Any]:
    return {"sha": hashlib.sha256(content).hexdigest(), "size": len(content)}


def give(farm: Farm, content: bytes) -> None:
    """Upload a file to the node."""
    name = named(content)
    farm.ask("POST", f"{P2P}/files/{name['sha']}/{name['size']}", raw=content).says(204)


def job_that_made(node: NodeInAThread, farm: Farm, *files: dict[str, Any]) -> str:
    """Return a job whose worker reported these output files."""
    here = format_id(node.farm.node_id)
    give(farm, b"a list of files")
    job = str(farm.submit(storage={"files": named(b"a list of files")})["id"])
    held = {"node": here, "held": [{"job_id": job, "how": "held"}]}
    farm.ask("POST", f"{P2P}/holdings", held).says(204)
    worker = farm.registered()
    worker.sign_on(node=here, can_fetch=True).says(200)
    worker.becomes("awake").says(204)
    task = worker.gets()
    worker.report(task["uuid"], attempt=task["attempt"], files=files).says(204)
    worker.completes(task["uuid"])
    return job


def test_outputs_are_listed_and_downloaded(node: NodeInAThread, own_farm: Farm) -> None:
    for content in (PICTURE, PAGE):
        give(own_farm, content)
    picture, page = "shot é/a b_0001.png", "index.html"
    job = job_that_made(
        node, own_farm, {"path": picture, **named(PICTURE)}, {"path": page, **named(PAGE)}
    )
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs?limit=1").says(200).json()
    rest = f"{P2P}/jobs/{job}/outputs?after={quote(answer['next'])}"
    listed = [*answer["outputs"], *own_farm.ask("GET", rest).says(200).json()["outputs"]]
    assert answer["total"] == 2
    assert [(one["path"], one["home"]) for one in listed] == [(page, False), (picture, False)]
    assert listed[0]["holders"] == [format_id(node.farm.node_id)]

    whole = own_farm.ask("GET", listed[1]["url"]).says(200)
    assert (whole.body, whole.headers["Content-Type"]) == (PICTURE, "image/png")
    part = own_farm.ask("GET", listed[1]["url"], headers={"Range": "bytes=1-3"}).says(206)
    assert part.body == b"PNG"
    strange = own_farm.ask("GET", listed[0]["url"]).says(200)
    assert strange.headers["Content-Disposition"].startswith(
        "attachment"
    )  # a script must not run on the farm's page


def test_all_outputs_come_in_one_archive(
    node: NodeInAThread, own_farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(outputs, "FETCH_TIMEOUT_S", 0.0)
    monkeypatch.setattr(outputs, "PAGE_SIZE", 2)
    monkeypatch.setattr(outputs, "CHUNK_BYTES", 5)
    give(own_farm, PICTURE)
    pictures = [{"path": f"shot é?/{number:04}.png", **named(PICTURE)} for number in range(5)]
    lost = {"path": "lost.png", **named(b"never given")}
    job = job_that_made(node, own_farm, *pictures, lost)
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs.zip").says(200)
    assert answer.headers["Content-Type"] == "application/zip"
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        assert archive.testzip() is None
        found = {name: archive.read(name) for name in archive.namelist()}
    assert found.pop("missing files.txt").startswith(b"lost.png: ")
    assert found == {picture["path"]: PICTURE for picture in pictures}
    on_windows = {"User-Agent": "Mozilla/5.0 (Windows NT 10.0; Win64; x64)"}
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs.zip", headers=on_windows).says(200)
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        assert archive.read("shot é%3F/0000.png") == PICTURE


def test_in_an_archive_the_newest_file_of_a_name_has_that_name(node, own_farm: Farm) -> None:
    for content in (PICTURE, PAGE):
        give(own_farm, content)
    job = job_that_made(node, own_farm, {"path": "0001.png", **named(PICTURE)})
    worker = own_farm.registered()
    worker.sign_on(node=format_id(node.farm.node_id), can_fetch=True).says(200)
    worker.becomes("awake").says(204)
    task = worker.gets()
    again = [{"path": "0001.png", **named(PAGE)}]
    worker.report(task["uuid"], attempt=task["attempt"], files=again).says(204)
    worker.completes(task["uuid"])
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs.zip").says(200)
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        found = {name: archive.read(name) for name in archive.namelist()}
    assert found == {"0001.png": PAGE, "task 1/0001.png": PICTURE}


def test_a_job_without_outputs_has_no_archive(own_farm: Farm) -> None:
    job = own_farm.submit()["id"]
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs.zip").says(404)
    assert "no files to download" in answer.message


def test_a_lost_output_is_reported_as_unavailable(
    node: NodeInAThread, own_farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(outputs, "FETCH_TIMEOUT_S", 0.0)
    job = job_that_made(node, own_farm, {"path": "0001.png", **named(b"never given")})
    (lost,) = own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs").says(200).json()["outputs"]
    assert "0001.png" in own_farm.ask("GET", lost["url"]).says(503).message
    own_farm.ask("GET", lost["url"].replace("0001", "0002")).says(404)
    own_farm.ask("GET", f"{P2P}/jobs/{job}/outputs?after=x").says(400)


def test_fetch_says_how_far_it_came_when_a_file_is_unavailable(
    node: NodeInAThread, own_farm: Farm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(outputs, "FETCH_TIMEOUT_S", 0.0)
    give(own_farm, PICTURE)
    contents = b"never given", PICTURE, b"nor this"
    files = [{"path": f"000{no}.png", **named(one)} for no, one in enumerate(contents, 1)]
    job = job_that_made(node, own_farm, *files)
    said = CliRunner().invoke(program, ["--manager", node.url, "fetch", job, str(tmp_path / "out")])
    assert said.exit_code
    assert "Fetched 1 of 3 files. 2 are missing, for example: “0001.png” is" in said.output
    assert (tmp_path / "out/0002.png").read_bytes() == PICTURE


def test_fetch_leaves_an_equal_picture_with_other_metadata(node, own_farm, tmp_path: Path) -> None:
    for name in ("farm.png", "0001.png"):
        (text := PngInfo()).add_text("Copyright", name)
        Image.new("RGB", (4, 4), "gold").save(tmp_path / name, pnginfo=text)
    result, own = ((tmp_path / name).read_bytes() for name in ("farm.png", "0001.png"))
    give(own_farm, result)
    job = job_that_made(node, own_farm, {"path": "0001.png", **named(result)})
    said = CliRunner().invoke(program, ["--manager", node.url, "fetch", job, str(tmp_path)])
    assert "0 of them are new" in said.output
    assert (tmp_path / "0001.png").read_bytes() == own


def test_a_node_lists_the_jobs_whose_files_it_stores(node: NodeInAThread, own_farm: Farm) -> None:
    give(own_farm, PICTURE)
    job = job_that_made(node, own_farm, {"path": "0001.png", **named(PICTURE)})
    kept = own_farm.ask("GET", f"{P2P}/node/files").says(200).json()
    (claim,) = kept["kept"]
    assert (claim["job_id"], claim["results_bytes"]) == (job, len(PICTURE))
    assert kept["used_bytes"] >= len(PICTURE)


@pytest.mark.parametrize(
    ("path", "expected"),
    [("{outputs}/shot {a}/######", "shot {a}"), ("{outputs}/######", ""), (None, "")],
)
def test_the_artists_machine_names_the_folder_of_the_frames(
    node: NodeInAThread, own_farm: Farm, tmp_path: Path, path: str | None, expected: str
) -> None:
    give(own_farm, b"a list of files")
    home = {"home": format_id(node.farm.node_id), "home_id": node.farm.output_folders.add(tmp_path)}
    what: dict[str, Any] = {"storage": {"files": named(b"a list of files") | home}}
    if path is not None:
        settings = {
            "frames": "1", "chunk_size": 1, "blendfile": "{checkout}/a.blend", "fps": 24,
            "format": "PNG", "image_file_extension": ".png", "render_output_path": path,
        }  # fmt: skip
        what |= {"type": "simple-blender-render", "settings": settings}
    job = own_farm.submit(**what)
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job['id']}/folder").says(200).json()
    assert Path(answer["folder"]) == tmp_path / expected


def test_only_the_machines_user_ends_the_warning_about_a_lost_folder(
    node: NodeInAThread, own_farm: Farm, tmp_path: Path
) -> None:
    job = JobId(b"1" * 16)
    folders = node.farm.output_folders
    folders.deliveries_of(job).begin_delivery(tmp_path, "take 1/0001.png", Blob("a" * 64, 1))
    folders.lose_folder(tmp_path / "take 1", {job})
    path = f"{P2P}/jobs/{format_id(job)}/lost-folder"
    own_farm.ask("DELETE", path).says(403)
    assert folders.lost_folders() == {job: tmp_path / "take 1"}
    own_farm.ask("DELETE", path, headers=as_user(node.farm.token)).says(204)
    assert folders.lost_folders() == {}
