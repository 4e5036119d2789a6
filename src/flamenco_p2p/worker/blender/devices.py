"""Find out what each Blender of this machine can render with, and remember it.

Blender is asked in a process of its own, because graphics drivers can crash or hang it. The answer
is remembered until Blender, the cards or their drivers change.
"""

import asyncio
import hashlib
import logging
import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import starmap
from pathlib import Path
from typing import Final

import msgspec
import psutil
from msgspec import structs

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.common.protocol.devices import Card, DeviceFacts, VulkanCard, model_of
from flamenco_p2p.common.protocol.lines import DEVICES
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.farm.devices import (
    CARD_TYPES,
    FEATURES,
    OPTIX,
    OPTIX_DENOISER,
    OSL,
    UNKNOWN_SIZE_MIB,
    DeviceNeed,
    Drawing,
    GraphicsCard,
    RenderDevices,
)
from flamenco_p2p.in_blender import calls, loader
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.errors import quote_error
from flamenco_p2p.system import hardware, resources
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.system.hardware import GraphicsDrivers, card_memory_mib, graphics_drivers
from flamenco_p2p.system.process_activity import idle_timeout
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender import drawing
from flamenco_p2p.worker.blender.card_use import with_usable_cards
from flamenco_p2p.worker.blender.drawing import DrawingCard, DrawingSetup
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    DeviceAnswer,
    Programs,
    program_identity,
)

log = logging.getLogger(__name__)

_PROBES: Final = [
    loader.FOLDER / "devices" / name for name in ("device_list.py", "drawing_setup.py")
]
_IDLE_LIMIT_S: Final = 15.0
_ANSWER_LIMIT_S: Final = 120.0
_NO_DISPLAY: Final = re.compile(
    r"No OpenGL vendor detected|Unable to open a display|epoxy_get_proc"
)
# Boot times that differ by less count as the same boot, as setting the clock shifts the boot time.
_CLOCK_CHANGES_S: Final = 60.0


class _CachedAnswer(msgspec.Struct, frozen=True):
    """The cached result of a probe for devices.

    If the probe found a problem, `boot_s` is the machine's boot time, so a reboot probes again.
    """

    answer: DeviceAnswer
    boot_s: float = 0.0


def _known_answer(blender: BlenderProgram, drivers: GraphicsDrivers) -> DeviceAnswer | None:
    """Return what a Blender can render with; None if it must be asked. Blocks briefly."""
    try:
        content = _cache_file(blender, drivers).read_bytes()
        cached = msgspec.json.decode(content, type=_CachedAnswer)
    except OSError, msgspec.DecodeError:
        return None
    # A cached problem only holds until a reboot, which may have repaired a driver.
    is_valid = not cached.boot_s or abs(cached.boot_s - psutil.boot_time()) < _CLOCK_CHANGES_S
    return cached.answer if is_valid else None


async def with_known_devices(programs: Programs) -> Programs:
    """Add each Blender's render devices, if the cache or the lack of a graphics card tells them."""

    def find() -> Programs:
        drivers = graphics_drivers()
        without = None if drivers.may_render else DeviceAnswer(RenderDevices())
        answers = [_known_answer(one, drivers) or without for one in programs.blenders]
        return _with_answers(programs, answers)

    return await asyncio.to_thread(find)


async def ask_for_devices(programs: Programs) -> Programs:
    """Add the devices of all Blenders, and probe those that are not cached."""
    programs = await with_drawing_setups(programs)
    drivers = await asyncio.to_thread(graphics_drivers)
    answers = []
    for blender in programs.blenders:  # They are probed one at a time, as they share the cards.
        known = await asyncio.to_thread(_known_answer, blender, drivers)
        if known is None:
            try:
                known = await _ask(blender, drivers)
                await asyncio.to_thread(_cache_answer, blender, drivers, known)
            except Exception as error:
                # The farm waits to learn the devices, so even a failed search must give a result.
                log.exception("asking %s for graphics cards failed", blender.path)
                problem = f"Looking for graphics cards failed: {error!r}"
                known = DeviceAnswer(RenderDevices(problem=problem))
        answers.append(known)
    return _with_answers(programs, answers)


def with_known_drawing_setups(programs: Programs) -> Programs:
    """Add the back ends and cards for drawing that the cache has. Blocks briefly."""

    def with_setup(blender: BlenderProgram) -> BlenderProgram:
        with suppress(OSError):  # The Blender's file is gone.
            return structs.replace(blender, drawing=_cached_setup(_setup_file(blender), set()))
        return blender

    return structs.replace(programs, blenders=tuple(map(with_setup, programs.blenders)))


async def with_drawing_setups(programs: Programs) -> Programs:
    """Add each Blender's back end and cards for drawing, asking anew if these have changed."""
    blenders, missing = [], {*programs.missing_cards}
    programs.missing_cards.clear()
    for blender in programs.blenders:
        is_due = blender.may_choose_backend
        is_due = is_due and not await asyncio.to_thread(_is_current, blender.drawing, missing)
        setup = await _drawing_setup(blender, missing) if is_due else blender.drawing
        blenders.append(structs.replace(blender, drawing=setup))
    return with_usable_cards(structs.replace(programs, blenders=tuple(blenders)))


def device_choice(
    argv: Sequence[str], programs: Programs, need: DeviceNeed, card: int | None = None
) -> tuple[str, ...]:
    """Return the arguments for `calls.use_best_device`, for the Blender that `argv` starts.

    If that Blender was not probed yet, it looks for cards itself. `card` is the index of the only
    card to use; None means all cards.
    """
    blender = programs.started_by(argv)
    processor_allowed = "yes" if need.cpu_allowed else ""
    number = () if card is None else (str(card),)
    if need.larger_than_mib >= UNKNOWN_SIZE_MIB:
        return "", "", processor_allowed
    if blender is None or blender.devices is None:
        return ",".join(CARD_TYPES), "", processor_allowed, *number
    cards = blender.devices.cards_for(need)
    names = "\n".join(card.name for card in cards)
    return cards[0].type if cards else "", names, processor_allowed, *number


def denoising_by_processor(choice: Sequence[str]) -> tuple[str, ...]:
    """Change the result of `device_choice` so that the card renders and the processor denoises."""
    return (*(*choice, "")[:4], "yes")


def uses_card(programs: Programs, need: DeviceNeed) -> bool:
    known = [one.devices for one in programs.blenders if one.devices is not None]
    if need.eevee and any(devices.eevee is Drawing.GPU for devices in known):
        return True
    return need.gpu and (not known or any(devices.cards_for(need) for devices in known))


def without_optix(programs: Programs) -> Programs:
    def others(devices: RenderDevices) -> RenderDevices:
        cards = tuple(card for card in devices.cards if card.type != OPTIX)
        return structs.replace(devices, cards=cards)

    blenders = (
        structs.replace(one, devices=one.devices and others(one.devices))
        for one in programs.blenders
    )
    return structs.replace(programs, blenders=tuple(blenders))


def fallback_after_failure(
    why: Sequence[Notice], programs: Programs, need: DeviceNeed
) -> DeviceNeed | None:
    """Return the device need for retrying a failed task on the processor; None for no retry.

    A scene that did not fit into the card goes back to the farm, as others may have a larger card.
    """
    missing = missing_device(why, programs, need)
    is_suspect = any(one.code in (errors.CARD_FAILED, errors.USED_CARD) for one in why)
    has_failed = is_suspect or (missing is not None and missing.gpu)
    if not has_failed or not need.cpu_allowed or (missing is not None and missing.larger_than_mib):
        return None
    processor = structs.replace(need, larger_than_mib=UNKNOWN_SIZE_MIB)
    return None if need == processor or OPTIX_DENOISER in need.features else processor


def missing_device(
    why: Sequence[Notice], programs: Programs, need: DeviceNeed
) -> DeviceNeed | None:
    """Return the device that this machine lacks, if that is why a task has failed."""
    codes, lacking = {one.code for one in why}, {one.values.get("feature") for one in why}
    if features := tuple(one for one in FEATURES if one in lacking):
        return DeviceNeed(features=features)
    if errors.NO_CARD in codes:
        return DeviceNeed(gpu=True)
    if errors.NO_OSL_CARD in codes:
        return DeviceNeed(gpu=True, features=(OSL,))
    if errors.NO_OPTIX in codes:
        return DeviceNeed(features=(OPTIX_DENOISER,))
    if errors.NO_DRAWING in codes:
        return DeviceNeed(eevee=True)
    if errors.CARD_TOO_SMALL in codes:
        found = [one.devices.cards_for(need) for one in programs.blenders if one.devices]
        sizes = [card.memory_mib for cards in found for card in cards if card.memory_mib]
        return DeviceNeed(gpu=True, larger_than_mib=min(sizes, default=0))
    return None


def _with_answers(programs: Programs, answers: Sequence[DeviceAnswer | None]) -> Programs:
    blenders = zip(programs.blenders, answers, strict=True)
    probed = (structs.replace(one, devices=None, answer=answer) for one, answer in blenders)
    return with_usable_cards(structs.replace(programs, blenders=tuple(probed)))


async def _ask(blender: BlenderProgram, drivers: GraphicsDrivers) -> DeviceAnswer:
    types = ",".join(CARD_TYPES) if drivers.may_render else ""
    call = call_arguments(calls.list_devices, types, ",".join(FEATURES))
    options = drawing.drawing_arguments(
        blender.drawing or DrawingSetup(), has_factory_settings=True
    )
    facts, lines, status = await _run((*blender.argv, *options, "-b", "--factory-startup", *call))
    if "cards" in facts and facts.get("eevee", "none") == "none" and drawing.VULKAN in options:
        opengl = (*blender.argv, drawing.BACKEND_OPTION, drawing.OPENGL)
        facts, lines, status = await _run((*opengl, "-b", "--factory-startup", *call))
    devices = await asyncio.to_thread(_evaluate, facts, lines, status)
    return DeviceAnswer(devices, facts.get("renderer", ""))


async def _drawing_setup(blender: BlenderProgram, missing_cards: set[str]) -> DrawingSetup:
    """Return a Blender's setup from the cache, or else ask it with its machine's preferences."""
    try:
        file = await asyncio.to_thread(_setup_file, blender)
    except OSError:  # The Blender's file is gone.
        return DrawingSetup()
    if known := await asyncio.to_thread(_cached_setup, file, missing_cards):
        return known
    facts, _, _ = await _run((*blender.argv, "-b", *call_arguments(calls.list_drawing_setup)))
    setup = await asyncio.to_thread(_evaluate_setup, facts)
    if setup.preferences:  # A failed answer is not cached, so the node's next start asks again.
        await asyncio.to_thread(_save_in_cache, file, setup)
    return setup


def _setup_file(blender: BlenderProgram) -> Path:
    return _cache_file(blender, graphics_drivers()).with_suffix(".drawing")


def _cached_setup(file: Path, missing_cards: set[str]) -> DrawingSetup | None:
    known = read_json(file, DrawingSetup)
    return known if _is_current(known, missing_cards) else None


def _evaluate_setup(facts: DeviceFacts) -> DrawingSetup:
    listed, preferences = facts.get("vulkan_cards", []), facts.get("preferences", "")
    sizes = zip(listed, _memory_mib(listed), strict=True)
    cards = [DrawingCard(**card, memory_mib=size) for card, size in sizes]
    return DrawingSetup(
        backend=facts.get("backend", ""),
        listed=tuple(cards),
        preferences=preferences,
        preferences_ns=_saved_ns(preferences),
    )


def _is_current(setup: DrawingSetup | None, missing_cards: set[str]) -> bool:
    if setup is None or any(card.id in missing_cards for card in setup.listed):
        return False
    return setup.preferences_ns == _saved_ns(setup.preferences)


def _saved_ns(path: str) -> int:
    with suppress(OSError):
        return Path(path).stat().st_mtime_ns if path else 0
    return 0


async def _run(argv: Sequence[str]) -> tuple[DeviceFacts, list[str], int | None]:
    """Run a probe; return Blender's facts, its other lines, and its exit status.

    The status is None if Blender did not start or did not end in time.
    """
    lines: list[str] = []
    facts: DeviceFacts = {}

    async def on_line(line: str) -> None:
        if line.startswith(DEVICES):
            facts.update(msgspec.json.decode(line.removeprefix(DEVICES), type=DeviceFacts))
        elif line.strip():
            lines.append(line.strip())

    status: int | None = None
    try:
        async with asyncio.timeout(_ANSWER_LIMIT_S), idle_timeout(_IDLE_LIMIT_S) as watch:
            status = await process.run(argv, on_line=on_line, on_start=watch)
    except TimeoutError:
        pass
    except (process.CannotStart, msgspec.DecodeError) as error:
        lines.append(str(error))
    return facts, lines, status


def _evaluate(facts: DeviceFacts, lines: Sequence[str], status: int | None) -> RenderDevices:
    """Turn a probe's output into Blender's devices. `status` is None if it did not end in time."""
    cards = facts.get("cards")
    # Without a word on EEVEE, it only counts as impossible if Blender has crashed or hung.
    silence = Drawing.IMPOSSIBLE if status != 0 else Drawing.UNKNOWN
    eevee = Drawing(facts.get("eevee", silence))
    failure = {None: "did not answer", 0: "gave no answer"}.get(status, "crashed")
    missing = tuple(facts.get("missing_features", ()))
    outdated = facts.get("outdated", {}).items()
    problem, eevee_problem = " ".join(starmap(_outdated_text, outdated)), ""
    if cards is None:
        problem = f"Blender {failure} when it looked for graphics cards. {quote_error(lines)}"
        eevee = Drawing.UNKNOWN
    elif eevee is Drawing.IMPOSSIBLE:
        eevee_problem = (
            str(Notice(errors.NO_DRAWING))
            if any(map(_NO_DISPLAY.search, lines))
            else f"Blender {failure if status != 0 else 'failed'} when it drew a test picture."
        )
    return RenderDevices(
        cards=_with_memory(cards or []), problem=problem, eevee=eevee, eevee_problem=eevee_problem,
        missing_features=missing,
    )  # fmt: skip


def _outdated_text(card: str, needed: str) -> str:
    said = f" (Blender says: {needed})" if needed else ""
    return f"The driver of {card} is too old for this Blender{said}. Update the driver."


def _with_memory(cards: Sequence[Card]) -> tuple[GraphicsCard, ...]:
    sizes = zip(cards, _memory_mib(cards), strict=True)
    return tuple(
        GraphicsCard(type=card["type"], name=card["name"], memory_mib=size) for card, size in sizes
    )


def _memory_mib(cards: Sequence[Card | VulkanCard]) -> list[int]:
    """Return the memory of each graphics card; 0 if it is unknown. Blocks."""
    if psutil.MACOS:  # On a Mac, the card uses the machine's main memory.
        return [resources.MEMORY_BYTES >> 20] * len(cards)
    known = {card.name: card.memory_bytes for card in hardware.graphics()} if cards else {}
    models = ((model_of(card["name"]), card["id"]) for card in cards)
    return [(known.get(name) or 0) >> 20 or card_memory_mib(name, id_) for name, id_ in models]


def _cache_answer(blender: BlenderProgram, drivers: GraphicsDrivers, answer: DeviceAnswer) -> None:
    has_failed = bool(answer.devices.problem or answer.devices.eevee_problem)
    cached = _CachedAnswer(answer, psutil.boot_time() if has_failed else 0.0)
    with suppress(OSError):
        _save_in_cache(_cache_file(blender, drivers), cached)


def _save_in_cache(file: Path, answer: _CachedAnswer | DrawingSetup) -> None:
    with suppress(OSError):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(msgspec.json.encode(answer))


def _cache_file(blender: BlenderProgram, drivers: GraphicsDrivers) -> Path:
    """Return the file that caches a Blender's devices. Raises `OSError` if the Blender is gone.

    The name changes with the Blender, the drivers and the probe's own code.
    """
    program = program_identity(blender.argv[0])
    probe = [one.read_bytes() for one in _PROBES], tuple(FEATURES)
    identity = repr((program, blender.version, drivers.identity, probe))
    return cache_folder() / "devices" / hashlib.sha256(identity.encode()).hexdigest()[:32]
