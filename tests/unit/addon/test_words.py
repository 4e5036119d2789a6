"""Short texts about the farm for the panel."""

from blender_addon.core.answers import Worker, read_cards
from blender_addon.core.formatting import workers_text


def test_workers_are_listed_with_graphics_cards_if_there_are_few() -> None:
    own = Worker("anna", "awake", state="ready", here=True, card="RTX 3060")
    fast = Worker("BOX-2", "awake", state="ready", card="RTX 4090")
    others = [
        Worker(f"BOX-{number}", "awake", state="ready", card="RTX 4090") for number in range(3, 7)
    ]
    assert workers_text([own, fast]) == "This machine and BOX-2 (RTX 4090)"
    assert workers_text([own, fast, *others]) == "This machine, BOX-2, BOX-3 and 3 more"
    assert (
        workers_text([Worker("BOX-7", "asleep", state="asleep")]) == "No machine is ready to render"
    )


def test_the_largest_graphics_card_is_shown() -> None:
    cards = [{"name": "AST2500"}, {"name": "NVIDIA GeForce RTX 4090", "memory_bytes": 24 << 30}]
    machines = [
        {"node": "1", "hardware": {"graphics": cards}},
        {"node": "2", "hardware": {"graphics": cards[:1]}},
    ]
    nodes = [{"id": "1", "name": "BOX-1"}, {"id": "2", "name": "BOX-2"}]
    assert read_cards({"machines": machines}, {"nodes": nodes}) == {"BOX-1": "RTX 4090"}
