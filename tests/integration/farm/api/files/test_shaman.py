"""File uploads as Flamenco's add-on sends them, and the deletion of unused files."""

import hashlib
import json
import os
import threading
import time
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm, answer_of, eventually
from tests.support.on_disk import files_below

SHAMAN = f"{V3}/shaman"
ADD_ON = {"User-Agent": "Flamenco/3.9-beta1 (Blender add-on)"}
BINARY = {"Content-Type": "application/octet-stream"}


def spec(data: bytes, path: str) -> dict[str, Any]:
    """Return the add-on's description of a file."""
    return {"sha": hashlib.sha256(data).hexdigest(), "size": len(data), "path": path}


def fresh(size: int = 100) -> bytes:
    """Return random bytes, which the farm does not have."""
    return os.urandom(size)


def lacking(farm: Farm, *files: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the files that the farm asks for."""
    answer = farm.ask("POST", f"{SHAMAN}/checkout/requirements", {"files": files})
    return list(answer.says(200).json()["files"])


def url_of(file: dict[str, Any]) -> str:
    """Return the address of a file."""
    return f"{SHAMAN}/files/{file['sha']}/{file['size']}"


def status(farm: Farm, file: dict[str, Any]) -> str:
    """Return the status of a file."""
    return str(farm.ask("GET", url_of(file)).says(200).json()["status"])


def send(farm: Farm, file: dict[str, Any], data: bytes, **headers: str) -> Answer:
    """Upload a file."""
    sent = BINARY | {name.replace("_", "-"): value for name, value in headers.items()}
    return farm.ask("POST", url_of(file), raw=data, headers=sent)


def check_out(farm: Farm, path: str, *files: dict[str, Any], **more: Any) -> Answer:
    """Create a checkout."""
    body = {"files": files, "checkoutPath": path}
    return farm.ask("POST", f"{SHAMAN}/checkout/create", body, **more)


def storage_of(node: NodeInAThread) -> Path:
    """Return the path of a node's storage."""
    return Path(node.farm.manager.settings.storage)


def packed(farm: Farm, name: str, contents: dict[str, bytes]) -> str:
    """Upload files as the add-on does before it submits; return the checkout's path."""
    files = {path: spec(data, path) for path, data in contents.items()}
    for file in lacking(farm, *files.values()):
        assert file["status"] == "unknown"
        assert status(farm, file) == "unknown"
        data = contents[file["path"]]
        send(farm, file, data, X_Shaman_Can_Defer_Upload="True").says(200)
    assert lacking(farm, *files.values()) == []
    return str(check_out(farm, name, *files.values()).says(200).json()["checkoutPath"])


# --- uploads


def test_missing_files_are_listed_in_order_and_once(farm: Farm) -> None:
    one, two = fresh(), fresh()
    files = [spec(one, "a"), spec(two, "b"), spec(one, "c")]
    assert lacking(farm, *files) == [dict(file, status="unknown") for file in files[:2]]
    send(farm, files[1], two).says(200)
    assert lacking(farm, *files) == [dict(files[0], status="unknown")]
    assert lacking(farm) == []


def test_uploads_get_the_same_responses_as_in_flamenco(farm: Farm) -> None:
    data = fresh()
    file = spec(data, "x")
    first = send(farm, file, data, X_Shaman_Original_Filename="=?utf-8?q?k=C3=A4se?=").says(200)
    assert first.body == b""
    assert "Content-Type" not in first.headers
    again = send(farm, file, data).says(208)
    assert again.body == b""
    assert again.headers["Content-Type"].lower() == "text/plain; charset=utf-8"
    assert status(farm, file) == "stored"


def test_an_empty_file_can_be_uploaded(farm: Farm) -> None:
    assert send(farm, spec(b"", "x"), b"").status in (200, 208)
    assert status(farm, spec(b"", "x")) == "stored"


def test_upper_case_checksums_identify_the_same_file(farm: Farm) -> None:
    data = fresh()
    file = spec(data, "x")
    in_upper_case = dict(file, sha=file["sha"].upper())
    send(farm, in_upper_case, data).says(200)
    assert status(farm, file) == "stored"
    assert lacking(farm, in_upper_case) == []


@pytest.mark.parametrize("change", [b"", b"longer", b"another content of that size"])
def test_wrong_content_is_refused_and_not_stored(farm: Farm, change: bytes) -> None:
    file = spec(os.urandom(4) + b"ontent", "x")
    send(farm, file, change[: file["size"]] or change).says(417)
    assert status(farm, file) == "unknown"


def test_an_endless_body_is_cut_off(farm: Farm) -> None:
    file = spec(fresh(), "x")

    def endless() -> Iterator[bytes]:
        for _ in range(10_000):
            yield b"x" * 65536

    connection = farm.connect()
    try:
        connection.request("POST", url_of(file), endless(), BINARY, encode_chunked=True)
    except OSError:
        pass  # the farm closed the connection
    else:
        assert answer_of(connection).status == 417
    assert status(farm, file) == "unknown"


@pytest.mark.parametrize(
    "path",
    ["ab/1", "x/1", "../../etc/1", f"{'g' * 64}/1", f"{'a' * 63}/1", f"{'a' * 64}/x",
     f"{'a' * 64}/-1", f"{'a' * 64}/1.0", f"{'a' * 64}/99999999999999999999", f"{'ä' * 64}/1"],
)  # fmt: skip
def test_an_invalid_file_name_is_refused(farm: Farm, path: str) -> None:
    quoted = path.replace("ä", "%C3%A4").replace("../../", "..%2F..%2F")
    farm.ask("GET", f"{SHAMAN}/files/{quoted}").says(400)
    farm.ask("POST", f"{SHAMAN}/files/{quoted}", raw=b"x").says(400)


@pytest.mark.parametrize("word", ["1", "t", "TRUE", "True", "false", "F", "0"])
def test_uploads_are_never_deferred(farm: Farm, word: str) -> None:
    data = fresh()
    send(farm, spec(data, "x"), data, X_Shaman_Can_Defer_Upload=word).says(200)


@pytest.mark.parametrize(
    "header",
    [{"X-Shaman-Can-Defer-Upload": "yes"}, {"X-Shaman-Original-Filename": "=?klingon?q?x?="}],
)
def test_invalid_headers_are_refused(farm: Farm, header: dict[str, str]) -> None:
    data = fresh()
    farm.ask("POST", url_of(spec(data, "x")), raw=data, headers=header).says(400)


def test_two_clients_can_upload_the_same_file_at_once(farm: Farm) -> None:
    data = fresh(5_000_000)
    file = spec(data, "x")
    half, meet = len(data) // 2, threading.Barrier(2)
    statuses: list[int] = []

    def sending() -> None:
        connection = farm.connect()
        connection.putrequest("POST", url_of(file))
        connection.putheader("Content-Length", str(len(data)))
        connection.endheaders(data[:half])
        meet.wait()
        eventually(lambda: status(farm, file) == "uploading" or statuses)
        connection.send(data[half:])
        statuses.append(answer_of(connection).status)

    threads = [threading.Thread(target=sending) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(statuses) == [200, 208]
    assert status(farm, file) == "stored"


def test_an_interrupted_upload_leaves_nothing(own_farm: Farm, node: NodeInAThread) -> None:
    data = fresh(3_000_000)
    file = spec(data, "x")
    connection = own_farm.connect()
    connection.putrequest("POST", url_of(file))
    connection.putheader("Content-Length", str(len(data)))
    connection.endheaders(data[:-1])
    eventually(lambda: status(own_farm, file) == "uploading")
    connection.close()
    eventually(lambda: status(own_farm, file) == "unknown")
    eventually(lambda: not files_below(storage_of(node)))


# --- checkouts


@pytest.mark.parametrize(
    "body",
    [b"", b"[]", b"{}", b'{"files":3}', b'{"files":[{}]}', b'{"files":[{"sha":"x"}]}', b"{",
     b'{"files":[{"sha":"ab","size":1,"path":"x"}]}'],
)  # fmt: skip
@pytest.mark.parametrize("operation", ["requirements", "create"])
def test_an_invalid_file_list_is_refused(farm: Farm, operation: str, body: bytes) -> None:
    as_json = {"Content-Type": "application/json"}
    farm.ask("POST", f"{SHAMAN}/checkout/{operation}", raw=body, headers=as_json).says(400)
    farm.ask("POST", f"{SHAMAN}/checkout/{operation}", raw=b'{"files":[]}', headers=BINARY).says(
        400
    )


@pytest.mark.parametrize("path", ["../x", "/etc/x", "a/../../x", "C:\\x", "a//b", "a\0b", ""])
def test_a_file_outside_the_checkout_is_refused(farm: Farm, path: str) -> None:
    file = spec(b"", path)
    body = {"files": [file]}
    farm.ask("POST", f"{SHAMAN}/checkout/requirements", body).says(400)
    check_out(farm, "job", file).says(400)


@pytest.mark.parametrize("path", ["", "..", "../x", "/x", "x/../../y"])
def test_a_checkout_outside_the_storage_is_refused(farm: Farm, path: str) -> None:
    check_out(farm, path).says(400)


def test_missing_files_are_named(farm: Farm) -> None:
    answer = check_out(farm, "job", spec(fresh(), "textures/wood.png")).says(424)
    assert "textures/wood.png" in answer.message


def test_a_checkout_accepts_any_job_name(own_farm: Farm, node: NodeInAThread) -> None:
    checkout_path = packed(own_farm, "what? {a}: job*", {"scene.blend": b"scene"})
    assert checkout_path == "what_ _a__ job_"
    assert (storage_of(node) / "jobs" / checkout_path / "scene.blend").read_bytes() == b"scene"


def test_a_retried_checkout_is_created_once(own_farm: Farm, node: NodeInAThread) -> None:
    packed(own_farm, "job", {"x": b"x"})
    key = {"Idempotency-Key": str(uuid.uuid4())}
    places = {
        check_out(own_farm, "job", spec(b"x", "x"), headers=key).says(200).json()["checkoutPath"]
        for _ in range(2)
    }
    assert len(places) == 1
    assert len(list((storage_of(node) / "jobs").iterdir())) == 2


def test_disabled_uploads_get_503_without_retry_after(own_farm: Farm) -> None:
    own_farm.ask("PATCH", "/api/p2p/v1/settings", {"shaman.enabled": False}).says(204)
    file = spec(b"x", "x")
    for answer in (
        own_farm.ask("POST", f"{SHAMAN}/checkout/requirements", {"files": [file]}),
        check_out(own_farm, "job", file),
        own_farm.ask("GET", url_of(file)),
        send(own_farm, file, b"x"),
    ):
        answer.says(503)
        assert "Retry-After" not in answer.headers


def test_nothing_is_written_to_an_unmounted_storage(own_farm: Farm, tmp_path: Path) -> None:
    gone = str(tmp_path / "not mounted")
    own_farm.ask("PATCH", "/api/p2p/v1/settings", {"shared_storage_path": gone}).says(204)
    assert "not available" in send(own_farm, spec(b"x", "x"), b"x").says(409).message
    assert not Path(gone).exists()


# --- with jobs


def submit(
    farm: Farm, blendfile: str, target: Path, checkout_path: str = "", **headers: str
) -> str:
    """Submit a job that reads a file; return its id."""
    body = farm.submission(
        type="copy-a-file", settings={"blendfile": blendfile, "target": str(target)}
    )
    if checkout_path:
        body["storage"] = {"shaman_checkout_id": checkout_path}
    answer = farm.ask("POST", f"{V3}/jobs", body, headers=headers)
    return str(answer.says(200).json()["id"])


def deleted(farm: Farm, *jobs: str) -> None:
    """Delete jobs and wait until they are gone."""
    for job in jobs:
        farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    eventually(lambda: all(farm.ask("GET", f"{V3}/jobs/{job}").status == 404 for job in jobs))


def blobs(node: NodeInAThread) -> Sequence[Path]:
    """Return the files in the store."""
    return files_below(storage_of(node) / "file-store/stored", "*.blob")


def test_a_job_is_uploaded_rendered_and_deleted(tmp_path: Path) -> None:
    with NodeInAThread(tmp_path / "node", worker=True) as node:
        farm = Farm(node.url)
        contents = {"scene.blend": fresh(2_000_000), "textures/wood.png": fresh(), "empty": b""}
        checkout_path = packed(farm, "my film", contents)
        target = tmp_path / "result"
        job = submit(farm, f"{{jobs}}/{checkout_path}/textures/wood.png", target, checkout_path)
        eventually(lambda: farm.job(job)["status"] == "completed")
        assert target.read_bytes() == contents["textures/wood.png"]
        checkout = storage_of(node) / "jobs" / checkout_path
        assert checkout.is_dir()
        deleted(farm, job)
        assert not checkout.exists()
        assert len(blobs(node)) == 3
        farm.close()


def test_a_checkout_is_deleted_with_its_last_job(
    own_farm: Farm, node: NodeInAThread, tmp_path: Path
) -> None:
    checkout_path = packed(own_farm, "job", {"x.blend": b"x"})
    file, checkout = f"{{jobs}}/{checkout_path}/x.blend", storage_of(node) / "jobs" / checkout_path
    first, second, third = (submit(own_farm, file, tmp_path / "y", checkout_path) for _ in range(3))
    deleted(own_farm, first)
    assert checkout.exists()
    deleted(own_farm, second, third)
    assert not checkout.exists()


def test_deleting_a_job_deletes_only_its_own_checkout(
    own_farm: Farm, node: NodeInAThread, tmp_path: Path
) -> None:
    others = [packed(own_farm, name, {"x.blend": b"x"}) for name in ("film/a", "film/b", "other")]
    for checkout_path in (".", "..", "film", "../jobs", "film/", "/", "film/../film/b"):
        deleted(own_farm, submit(own_farm, "/x.blend", tmp_path / "y", checkout_path))
        for other in others:
            assert (storage_of(node) / "jobs" / other / "x.blend").read_bytes() == b"x", (
                checkout_path
            )


def test_the_checkout_of_a_job_without_checkout_id_is_deleted_too(
    own_farm: Farm, node: NodeInAThread, tmp_path: Path
) -> None:
    checkout_path = packed(own_farm, "show/job", {"x.blend": b"x"})
    file = f"{{jobs}}/{checkout_path}/x.blend"
    script = submit(own_farm, file, tmp_path / "y")
    assert "storage" not in own_farm.job(script)
    job = submit(own_farm, file, tmp_path / "y", **ADD_ON)
    assert own_farm.job(job)["storage"] == {"shaman_checkout_id": checkout_path}
    deleted(own_farm, job)
    assert not (storage_of(node) / "jobs/show").exists()


def test_a_job_is_deleted_only_with_its_checkout(
    own_farm: Farm, node: NodeInAThread, tmp_path: Path
) -> None:
    (tmp_path / "nas").mkdir()
    setting = {"shared_storage_path": str(tmp_path / "nas")}
    own_farm.ask("PATCH", "/api/p2p/v1/settings", setting).says(204)
    checkout_path = packed(own_farm, "job", {"x.blend": b"x"})
    job = submit(own_farm, f"{{jobs}}/{checkout_path}/x.blend", tmp_path / "y", checkout_path)
    (tmp_path / "nas").rename(tmp_path / "away")
    own_farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    eventually(lambda: node.farm.manager.job_removal._backoffs)
    assert own_farm.job(job)["delete_requested_at"]
    (tmp_path / "away").rename(tmp_path / "nas")
    eventually(lambda: own_farm.ask("GET", f"{V3}/jobs/{job}").status == 404)
    assert not (tmp_path / "nas/jobs" / checkout_path).exists()


# --- upkeep


def test_old_files_without_a_job_are_deleted(own_farm: Farm, node: NodeInAThread) -> None:
    packed(own_farm, "job", {"used": b"used"})
    send(own_farm, spec(b"old", "x"), b"old").says(200)
    send(own_farm, spec(b"young!", "x"), b"young!").says(200)
    long_ago = time.time() - 32 * 86_400
    for blob in blobs(node):
        if blob.name in ("3.blob", "4.blob"):
            os.utime(blob, (long_ago, long_ago))
    shaman = node.farm.manager.shaman
    node.do(shaman.maintain(clock.steady_s() + 29, clock.now_ms()))
    assert len(blobs(node)) == 3
    node.do(shaman.maintain(clock.steady_s() + 31, clock.now_ms()))
    assert sorted(blob.name for blob in blobs(node)) == ["4.blob", "6.blob"]
    at_once = {"shaman.garbageCollect.maxAge": "0s"}
    own_farm.ask("PATCH", "/api/p2p/v1/settings", at_once).says(204)
    node.do(shaman.maintain(clock.steady_s() + 1e6, clock.now_ms()))
    assert len(blobs(node)) == 2, "a submission may still be on its way"


def test_no_file_is_deleted_if_garbage_collection_is_off(
    own_farm: Farm, node: NodeInAThread
) -> None:
    packed(own_farm, "job", {"used": b"used"})
    send(own_farm, spec(b"old", "x"), b"old").says(200)
    for blob in blobs(node):
        os.utime(blob, (1, 1))
    never = {"shaman.garbageCollect.period": "0s"}
    own_farm.ask("PATCH", "/api/p2p/v1/settings", never).says(204)
    node.do(node.farm.manager.shaman.maintain(clock.steady_s() + 1e6, clock.now_ms()))
    assert len(blobs(node)) == 2


def test_a_list_of_100_000_files_does_not_block_other_requests(own_farm: Farm) -> None:
    files = [spec(b"", f"folder {n // 100}/file {n}.png") for n in range(100_000)]
    body = json.dumps({"files": files}).encode()
    as_json = {"Content-Type": "application/json"}
    other = Farm(own_farm.url)
    done = threading.Event()
    answered: list[Answer] = []

    def ask() -> None:
        url = f"{SHAMAN}/checkout/requirements"
        answered.append(other.ask("POST", url, raw=body, headers=as_json))
        done.set()

    thread = threading.Thread(target=ask)
    thread.start()
    count = 0
    while not done.is_set():
        own_farm.get("/version")
        count += 1
    thread.join()
    other.close()
    assert len(answered[0].says(200).json()["files"]) == 1
    assert count > 10, "others were answered meanwhile"
