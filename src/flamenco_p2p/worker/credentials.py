"""Save the worker's id in the farm, and the secret that proves it."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.disk import write_atomically

log = logging.getLogger(__name__)

_CREDENTIALS_FILE: Final = "credentials.json"


class Credentials(msgspec.Struct, frozen=True):
    """The worker's id in the farm, and the secret that proves it."""

    worker: str
    secret: str


def load_credentials(folder: Path) -> Credentials | None:
    """Return the saved credentials; None if there are none or if they cannot be read."""
    path = folder / _CREDENTIALS_FILE
    try:
        return msgspec.json.decode(path.read_bytes(), type=Credentials)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        log.warning("%s cannot be read, so this worker registers again: %s", path, error)
        return None


def save_credentials(folder: Path, credentials: Credentials) -> None:
    """Save credentials so that they survive a crash."""
    write_atomically(folder / _CREDENTIALS_FILE, msgspec.json.encode(credentials), private=True)
