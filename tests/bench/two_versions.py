"""`python -m tests.bench.two_versions`: comparing two large .blend files, against hashing them."""

import hashlib
import os
import tempfile
import time
from pathlib import Path
from statistics import median

from rich.console import Console

from flamenco_p2p.rules.changes.comparison import MAIN
from flamenco_p2p.submit.blend.inventory_child import carry_out
from flamenco_p2p.submit.blend.inventory_messages import (
    BlendVersion,
    InventoryOrder,
    SceneChanges,
)
from flamenco_p2p.system.disk import read_json
from tests.bench.figures import Figure, show
from tests.support.projects.blenders import run_script


def hashed(path: Path) -> dict[str, BlendVersion]:
    with path.open("rb") as file:
        key, status = hashlib.file_digest(file, "sha256").hexdigest(), path.stat()
    known = status.st_size, status.st_mtime_ns, status.st_ino
    return {MAIN: BlendVersion(key, (os.fsencode(path),), known)}


def ratio(paths: list[Path], *, knows_old: bool) -> float:
    began_s = time.perf_counter()
    old, new = map(hashed, paths)
    hashing_s = time.perf_counter() - began_s
    with tempfile.TemporaryDirectory() as folder:
        common = {"folder": os.fsencode(folder), "old": old}
        if knows_old:
            carry_out(InventoryOrder(**common))
        began_s = time.perf_counter()
        carry_out(InventoryOrder(**common, new=new, frames="1-120", answer="answer"))
        comparing_s = time.perf_counter() - began_s
        assert read_json(Path(folder, "answer"), SceneChanges).frames == "55-66"
    return comparing_s / hashing_s


def measure(folder: Path, kind: str, *, knows_old: bool) -> Figure:
    paths = [folder / f"{version}-{kind}.blend" for version in ("old", "new")]
    read = "the new one is read" if knows_old else "both are read"
    return Figure(
        what="comparing, against hashing",
        setting=f"{kind}, {paths[0].stat().st_size / 1e6:.0f} MB, {read}",
        unit="times",
        value=median(ratio(paths, knows_old=knows_old) for _ in range(3)),
        goal="2",
        how="The time to compare two files, divided by that for their SHA-256; median of three.",
    )


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-bench-") as place:
        run_script("embedded", "make_large_versions", place)
        cases = [(kind, knows) for kind in ("plain", "compressed") for knows in (True, False)]
        show([measure(Path(place), kind, knows_old=knows) for kind, knows in cases], Console())
