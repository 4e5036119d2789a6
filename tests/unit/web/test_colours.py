"""Text on the page has enough contrast for everybody, as WCAG defines it, in both themes."""

import re

import pytest

from flamenco_p2p.api.pages.farm_page import FOLDER

TOKENS = (FOLDER / "styles/tokens.css").read_text("utf-8")
COLOURS = {
    name: both
    for name, *both in re.findall(r"--([\w-]+): light-dark\(#(\w{6}), #(\w{6})\)", TOKENS)
}
TEXT = ("foreground", "dim", "works", "done", "fails", "rests", "accent")
BACKGROUNDS = ("background", "sheet", "raised", "inset", "accent-soft", "fails-soft", "works-soft")
MIN_CONTRAST = 4.5


def brightness(colour: str) -> float:
    """Return the relative luminance as defined by WCAG."""
    parts = (int(colour[at : at + 2], 16) / 255 for at in (0, 2, 4))
    red, green, blue = (
        part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


@pytest.mark.parametrize("theme", [0, 1], ids=["light", "dark"])
def test_text_has_enough_contrast_on_every_background(theme: int) -> None:
    too_low = {}
    for name in TEXT:
        for background in BACKGROUNDS:
            dark, bright = sorted(brightness(COLOURS[each][theme]) for each in (name, background))
            if (contrast := (bright + 0.05) / (dark + 0.05)) < MIN_CONTRAST:
                too_low[f"{name} on {background}"] = round(contrast, 2)
    assert too_low == {}
