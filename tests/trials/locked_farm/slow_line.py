"""A machine outside renders over a slow line, which breaks while scene and results travel."""

import json
import random
import struct
import time
from pathlib import Path

from tests.integration.network.__main__ import print_now
from tests.integration.network.lab import scripted_jobs
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.namespaces import ROOT, run
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.trials.locked_farm.story import join_from_outside, say

MBIT = 2
FILE_BYTES = 5_000_000
BREAK_S = 25
SCRIPT = 'mkdir -p "{{outputs}}"; cp "{result}" "{{outputs}}/$1.bin"'


def play(folder: Path) -> None:
    """Fail unless the result arrives, each file travels once, and the farm keeps its manager."""
    with Studio(folder, 3) as studio:
        artist, gateway, home = studio.machines
        scripted_jobs.start(artist, gateway, worker=False)
        studio.wait_one_farm([artist, gateway])
        say(artist, "lock", "--yes")
        studio.wait_one_farm([artist, gateway])
        join_from_outside(studio, home, through=gateway)
        studio.wait_one_farm()
        for machine in (gateway, home):
            studio.lan.throttle(machine.number, MBIT)

        scene, result, output = (folder / name for name in ("scene.blend", "result", "frames"))
        scene.write_bytes(_large_scene())
        result.write_bytes(random.randbytes(FILE_BYTES))
        term, began_s = artist.cluster().term, time.monotonic()
        job = scripted_jobs.submit(artist, scene, output, SCRIPT.format(result=result), 1)
        for way in ("rx", "tx"):
            _break_half_way(studio, home, way)
            studio.lan.cut(home.number, artist.number)
            print_now(f"{time.monotonic() - began_s:.0f} s: the line is back ({way})")
        studio.wait(lambda: [*output.rglob("1.bin")], "the result is delivered", LONG_S)
        assert next(output.rglob("1.bin")).read_bytes() == result.read_bytes()
        received, sent = (_bytes(studio, home, way) / 1e6 for way in ("rx", "tx"))
        print_now(f"{time.monotonic() - began_s:.0f} s: {received:.1f} MB in, {sent:.1f} MB out")
        say(artist, "attempts", f"{job}/1")
        assert max(received, sent) < 1.8 * FILE_BYTES / 1e6, "a file has travelled twice"
        assert artist.cluster().term == term
        for machine in studio.machines:
            assert "Traceback" not in machine.log.read_text(), machine.log_tail(200)


def _large_scene() -> bytes:
    """Return a scene with more bytes after its end, which readers ignore."""
    scene, filling = (ROOT / "examples/orrery.blend").read_bytes(), random.randbytes(FILE_BYTES)
    return scene + struct.pack("<II", 0x184D2A50, len(filling)) + filling  # Zstandard skips it


def _break_half_way(studio: Studio, machine: Machine, way: str) -> None:
    studio.wait(lambda: _bytes(studio, machine, way) > FILE_BYTES / 2, "half has travelled", LONG_S)
    studio.lan.isolate(machine.number)
    time.sleep(BREAK_S)
    studio.lan.heal()


def _bytes(studio: Studio, machine: Machine, way: str) -> int:
    shown = run(
        "ip", "-n", studio.lan.namespaces[machine.number], "-s", "-j", "link", "show", "eth0"
    )
    return int(json.loads(shown)[0]["stats64"][way]["bytes"])
