"""Tables of the time that lanes and files of tests have taken."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from tests.tools.lanes.results import Result

FILES_HEADING = "Processor s  Elapsed s  Lane       File"


def of_files(results: Sequence[Result]) -> list[str]:
    """Return a heading, and a line for each file in each lane; the costliest comes first."""
    files: defaultdict[tuple[str, str], list[Result]] = defaultdict(list)
    for one in results:
        files[one.lane, one.test.partition("::")[0]].append(one)
    rows = [
        (sum(one.processor_s for one in tests), sum(one.elapsed_s for one in tests), lane, file)
        for (lane, file), tests in files.items()
    ]
    lines = ("{:11.0f} {:10.0f}  {:9}  {}".format(*row) for row in sorted(rows, reverse=True))
    return [FILES_HEADING, *lines]


def of_lanes(results: Sequence[Result], elapsed_s: Mapping[str, float]) -> list[str]:
    """Return a heading, and a line for each lane. Its processor time is that of its tests."""
    lines = ["Processor min  Elapsed min  Lane"]
    for lane, lane_s in elapsed_s.items():
        processor_s = sum(one.processor_s for one in results if one.lane == lane)
        lines.append(f"{processor_s / 60:13.1f} {lane_s / 60:12.1f}  {lane}")
    return lines
