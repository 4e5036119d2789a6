"""The page and the terminal offer the same presets for sleep schedules."""

import re

from msgspec import to_builtins

from flamenco_p2p.api.pages.farm_page import FOLDER
from flamenco_p2p.rules.workers.sleep import PRESETS
from flamenco_p2p.wire.workers import render_sleep_schedule


def test_the_page_has_the_presets_of_the_terminal() -> None:
    page = (FOLDER / "elements/week-grid.js").read_text("utf-8")
    offered = [dict(re.findall(r"(\w+): '?([^',}]*?)'?(?:,| })", one))
               for one in re.findall(r"sleeps: (\{.*?\})", page)]  # fmt: skip
    assert len(offered) == len(PRESETS)
    for shown, preset in zip(offered, PRESETS.values(), strict=True):
        known = to_builtins(render_sleep_schedule(preset))
        assert shown == {key: str(known[key]).replace("True", "true").replace("False", "false")
                         for key in shown}  # fmt: skip
