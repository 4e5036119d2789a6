"""`python -m tests.tools.linters`: check the workflow and the page's newer JavaScript.

The linters come from conda-forge.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from downloads import conda_forge

ROOT = Path(__file__).parents[2]
FOLDER = Path(sys.prefix) / "linters"
SCRIPTS = (
    "src/flamenco_p2p/web/pages/quit.js",
    "src/flamenco_p2p/web/pages/removal.js",
    "src/flamenco_p2p/web/elements/when-done.js",
    "src/flamenco_p2p/web/pages/job/changes.js",
    "src/flamenco_p2p/web/pages/job/deadline.js",
    "src/flamenco_p2p/web/pages/job/version.js",
    "src/flamenco_p2p/web/lib/jobs/series.js",
    "src/flamenco_p2p/web/elements/add-machine.js",
    "src/flamenco_p2p/web/elements/frames/full-frame.js",
    "src/flamenco_p2p/web/elements/frames/job-video.js",
    "src/flamenco_p2p/web/elements/frames/video-buttons.js",
    "src/flamenco_p2p/web/lib/browser/stream-slots.js",
    "src/flamenco_p2p/web/lib/jobs/sets.js",
    "src/flamenco_p2p/web/lib/jobs/views.js",
    "src/flamenco_p2p/web/elements/job-notices.js",
    "src/flamenco_p2p/web/pages/jobs/set.js",
    "src/flamenco_p2p/web/pages/job/header.js",
    "src/flamenco_p2p/web/elements/menu.js",
    "src/flamenco_p2p/web/elements/join-by-address.js",
    "src/flamenco_p2p/web/elements/machine-settings.js",
    "src/flamenco_p2p/web/elements/problem-report.js",
    "src/flamenco_p2p/web/pages/job/fetch-results.js",
    "src/flamenco_p2p/web/elements/network-obstacle.js",
    "src/flamenco_p2p/web/vendor/lit-html.d.ts",
)
"""Add each new module here."""
TYPES = ("--noEmit", "--allowJs", "--strict", "--target", "esnext", "--module", "preserve")


def findings(*argv: str) -> list[str]:
    """Run a linter; return its output if it fails."""
    variables = os.environ | {"PATH": str(FOLDER / "bin"), "CONDA_PREFIX": str(FOLDER)}
    done = subprocess.run(argv, cwd=ROOT, env=variables, capture_output=True, text=True)
    return (done.stdout + done.stderr or argv[0]).splitlines() if done.returncode else []


def main() -> str | None:
    """Return all findings, if there are any."""
    conda_forge.install(["actionlint", "biome", "typescript"], FOLDER)
    found = [
        *findings("actionlint", ".github/workflows/systems.yml"),
        *findings("biome", "lint", "--error-on-warnings", *SCRIPTS),
        *findings("tsc", *TYPES, *SCRIPTS),
    ]
    return "\n".join(found) or None


if __name__ == "__main__":
    sys.exit(main())
