"""Does any setting of the output make a worker's files differ?

It tries the wheel of this Python.
"""

import argparse
import random
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.forked_blender import forking
from tests.support.versions import embedded_version
from tests.trials.output_settings.sweep import list_cases, title, try_case


def main():
    parser = argparse.ArgumentParser(
        prog="python -m tests.trials.output_settings", description=__doc__
    )
    parser.add_argument("--only", default="", help="the cases with this text in their title")
    parser.add_argument("--count", type=int, help="so many random cases")
    parser.add_argument("--seed", type=int, default=0)
    given = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="flamenco-p2p-settings-"))
    embedded = EMBEDDED_BLENDER
    with forking(embedded) as argv, ThreadPoolExecutor(2) as threads:
        program = BlenderProgram(embedded_version(), "embedded", argv, "bpy")
        cases = [one for one in list_cases(program, folder) if given.only in title(one)]
        cases = random.Random(given.seed).sample(cases, given.count or len(cases))

        def attempt(number):
            outcome = try_case(program, cases[number], folder / str(number))
            if outcome.wrong or not outcome.frames:
                found = outcome.wrong or "Blender alone cannot render it"
                print(f"{number}: {title(cases[number])}: {found}", flush=True)  # noqa: T201
            return outcome

        outcomes = list(threads.map(attempt, range(len(cases))))
    wrong, *done = (sum(map(bool, column)) for column in zip(*outcomes, strict=True))
    summary = "{} rendered: {} with previews, {} with copies, {} with raw passes".format(*done)
    print(f"{len(cases)} cases, {summary}. {wrong} differ; see {folder}.")  # noqa: T201
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
