"""Each Blender is asked once what it can render with. Its answers are recorded ones."""

import json
import time
from pathlib import Path

import platformdirs
import psutil
import pytest

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.common.protocol.lines import DEVICES
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.system import hardware
from flamenco_p2p.system.hardware import GraphicsDrivers
from flamenco_p2p.wire.machines import Graphics
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.programs import BlenderProgram, Programs

CARDS = {
    "two NVIDIA cards": [
        ("OPTIX", "NVIDIA GeForce RTX 3080"), ("OPTIX", "NVIDIA GeForce RTX 3060"),
        ("CUDA", "NVIDIA GeForce RTX 3080"), ("CUDA", "NVIDIA GeForce RTX 3060"),
    ],
    "NVIDIA without OptiX": [("CUDA", "NVIDIA GeForce GTX 970")],
    "AMD": [("HIP", "AMD Radeon RX 6800")],
    "Intel": [("ONEAPI", "Intel(R) Arc(TM) A770 Graphics")],
    "Apple": [("METAL", "Apple M3 (GPU - 10 cores)")],
    "AMD beside NVIDIA": [("HIP", "AMD Radeon RX 6800"), ("OPTIX", "NVIDIA RTX A4000")],
}  # fmt: skip


@pytest.fixture(autouse=True)
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, GraphicsDrivers]:
    """Replace the user's cache, and the cards that files show; tests may change the latter."""
    now = {"drivers": GraphicsDrivers(may_render=True, identity="one card")}
    monkeypatch.setattr(platformdirs, "user_cache_path", lambda *_, **__: tmp_path / "cache")
    monkeypatch.setattr(devices, "graphics_drivers", lambda: now["drivers"])
    monkeypatch.setattr(
        hardware, "graphics", lambda: (Graphics(name="NVIDIA RTX A4000", memory_bytes=16 << 30),)
    )
    return now


def fake_blender(folder: Path, *script: str) -> Programs:
    """Return a Blender that counts its starts, and answers the question about devices."""
    path = folder / "blender"
    path.write_text("\n".join(["#!/bin/sh", f"echo >> {folder}/starts", *script, ""]))
    path.chmod(0o755)
    return Programs((BlenderProgram((4, 2, 1), "installed", (str(path),), str(path)),))


def answer(cards: list[tuple[str, str]], eevee: str = "gpu") -> list[str]:
    """Return the commands that print a recorded answer."""
    listed = [{"type": kind, "name": name, "id": f"{kind}_{name}"} for kind, name in cards]
    lines = [{"cards": listed}, *([{"eevee": eevee}] if eevee else [])]
    return ["echo Blender 4.2.1"] + [
        f"cat <<'END'\n{DEVICES}{json.dumps(line)}\nEND" for line in lines
    ]


def starts(folder: Path) -> int:
    return len((folder / "starts").read_text().splitlines())


async def asked(programs: Programs) -> RenderDevices:
    found = (await devices.ask_for_devices(programs)).blenders[0].devices
    assert found is not None
    return found


@pytest.mark.parametrize(
    ("machine_with", "types", "best"),
    [
        ("two NVIDIA cards", "OPTIX", ["NVIDIA GeForce RTX 3080", "NVIDIA GeForce RTX 3060"]),
        ("NVIDIA without OptiX", "CUDA", ["NVIDIA GeForce GTX 970"]),
        ("AMD", "HIP", ["AMD Radeon RX 6800"]),
        ("Intel", "ONEAPI", ["Intel(R) Arc(TM) A770 Graphics"]),
        ("Apple", "METAL", ["Apple M3 (GPU - 10 cores)"]),
        ("AMD beside NVIDIA", "OPTIX", ["NVIDIA RTX A4000"]),
    ],
)
@pytest.mark.posix
async def test_the_best_cards_of_a_machine_are_chosen(
    machine_with: str, types: str, best: list[str], tmp_path: Path
) -> None:
    programs = await devices.ask_for_devices(fake_blender(tmp_path, *answer(CARDS[machine_with])))
    (blender,) = programs.blenders
    assert blender.devices is not None
    assert blender.devices.eevee == "gpu"
    choice = devices.device_choice(blender.argv, programs, DeviceNeed(gpu=True))
    assert choice == (types, "\n".join(best), "")


@pytest.mark.posix
async def test_the_memory_of_cards_is_known_from_their_driver(tmp_path: Path) -> None:
    found = await asked(fake_blender(tmp_path, *answer([("OPTIX", "NVIDIA RTX A4000")])))
    card = GraphicsCard(type="OPTIX", name="NVIDIA RTX A4000", memory_mib=16 << 10)
    assert found.cards == (card,)


def test_a_scene_that_did_not_fit_needs_more_than_the_smallest_card_that_was_used() -> None:
    cards = tuple(
        GraphicsCard(type=kind, name=name, memory_mib=size)
        for kind, name, size in (("OPTIX", "A", 8000), ("OPTIX", "B", 24000), ("CUDA", "C", 2000))
    )
    blender = BlenderProgram((4, 2, 1), "installed", ("/b",), "/b", RenderDevices(cards=cards))
    programs, need = Programs((blender,)), DeviceNeed(gpu=True)
    needs = devices.missing_device([Notice(errors.CARD_TOO_SMALL)], programs, need)
    assert needs == DeviceNeed(gpu=True, larger_than_mib=8000)
    assert devices.device_choice(("/b",), programs, needs) == ("OPTIX", "B", "")
    assert devices.missing_device([Notice(errors.CARD_TOO_SMALL)], programs, needs) == DeviceNeed(
        gpu=True, larger_than_mib=24000
    )
    assert devices.missing_device([Notice(errors.CRASHED)], programs, need) is None


@pytest.mark.posix
async def test_a_blender_is_asked_again_only_after_a_change(
    tmp_path: Path, machine: dict[str, GraphicsDrivers]
) -> None:
    programs = fake_blender(tmp_path, *answer(CARDS["AMD"]))
    first = await asked(programs)
    assert await asked(programs) == first
    assert (await devices.with_known_devices(programs)).blenders[0].devices == first
    assert starts(tmp_path) == 1
    machine["drivers"] = GraphicsDrivers(may_render=True, identity="new driver")
    assert (await devices.with_known_devices(programs)).blenders[0].devices is None
    assert await asked(programs) == first
    assert starts(tmp_path) == 2


@pytest.mark.posix
async def test_a_machine_without_cards_knows_it_without_starting_blender(
    tmp_path: Path, machine: dict[str, GraphicsDrivers]
) -> None:
    machine["drivers"] = GraphicsDrivers(may_render=False, identity="")
    programs = await devices.with_known_devices(fake_blender(tmp_path, "exit 1"))
    assert programs.blenders[0].devices == RenderDevices()
    choice = devices.device_choice(programs.blenders[0].argv, programs, DeviceNeed(gpu=True))
    assert choice == ("", "", "")
    assert not (tmp_path / "starts").exists()


@pytest.mark.posix
async def test_a_driver_that_crashes_blender_counts_as_no_card_until_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = fake_blender(tmp_path, "kill -SEGV $$")
    found = await asked(programs)
    assert found.cards == ()
    assert found.problem.startswith("Blender crashed when it looked for graphics cards.")
    assert await asked(programs) == found
    assert starts(tmp_path) == 1
    monkeypatch.setattr(psutil, "boot_time", time.time)  # the machine was restarted
    assert await asked(programs) == found
    assert starts(tmp_path) == 2


@pytest.mark.posix
async def test_a_driver_that_hangs_is_given_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(devices, "_ANSWER_LIMIT_S", 0.5)
    found = await asked(fake_blender(tmp_path, "sleep 60"))
    assert found.problem.startswith("Blender did not answer when it looked for graphics cards.")


@pytest.mark.parametrize(
    ("ending", "says"),
    [
        (["echo 'Warning: No OpenGL vendor detected.'", "kill -ABRT $$"], "no driver for it"),
        (["kill -SEGV $$"], "Blender crashed when it drew a test picture."),
    ],
)
@pytest.mark.posix
async def test_cards_stay_known_where_blender_cannot_draw(
    ending: list[str], says: str, tmp_path: Path
) -> None:
    found = await asked(fake_blender(tmp_path, *answer(CARDS["AMD"], eevee=""), *ending))
    assert [card.type for card in found.cards] == ["HIP"]
    assert found.problem == ""
    assert found.eevee == "none"
    assert says in found.eevee_problem


@pytest.mark.parametrize(
    ("drawing", "expected", "problem"),
    [
        ("none", Drawing.IMPOSSIBLE, "Blender failed when it drew a test picture."),
        ("", Drawing.UNKNOWN, ""),  # a Blender that is newer than the script
    ],
)
@pytest.mark.posix
async def test_only_a_blender_that_says_so_cannot_draw(
    drawing: str, expected: Drawing, problem: str, tmp_path: Path
) -> None:
    found = await asked(fake_blender(tmp_path, *answer([], eevee=drawing)))
    assert (found.eevee, found.eevee_problem) == (expected, problem)


@pytest.mark.posix
async def test_an_answer_about_other_features_is_asked_for_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = fake_blender(tmp_path, *answer([]))
    with monkeypatch.context() as older_version:
        older_version.setattr(devices, "FEATURES", {})
        await asked(programs)
    await asked(programs)
    assert starts(tmp_path) == 2
