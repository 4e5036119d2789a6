"""Handlers for the settings of one machine. A change is saved in its file, and applies at once."""

import asyncio
import os
from typing import Any, Final

from msgspec import UNSET, Struct, structs

from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.config import checked_settings, save_settings
from flamenco_p2p.data_folder import read_start_options
from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.wire import machines as wire

MAX_NAME_LENGTH: Final = 63  # This is also the limit for a host name.


async def fetch_machine_settings(farm: Farm) -> wire.MachineSettings:
    share = await farm.transfers.disk_cache.share()
    worker = farm.worker()
    return wire.MachineSettings(
        name=farm.config.name,
        disk_percent=farm.config.disk_percent,
        disk_limit_bytes=share.quota_bytes,
        cards=() if worker is None else tuple(worker.card_names),
        unused_cards=farm.config.unused_cards,
        denoise_on_gpu=farm.config.denoise_on_gpu,
    )


async def change_machine_settings(
    farm: Farm, body: wire.MachineSettingsChange
) -> wire.MachineSettings:
    if body.name is not UNSET:
        await _require_free_name(farm, normalize_name(body.name))
    await _change(farm, body)
    return await fetch_machine_settings(farm)


async def _require_free_name(farm: Farm, name: str) -> None:
    if not 0 < len(name) <= MAX_NAME_LENGTH:
        raise Refused(f"A machine's name has 1 to {MAX_NAME_LENGTH} characters.")
    if any(one.name.casefold() == name.casefold() for one in farm.cluster.other_nodes()):
        raise Conflict(f"Another machine is called “{name}”.", remedy="Choose another name.")
    options = await asyncio.to_thread(read_start_options, farm.files.root.parent)
    if any(option.startswith("--name=") for option in options):
        raise Conflict(
            "That machine's node was started with --name, which decides its name.",
            remedy="Start it without that option.",
        )


async def fetch_use(farm: Farm) -> wire.UseSettings:
    farm.require_worker()
    return render_use(farm)


async def change_use(farm: Farm, body: wire.UseChange) -> wire.UseSettings:
    if body.away_after is not UNSET:
        try:
            parse_duration(body.away_after)
        except ValueError as error:
            raise Refused(f"{error}.", remedy="Write a time such as 10m or 1h.") from error
    farm.require_worker()
    await _change(farm, body)
    return render_use(farm)


def render_use(farm: Farm) -> wire.UseSettings:
    config = farm.config
    return wire.UseSettings(
        use=UseSetting(config.use),
        away_after=config.away_after,
        render_on_battery=config.render_on_battery,
    )


async def _change(farm: Farm, change: Struct) -> None:
    """Save and apply the settings of this machine that are not `UNSET` in `change`."""
    given: dict[str, Any] = structs.asdict(change)
    values = checked_settings({key: value for key, value in given.items() if value is not UNSET})
    await asyncio.to_thread(save_settings, farm.files.root.parent, os.environ, values)
    for key, value in values.items():
        setattr(farm.config, key, value)
    farm.apply_settings()
