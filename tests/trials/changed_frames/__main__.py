"""Judge the keys and the comparison of files by real renders."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from flamenco_p2p.common.frames.keys import known_pictures
from flamenco_p2p.rules.changes.comparison import MAIN, Changes, compare
from flamenco_p2p.submit.blend.dependencies import DependencyTracer
from flamenco_p2p.submit.blend.inventory import read_inventory
from tests.trials.changed_frames import EDITS, in_place
from tests.trials.holds.__main__ import BLENDERS, make_footage

SCRIPT = Path(__file__).with_name("in_blender.py")
FRAMES = range(1, 13)
USUAL = ("keys", "harmless", "traps", "files", "mixed")
WHEEL = (*BLENDERS["5"], "-b")
# Blender draws its window as usual, but Mesa computes no pixels of it.
ON_A_SCREEN = ("xvfb-run", "-a", "env", "LP_NO_RAST=1", "GALLIVM_PERF=nopt")


@dataclass
class Result:
    """Of the frames that both versions have; `equal` and `different` are empty if not rendered."""

    pair: str
    kind: str
    changes: Changes
    kept: set[int]
    equal: set[int]
    different: set[int]
    kept_by_keys: set[int]
    wrong_by_keys: set[int]

    @property
    def fault(self):
        if wrong := self.kept & self.different:
            return f"frames {sorted(wrong)} are wrongly kept"
        if self.wrong_by_keys:
            return f"frames {sorted(self.wrong_by_keys)} have the key of another picture"
        keeps_all = self.kept == {*FRAMES} and self.equal <= self.kept_by_keys
        if self.kind == "harmless" and not keeps_all:
            return "a harmless edit has cost frames"
        if self.kind in ("traps", "files", "drawn") and self.equal and not self.different:
            return "the edit does not show, so this pair cannot fail"
        return ""


def run(command, action, pairs):
    if not pairs:
        return
    options = ("--factory-startup", "-y", "--python-exit-code", "3", "-P", SCRIPT)
    with tempfile.TemporaryDirectory() as own:
        done = subprocess.run(
            (*command, *options, "--", action, *pairs),
            env=os.environ | {"BLENDER_USER_CONFIG": own, "OMP_WAIT_POLICY": "passive"},
            capture_output=True, text=True, errors="replace", check=False,
        )  # fmt: skip
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr[-3000:]
    errors = [f"{one}: {one.read_text('utf-8')}" for pair in pairs for one in pair.glob("error.*")]
    assert not errors, "\n".join(errors)


def read(pair, version):
    """Return the inventories, and the contents of the sounds and other files that a scan finds."""
    with in_place(pair, version) as path:
        (scan := DependencyTracer(path.as_posix(), "", (), ())).run([], ())
        blends = {one: one for one in scan.libraries} | {path.as_posix(): MAIN}
        others = {one: Path(one).read_bytes() for one in scan.files if one not in blends}
        sounds = {one: others.pop(one) for one in [*others] if one in scan.sounds}
        return {key: read_inventory(Path(one)) for one, key in blends.items()}, sounds, others


def ask(pair):
    """Return what the product finds changed, and the frames that it would keep."""
    blends, sounds, others = zip(read(pair, "old"), read(pair, "new"), strict=True)
    changes = compare(*blends, FRAMES)
    has_same_files = others[0] == others[1] and (sounds[0] == sounds[1] or not changes.hears)
    return changes, {*FRAMES} - {*changes.frames} if has_same_files else set()


def by_keys(pair):
    """Return the old frame that each new one would take. Both are texts, as in the JSON files."""
    old, new = json.loads((pair / "keys.json").read_text()).values()
    return {frame: one.frame for frame, one in known_pictures(new, {"": old}, new).items()}


def result(pair, changes, kept):
    old, new = {}, {}
    if (path := pair / "pictures.json").exists():
        old, new = json.loads(path.read_text()).values()
        assert old.keys() & new.keys(), f"{pair} has no pictures"
    both = {int(frame) for frame in old.keys() & new.keys()}
    equal = {frame for frame in both if old[str(frame)] == new[str(frame)]}
    taken = by_keys(pair)
    wrong = {int(frame) for frame, earlier in taken.items() if new.get(frame) != old.get(earlier)}
    return Result(
        pair.name, kind_of(pair), changes, kept, equal, both - equal, {*map(int, taken)}, wrong
    )


def kind_of(pair):
    return EDITS[pair.name.partition("-")[2]][0]


def try_pairs(folder, edits, *, window=None, render_all=False):
    """Judge a pair for each seed and name of an edit. Pairs and pictures in `folder` are reused."""
    pairs = [folder / f"{seed}-{name}" for seed, name in edits]
    new = [pair for pair in pairs if not (pair / "parts.json").exists()]
    for pair in new:
        shutil.rmtree(pair, ignore_errors=True)
        pair.mkdir(parents=True)
        make_footage(pair)
    run((*ON_A_SCREEN, window) if window else WHEEL, "make", new)
    answers = {pair: ask(pair) for pair in pairs}
    run(WHEEL, "keys", pairs)
    deciding = [
        pair
        for pair in pairs
        if render_all or answers[pair][1] or by_keys(pair) or kind_of(pair) == "keys"
    ]
    run((*WHEEL, "-t", "1"), "render", [one for one in deciding if not any(one.glob("pictures.*"))])
    return [result(pair, *answers[pair]) for pair in pairs]


def recall(results):
    """Return how many unchanged frames both ways find after edits of keyframes, and of how many."""
    plain = [one for one in results if one.kind == "keys"]
    found = sum(len(one.kept & one.kept_by_keys & one.equal) for one in plain)
    return found, sum(len(one.equal) for one in plain)


def main():
    parser = argparse.ArgumentParser(
        prog="python -m tests.trials.changed_frames", description=__doc__
    )
    add = parser.add_argument
    add("--pairs", type=int, help="number of pairs; by default one for each edit")
    add("--seed", type=int, default=0, help="the first seed; it chooses the edit, too")
    add("--edits", nargs="+", default=USUAL, help="kinds or names")
    add("--window", metavar="BLENDER", help="edit and save in a window of this program")
    add("--all", action="store_true", help="render each pair, to see that each trap shows")
    add("--folder", type=Path, help="keep pairs and pictures here, and use those that exist")
    given = parser.parse_args()
    names = [name for name, (kind, *_) in EDITS.items() if {name, kind} & {*given.edits}]
    seeds = range(given.seed, given.seed + (given.pairs or len(names)))
    edits = [(seed, names[seed % len(names)]) for seed in seeds]
    with tempfile.TemporaryDirectory() as temporary:
        folder = (given.folder or Path(temporary)).absolute()
        results = try_pairs(folder, edits, window=given.window, render_all=given.all)
    faulty, (found, true) = [one for one in results if one.fault], recall(results)
    kept = sum(len(one.kept & (one.equal | one.different)) for one in results)
    wrong = sum(len(one.kept & one.different) for one in results)
    for one in faulty:
        print(f"{one.pair}: {one.fault}. {one.changes}")  # noqa: T201
    print(f"{len(results)} pairs, {kept} frames kept, {wrong} of them wrongly.")  # noqa: T201
    kept = sum(len(one.kept_by_keys) for one in results)
    wrong = sum(len(one.wrong_by_keys) for one in results)
    print(f"By their keys, {kept} frames are kept, {wrong} of them wrongly.")  # noqa: T201
    print(f"After edits of keyframes, {found} of {true} unchanged frames were found.")  # noqa: T201
    return bool(faulty) or found < 0.9 * true


if __name__ == "__main__":
    sys.exit(main())
