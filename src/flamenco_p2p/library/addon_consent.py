"""Asks once for each add-on whether the farm may copy it to other machines."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from msgspec import structs

from flamenco_p2p.system.disk import read_json
from flamenco_p2p.wire.jobs.submissions import BlenderProfile

_FILE: Final = "addons-to-copy.json"


def with_consent(
    profile: BlenderProfile,
    data_dir: Path,
    *,
    wanted: bool | None,
    ask: Callable[[str], bool] | None,
    say: Callable[[str], None],
) -> BlenderProfile:
    """Return the profile with the add-ons that may be copied.

    `wanted`: the person's choice for all of them; None: as chosen earlier, else `ask`, if
    somebody can answer. The answer is stored. Blocks.
    """
    file = data_dir / _FILE
    known = read_json(file, dict[str, Any]) or {}
    chosen = {}
    for addon in profile.addons:
        name, choice = addon.module, wanted
        if choice is None and (choice := known.get(name)) is None and ask is not None:
            choice = ask(
                f"The scene uses the add-on “{addon.title or name}”: {addon.reason}.\n"
                "Copy it to the machines that render your jobs?"
            )
        if choice is not None:
            chosen[name] = choice
    if chosen.items() - known.items():
        _write(file, known | chosen, say)
    addons = (
        structs.replace(addon, copy=chosen.get(addon.module, False)) for addon in profile.addons
    )
    return structs.replace(profile, addons=tuple(addons))


def _write(file: Path, choices: dict[str, bool], say: Callable[[str], None]) -> None:
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(choices, indent=2, sort_keys=True), encoding="utf-8")
    except OSError as error:
        say(f"The choice of add-ons cannot be stored: {error}")
