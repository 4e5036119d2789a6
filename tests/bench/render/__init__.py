"""Compares the farm with `blender -a` on the same files: `python -m tests.bench.render --help`."""

from tests.bench.render.cases import SCENES
from tests.bench.render.timing import QUIET_S, WAIT_S, Time, in_turns, pictures, run, until_idle

__all__ = ["QUIET_S", "SCENES", "WAIT_S", "Time", "in_turns", "pictures", "run", "until_idle"]
