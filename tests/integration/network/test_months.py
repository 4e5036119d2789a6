"""Months of use: what was rendered stays, and nothing grows that is not in use."""

import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from tests.integration.network.lab.growth import surplus
from tests.integration.network.lab.months import Months
from tests.integration.network.lab.scripted_jobs import P2P
from tests.integration.network.lab.studio import Studio

WORKERS = "/api/v3/worker-mgt/workers"
IN_USE_ONLY = ("work/outputs", "submitting", "shared-storage/file-store/uploading")


def test_after_a_week_every_frame_lies_where_it_belongs(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(4)
    with closing(Months(studio, tmp_path, Random(1), say, real_blenders=False)) as months:
        live(studio, months, days=8)


@pytest.mark.long
@pytest.mark.timeout(2 * 3600)
def test_after_a_year_every_frame_lies_where_it_belongs_and_nothing_has_grown(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(4)
    with closing(Months(studio, tmp_path, Random(2), say)) as months:
        live(studio, months, days=365)
        months.clear_out()
        kept = {
            one.name: [*surplus(one.folder.parent, months.history())] for one in studio.machines
        }
        assert not any(kept.values()), kept
        assert not tracebacks(studio)


def live(studio: Studio, months: Months, days: int) -> None:
    """Let the days pass, then check the frames, and that the farm is in order."""
    months.live(days)
    months.settle()
    assert set(months.statuses().values()) <= {"completed"}
    assert all(len(job.reported) == job.frames for job in months.kept())
    assert not months.missing()
    studio.wait(lambda: lists_only_what_exists(studio), "old selves of machines are gone")
    studio.wait(lambda: not leftovers(studio), "no machine keeps what nobody uses")
    assert not tracebacks(studio)


def lists_only_what_exists(studio: Studio) -> bool:
    """Return whether each machine lists each one once, as a node and as a worker."""
    names = sorted(machine.name for machine in studio.machines)
    return all(
        sorted(one["name"] for one in machine.get(path)[kind]) == names
        for machine in studio.machines
        for path, kind in ((f"{P2P}/cluster", "nodes"), (WORKERS, "workers"))
    )


def leftovers(studio: Studio) -> list[Path]:
    """Return files and folders of work that has ended."""
    folders = [machine.folder / name for machine in studio.machines for name in IN_USE_ONLY]
    return [path for folder in folders for path in folder.glob("*")]


def tracebacks(studio: Studio) -> list[str]:
    """Return the lines in which nodes have told of internal errors."""
    lines = (line for machine in studio.machines for line in machine.log.read_text().splitlines())
    return [line for line in lines if "Traceback" in line or "internal error" in line]


def say(text: str) -> None:
    sys.stdout.write(f"{text}\n")
