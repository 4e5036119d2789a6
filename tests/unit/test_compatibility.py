"""The differences from Flamenco in `compatibility.md` are all tested.

`compatibility.txt` lists below each difference the tests that show how this program behaves.
"""

import re
from pathlib import Path

TESTS = Path(__file__).parents[1]
DOCUMENT = Path(__file__).with_name("compatibility.md")
SHOWN_BY = Path(__file__).with_name("compatibility.txt")
ROW = re.compile(r"^\| (?!---|Flamenco \|)(.+?) \| ", re.MULTILINE)
TEST = re.compile(r"\bdef test_(\w+)\(")


def all_tests() -> str:
    return "\n".join(path.read_text("utf-8") for path in TESTS.glob("**/test_*.py"))


def test_every_difference_from_flamenco_has_tests() -> None:
    shown: dict[str, set[str]] = {}
    difference = ""
    for line in SHOWN_BY.read_text("utf-8").splitlines():
        if line.startswith("  "):
            shown[difference].add(line.strip())
        else:
            shown[difference := line] = set()
    assert [*shown] == ROW.findall(DOCUMENT.read_text("utf-8"))
    assert all(shown.values())
    assert set().union(*shown.values()) <= {*TEST.findall(all_tests())}
