"""An open and a locked farm of two nodes at 1 Gbit/s: the speed of a file, and of tasks."""

import asyncio
import hashlib
import json
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

import psutil
from yarl import URL

from flamenco_p2p.client.lines import open_lines, probe
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId, parse_id
from tests.integration.network.__main__ import print_now
from tests.integration.network.lab import scripted_jobs
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import ROOT
from tests.integration.network.lab.studio import Studio

FILE_BYTES = 100_000_000
TASKS = 100
P2P = "/api/p2p/v1"


def compare(folder: Path, rounds: int) -> None:
    """Print the medians of both farms, which work in turns."""
    with Studio(folder, 4) as studio:
        farms = {False: studio.machines[:2], True: studio.machines[2:]}
        studio.lan.partition([0, 1], [2, 3])
        content = random.randbytes(FILE_BYTES)
        blob = Blob(hashlib.sha256(content).hexdigest(), FILE_BYTES)
        for manager, _ in farms.values():
            scripted_jobs.start(manager, worker=False)
        for manager, worker in farms.values():
            studio.wait_one_farm([manager])
            scripted_jobs.start(worker, worker=True)
            assert manager.ask("POST", f"{P2P}/files/{blob.sha}/{blob.size}", content).status == 204
            studio.lan.throttle(manager.number, 1000)
        for farm in farms.values():
            studio.wait_one_farm(farm)
            _run_tasks(studio, farm)  # the worker has started, and everything is imported
        farms[True][0].run("lock", "--yes")
        found: dict[bool, list[tuple[float, ...]]] = {False: [], True: []}
        for number in range(rounds):
            for locked in (False, True) if number % 2 else (True, False):
                manager, worker = farms[locked]
                file_speed = _megabytes_per_s(studio, worker, manager, blob, locked)
                found[locked].append((file_speed, *_run_tasks(studio, farms[locked])))
                figures = (f"{figure:8.1f}" for figure in found[locked][-1])
                print_now(f"{'locked' if locked else 'open':6}{''.join(figures)}")
    for place, what in enumerate(("MB/s", "tasks/s", "processor ms/task of both nodes")):
        plain, secure = (median(one[place] for one in found[kind]) for kind in (False, True))
        print_now(f"{what}: {plain:.1f} open, {secure:.1f} locked ({secure / plain - 1:+.1%})")


def _run_tasks(studio: Studio, farm: list[Machine]) -> tuple[float, float]:
    """Return tasks per second, and the nodes' processor milliseconds for each."""
    job = {"name": "quick", "type": "scripted", "priority": 50, "submitter_platform": "linux",
           "settings": {"script": "true", "count": TASKS}}  # fmt: skip
    path = f"/api/v3/jobs/{farm[0].ask('POST', '/api/v3/jobs', job).json()['id']}"
    # Without the token, a locked node would look up the user of each new connection.
    user = {"Authorization": f"Bearer {(farm[0].folder / 'token').read_text().strip()}"}

    def is_done() -> bool:
        return bool(farm[0].ask("GET", path, None, user).json()["status"] == "completed")

    began_s, used_s = time.perf_counter(), _processor_s(farm)
    studio.wait(is_done, "the job is done")
    return TASKS / (time.perf_counter() - began_s), (_processor_s(farm) - used_s) * 1000 / TASKS


def _processor_s(farm: list[Machine]) -> float:
    return sum(sum(psutil.Process(one._node.pid).cpu_times()[:2]) for one in farm)


def _megabytes_per_s(
    studio: Studio, fetcher: Machine, holder: Machine, blob: Blob, locked: bool
) -> float:
    there = ["ip", "netns", "exec", studio.lan.namespaces[fetcher.number], sys.executable, "-m"]
    words = [str(fetcher.folder), f"http://{holder.address}:{PORT}", blob.sha, "x" * locked]
    seconds = subprocess.check_output([*there, __name__, *words], cwd=ROOT)
    return blob.size / 1e6 / float(seconds)


async def _download(identity: dict[str, str], url: str, sha: str, locked: str) -> float:
    """Download and check the file as the node with this identity does; return the seconds."""
    node, digest = NodeId(parse_id(identity["node_id"]) or b""), hashlib.sha256()
    lines = open_lines(node, bytes.fromhex(identity["private_key"]))
    lines.admit_only(frozenset({await probe(URL(url))}) if locked else None)
    began_s = time.perf_counter()
    with ThreadPoolExecutor(1) as threads:
        await PeerBlobs(node, threads).read(
            url, Blob(sha, FILE_BYTES), 0, FILE_BYTES, digest.update
        )
    assert digest.hexdigest() == sha
    return time.perf_counter() - began_s


if __name__ == "__main__":
    own = json.loads((Path(sys.argv[1]) / "node.json").read_text())
    print_now(str(asyncio.run(_download(own, *sys.argv[2:]))))
