"""Of 30 rendered shots, 4 use a texture that changes: `--changed` submits these within 5 s.

python -m tests.bench.changed_shots [--shots 30] [--changed 4]
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import time
from pathlib import Path

from tests.integration.farm.studio import NO_VIDEO
from tests.integration.farm.terminal import Farm
from tests.support.projects.shots import make_film, paint, save_templates

LIMIT_S = 5.0


def submit_changed(farm: Farm) -> tuple[list[str], float]:
    before = time.perf_counter()
    jobs = json.loads(farm.run_apart("submit", "shots", *NO_VIDEO, "--changed", "--json").stdout)
    return [job["name"] for job in jobs], time.perf_counter() - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shots", type=int, default=30)
    parser.add_argument("--changed", type=int, default=4)
    size = parser.parse_args()
    shots = {f"{n:03}": "wood" if n < size.changed else "smoke" for n in range(size.shots)}
    with tempfile.TemporaryDirectory() as temporary:
        farm = Farm(Path(temporary))
        save_templates(farm.folder)
        film = make_film(farm.folder, farm.folder / "shots", **shots)
        farm.start()
        try:
            farm.run("submit", "shots", *NO_VIDEO, "--wait")
            paint(film / "wood.png", "red")
            (first, first_s), (again, again_s) = submit_changed(farm), submit_changed(farm)
        finally:
            farm.stop()
    sys.stdout.write(
        f"{len(first)} of {size.shots} submitted in {first_s:.1f} s (limit: {LIMIT_S:.0f} s)\n"
    )
    sys.stdout.write(f"again at once: {len(again)} in {again_s:.1f} s\n")
    sys.exit(first != [*shots][: size.changed] or bool(again) or first_s > LIMIT_S)


if __name__ == "__main__":
    main()
