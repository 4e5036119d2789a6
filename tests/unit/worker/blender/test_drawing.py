"""A Blender draws with its machine's back end, on its best cards. The cards are made up."""

import json
import os
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.common.protocol.lines import DEVICES
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.blender.drawing import (
    DrawingCard,
    DrawingSetup,
    drawing_arguments,
    usable_cards,
)
from flamenco_p2p.worker.blender.output_parser import missing_card
from flamenco_p2p.worker.programs import Programs
from tests.unit.worker.blender.test_devices import (
    CARDS,
    answer,
    fake_blender,
    machine,  # noqa: F401 -- a fixture
    starts,
)

LARGE = DrawingCard("10de/2684/1", "NVIDIA GeForce RTX 4090", 24564)
SMALL = DrawingCard("10de/2504/0", "NVIDIA GeForce RTX 3060", 12288)
OLD = DrawingCard("10de/128b/4", "NVIDIA GeForce GT 710", 2048)
RADEON = DrawingCard("1002/744c/5", "AMD Radeon RX 7900 XTX (RADV NAVI31)", 24560)
BUILT_IN = DrawingCard("1002/150e/2", "AMD Radeon(TM) 890M Graphics", 16384)
SOFTWARE = DrawingCard("10005/0/3", "llvmpipe", is_software=True)


def twin(card: DrawingCard) -> DrawingCard:
    return card._replace(id=f"{card.id}1", name=f"{card.name} #2")


@pytest.mark.parametrize(
    ("default", "others", "unused", "used"),
    [
        pytest.param(SMALL, [], [], [], id="one card"),
        pytest.param(SMALL, [LARGE, OLD], [], [SMALL, LARGE], id="several cards"),
        pytest.param(SMALL, [SOFTWARE, BUILT_IN], [], [SMALL], id="much memory in the processor"),
        pytest.param(RADEON, [BUILT_IN], [], [RADEON], id="the same maker in the processor"),
        pytest.param(RADEON, [LARGE], [], [RADEON], id="another maker"),
        pytest.param(OLD, [SOFTWARE, twin(OLD)], [], [OLD, twin(OLD)], id="twins"),
        pytest.param(SMALL, [BUILT_IN, LARGE], [SMALL.name], [LARGE], id="the default kept out"),
        pytest.param(SMALL, [twin(SMALL)], [SMALL.name], [twin(SMALL)], id="one twin kept out"),
        pytest.param(SMALL, [SOFTWARE], [SMALL.name], [], id="only software left"),
    ],
)
def test_blenders_own_card_comes_first_and_weak_or_foreign_ones_stay_out(
    default: DrawingCard, others: list, unused: list, used: list
) -> None:
    cards = [*others, default._replace(is_default=True)]
    assert usable_cards(cards, unused) == tuple(one.id for one in used)


def test_only_factory_settings_need_to_be_told_the_back_end() -> None:
    setup = DrawingSetup(backend="opengl")
    assert drawing_arguments(setup, has_factory_settings=False) == ()
    assert drawing_arguments(setup, has_factory_settings=True) == ("--gpu-backend", "opengl")


def test_each_blender_gets_its_card() -> None:
    setup = DrawingSetup(backend="vulkan", cards=("a", "b"))
    chosen = [drawing_arguments(setup, card, has_factory_settings=False) for card in (None, 0, 1)]
    assert chosen == [("--gpu-device", "a"), ("--gpu-device", "a"), ("--gpu-device", "b")]


def blender_with_preferences(folder: Path, backend: str, *probe: str) -> Programs:
    """Return a Blender 5.2 whose preferences are a line of its answer."""
    choose(folder, backend)
    asked = f'case "$*" in *list_drawing_setup*) cat {folder}/userpref.blend; exit;; esac'
    (blender,) = fake_blender(folder, asked, *probe).blenders
    return Programs((structs.replace(blender, version=(5, 2, 0)),))


def choose(folder: Path, backend: str) -> None:
    file = folder / "userpref.blend"
    file.write_text(f"{DEVICES}{json.dumps({'backend': backend, 'preferences': str(file)})}\n")
    os.utime(file, (0, 1 + (backend == "vulkan")))


@pytest.mark.linux
async def test_blender_is_asked_again_only_after_its_preferences_have_changed(
    tmp_path: Path,
) -> None:
    programs = blender_with_preferences(tmp_path, "vulkan")
    first = await devices.with_drawing_setups(programs)
    assert await devices.with_drawing_setups(first) == first
    assert await devices.with_drawing_setups(programs) == first  # as after a restart
    assert (first.blenders[0].drawing.backend, starts(tmp_path)) == ("vulkan", 1)
    choose(tmp_path, "opengl")
    assert (await devices.with_drawing_setups(first)).blenders[0].drawing.backend == "opengl"


@pytest.mark.linux
async def test_blender_is_asked_again_after_it_has_missed_its_card(tmp_path: Path) -> None:
    def list_cards(*ids: str) -> None:
        cards = [
            {"id": one, "name": "RTX", "is_software": False, "is_default": one == ids[0]}
            for one in ids
        ]
        facts = {"backend": "vulkan", "preferences": "unsaved", "vulkan_cards": cards}
        (tmp_path / "userpref.blend").write_text(f"{DEVICES}{json.dumps(facts)}\n")

    programs = blender_with_preferences(tmp_path, "vulkan")
    list_cards("10de/2684/0", "10de/2684/1")
    programs = await devices.with_drawing_setups(programs)
    list_cards("10de/2684/1", "10de/2684/2")
    warning = (
        "00:00.912  ghost.context    | WARNING Requested Vulkan GPU '10de/2684/0' is unavailable "
        "or unsupported. Falling back to the saved GPU preference."
    )
    programs.missing_cards.add(missing_card(warning))
    programs = await devices.with_drawing_setups(programs)
    assert programs.blenders[0].drawing.cards == ("10de/2684/1", "10de/2684/2")


@pytest.mark.linux
@pytest.mark.parametrize("backend", ["vulkan", "opengl"])
async def test_a_machine_on_which_vulkan_crashes_can_draw(tmp_path: Path, backend: str) -> None:
    cards, drawing = answer([])[1:]
    crash = 'case "$*" in *"--gpu-backend opengl"*) ;; *) exit 139;; esac'
    programs = blender_with_preferences(tmp_path, backend, cards, crash, drawing)
    (blender,) = (await devices.ask_for_devices(programs)).blenders
    assert blender.devices.eevee == "gpu"


@pytest.mark.linux
async def test_a_machine_with_two_cards_and_opengl_hears_of_vulkan(tmp_path: Path) -> None:
    programs = blender_with_preferences(tmp_path, "opengl", *answer(CARDS["two NVIDIA cards"]))
    programs = await devices.ask_for_devices(programs)
    assert "choose Vulkan" in programs.blenders[0].devices.eevee_problem
    choose(tmp_path, "vulkan")
    assert not (await devices.with_drawing_setups(programs)).blenders[0].devices.eevee_problem
