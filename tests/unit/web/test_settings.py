"""Every setting of the farm can be changed on the page."""

import re

from flamenco_p2p.api.pages.farm_page import FOLDER
from flamenco_p2p.rules.settings.farm_settings import SETTINGS

WITH_A_BUTTON = ("farm_paused", "update_to")  # beside the farm's status; the offer to update


def test_every_setting_is_on_the_page() -> None:
    page = (FOLDER / "pages/settings/sections.js").read_text("utf-8")
    sections = re.findall(r"^    (?:settings|advanced): \{(.*)\},?$", page, re.MULTILINE)
    placed = re.findall(r"(?:^|, ) ?'?([\w.]+)'?: '", ",".join(sections))
    assert sorted([*placed, *WITH_A_BUTTON]) == sorted(SETTINGS)
