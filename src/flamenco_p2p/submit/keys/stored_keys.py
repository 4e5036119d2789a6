"""Store the frame keys that this machine has made for its jobs, beside the `job_sources`.

This is only a cache: lost keys are made again from the job's files. All functions block.
"""

from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.submit.job_sources import JobSources
from flamenco_p2p.system.disk import read_json, write_quickly

_FOLDER: Final = "keys"


class StoredKeys(Struct, frozen=True):
    maker: str
    keys: dict[int, KeySet]

    def of_maker(self, maker: str) -> dict[int, KeySet]:
        return self.keys if maker == self.maker else {}


def read_keys(sources: JobSources, job_id: str) -> StoredKeys:
    return read_json(sources.folder / _FOLDER / f"{job_id}.json", StoredKeys) or StoredKeys("", {})


def save_keys(sources: JobSources, job_id: str, stored: StoredKeys) -> None:
    with suppress(OSError):
        (sources.folder / _FOLDER).mkdir(parents=True, exist_ok=True)
        write_quickly(sources.folder / _FOLDER / f"{job_id}.json", msgspec.json.encode(stored))
        sources.forget_oldest(_FOLDER)
