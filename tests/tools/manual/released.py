"""The addresses of the manual that released versions have served, and people may have kept."""

from pathlib import Path


def released_addresses() -> dict[str, set[str]]:
    """Return the anchors of each chapter, by the name under which it was released."""
    lines = Path(__file__).with_name("released.txt").read_text("utf-8").splitlines()[1:]
    chapters = (line.partition(": ") for line in lines)
    return {name: set(anchors.split()) for name, _, anchors in chapters}
