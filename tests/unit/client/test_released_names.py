"""Scripts may use what a release has offered, also if the program itself no longer does."""

from pathlib import Path
from pkgutil import resolve_name


def test_every_released_name_of_the_client_can_be_imported() -> None:
    for name in Path(__file__).with_name("released_names.golden.txt").read_text("utf-8").split():
        resolve_name(name)
