"""`python -m tests.tools.linters`: check the workflow and the newer JavaScript.

The linters come from conda-forge.
"""

import os
import subprocess
import sys
from pathlib import Path

from downloads import conda_forge

ROOT = Path(__file__).parents[2]
FOLDER = Path(sys.prefix) / "linters"
OLDER_SCRIPTS = Path(__file__).with_name("older_scripts.txt")
SOURCES = ("src", "jobtypes", "blender_addon", "downloads", "examples", "tests")
LIT_HTML_TYPES = "src/flamenco_p2p/web/vendor/lit-html.d.ts"
TYPES = ("--noEmit", "--allowJs", "--strict", "--target", "esnext", "--module", "preserve")


def older_scripts() -> set[str]:
    return {*OLDER_SCRIPTS.read_text("utf-8").splitlines()[1:]}


def linted_scripts(root: Path = ROOT) -> list[str]:
    """Return all of the project's JavaScript that is not listed as older."""
    found = (path for folder in SOURCES for path in (root / folder).rglob("*.*js"))
    own = (path.relative_to(root) for path in found if path.suffix in (".js", ".mjs", ".cjs"))
    return sorted({one.as_posix() for one in own if "vendor" not in one.parts} - older_scripts())


def findings(*argv: str) -> list[str]:
    """Run a linter; return its output if it fails."""
    variables = os.environ | {"PATH": str(FOLDER / "bin"), "CONDA_PREFIX": str(FOLDER)}
    done = subprocess.run(argv, cwd=ROOT, env=variables, capture_output=True, text=True)
    return (done.stdout + done.stderr or argv[0]).splitlines() if done.returncode else []


def main() -> str | None:
    """Return all findings, if there are any."""
    conda_forge.install(["actionlint", "biome", "typescript"], FOLDER)
    scripts = [*linted_scripts(), LIT_HTML_TYPES]
    found = [
        *findings("actionlint", ".github/workflows/systems.yml"),
        *findings("biome", "lint", "--error-on-warnings", *scripts),
        *findings("tsc", *TYPES, *scripts),
    ]
    return "\n".join(found) or None


if __name__ == "__main__":
    sys.exit(main())
