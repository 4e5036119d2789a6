"""Uploads from a machine without a node: a node stores the files of its job."""

import asyncio
import hashlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.files.blobs.workspaces import manifest_files
from flamenco_p2p.submit.upload_targets import RemoteUploadTarget
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm

NEEDED = "/api/p2p/v1/files/needed"


def test_a_client_uploads_only_missing_files(node: NodeInAThread, tmp_path: Path) -> None:
    picture = tmp_path / "wood.png"
    picture.write_bytes(b"brown" * 1_000_000)
    sent: list[int] = []

    async def upload() -> tuple[Blob, Blob, Blob, str]:
        async with FarmClient(node.url) as farm:
            target = RemoteUploadTarget(farm)
            with ThreadPoolExecutor(1) as threads:

                def upload_twice() -> tuple[Blob, Blob, Blob]:
                    first = target.put_file(str(picture), sent.append)
                    count = len(sent)
                    again = target.put_file(str(picture), sent.append)
                    assert sum(sent[count:]) == 0, "it was sent twice"
                    listed = [ManifestFile("tex/wood.png", first.sha, first.size)]
                    return first, again, target.put_manifest(listed)

                return *await asyncio.get_running_loop().run_in_executor(
                    threads, upload_twice
                ), target.node

    first, again, manifest, name = asyncio.run(upload())
    store = node.farm.blobs
    assert store is not None
    assert first == again
    assert sum(sent) == 5_000_000
    assert Path(store.path(first)).read_bytes() == picture.read_bytes()
    assert [file.blob for file in manifest_files(store.path(manifest))] == [first]
    assert name == format_id(node.farm.node_id)


def test_an_upload_with_other_content_is_refused(farm: Farm) -> None:
    sha = hashlib.sha256(b"right").hexdigest()
    path = f"/api/p2p/v1/files/{sha}/5"
    farm.ask("POST", path, raw=b"wrong").says(417)
    farm.ask("POST", path, raw=b"right and more").says(417)
    offer = {"files": [{"sha": sha, "size": 5}]}
    assert farm.ask("POST", NEEDED, offer).says(200).json()["files"] == offer["files"]
    farm.ask("POST", path, raw=b"right").says(204)
    assert farm.ask("POST", NEEDED, offer).says(200).json()["files"] == []
    farm.ask("POST", "/api/p2p/v1/files/..%2F..%2Fx/5", raw=b"right").says(400)
    farm.ask("POST", NEEDED, {"files": [{"sha": "../x", "size": 5}]}).says(400)


def test_a_node_can_only_report_its_own_files(node: NodeInAThread, own_farm: Farm) -> None:
    own, other = format_id(node.farm.node_id), "7c1f0a52-5d0e-4e3c-9d0b-2f1a4b6c8d90"
    own_farm.ask("POST", "/api/p2p/v1/holdings", {"node": own, "held": []}).says(204)
    own_farm.ask("POST", "/api/p2p/v1/holdings", {"node": other, "held": []}).says(403)


def test_a_report_of_stalls_may_name_unknown_jobs_but_no_invalid_ids(own_farm: Farm) -> None:
    unknown = "0d5c7f1a-0000-4000-8000-000000000003"
    stall = {"job_id": unknown, "purpose": "task", "holders": [unknown]}
    own_farm.ask("POST", "/api/p2p/v1/stalls", {"stalls": [stall]}).says(204)
    for wrong in ({"job_id": "shot"}, {"holders": ["desk"]}, {"purpose": "other"}):
        own_farm.ask("POST", "/api/p2p/v1/stalls", {"stalls": [stall | wrong]}).says(400)
