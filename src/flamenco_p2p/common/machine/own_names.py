"""The names of the single files that the program writes in its data folder and its caches.

The program deletes only what it has made. Folders prove that by a mark (`own_folders`).
These files are recognised by name instead: they are too many or too small for a mark each.
A name in these tables never allows deleting a whole tree.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_DATABASE: Final = r"(farm|raft|homes|digests)\.db"
_SIDE: Final = r"(-wal|-shm|-journal)?"
_SHA: Final = r"[0-9a-f]{64}"
_SHORT: Final = r"[0-9a-f]{16}"
_PART: Final = r"(\.part)?"
_PROCESS: Final = r"(\.[0-9]+)?"
_JOB: Final = rf"job-files/job-[0-9a-f]{{4}}/{_ID}(\.deleted)?"
FILE_STORE: Final = "shared-storage/file-store"
_SYSTEM: Final = r"get/(linux|macos|windows)-[a-z0-9_]+"


class Names:
    """Recognises the program's own files and folders by their relative paths, with slashes."""

    def __init__(self, *rows: _Row) -> None:
        self._folders = "|".join(row.folder for row in rows)
        self._files = "|".join(f"({row.folder})/({row.files})" for row in rows if row.files)

    def has_file(self, path: str) -> bool:
        return re.fullmatch(self._files, path if "/" in path else f"/{path}") is not None

    def has_folder(self, path: str) -> bool:
        return re.fullmatch(self._folders, path) is not None


class _Row(NamedTuple):
    folder: str
    files: str = ""


_JOB_SOURCES: Final = (
    _Row("job-sources", rf"{_ID}[.0-9a-f]+\.json{_PART}"),
    _Row("job-sources/fingerprints", rf"{_SHA}[-.0-9a-f]*|{_ID}\.{_ID}{_PART}"),
    _Row("job-sources/added", rf"{_SHORT}\.json{_PART}"),
    _Row("job-sources/keys", rf"{_ID}\.json{_PART}"),
)
_START_SCRIPTS: Final = _Row(
    "start-scripts", rf"({_SHORT}(\.path|\.addon)?|came-with-addon|addon-question){_PROCESS}"
)

DATA_FOLDER: Final = Names(
    _Row(
        "",
        r"(address|format|data-version|program|reserve|token|node\.json(\.old)?|peers\.json|flamenco-p2p\.toml"
        r"|shared-folders\.json|addons-to-copy\.json|data-was-lost\.txt|write-failed"
        r"|start-options\.json|temporary|admitted\.json|provider-call"
        r"|level-wait\.json|(?:first|former)-networks\.json|first-meetings\.json|removed-by"
        rf"|built-anew-for|left-the-farm|left-farms|differs-from-the-farm){_PART}"
        rf"|{_DATABASE}(\.new)?{_SIDE}",
    ),
    _Row("attic|worker/attic", rf"({_DATABASE}|outbox\.sqlite)\.[0-9]+{_SIDE}"),
    _Row("snapshots", rf"([0-9]{{19}}\.{_SHA}\.db|unfinished|without-secrets){_SIDE}"),
    _Row("incoming", rf"{_SHA}\.(db|part){_SIDE}"),
    _Row("hooks", rf"[a-z0-9_-]+\.json{_PART}"),
    _Row("hooks/commands", rf"running\.json{_PART}"),
    _Row("logs", r"node\.log(\.[0-9]+)?|(last-failure|report|provider|hook-[a-z0-9_-]+)\.txt"),
    _Row("worker", rf"outbox\.sqlite{_SIDE}|(credentials|running)\.json{_PART}"),
    _Row("worker/segments", rf"{_SHA}\.mp4{_PART}"),
    _Row(r"job-files(/job-[0-9a-f]{4})?"),
    _Row(
        rf"{_JOB}(/logs(/{_SHORT}-[0-9a-f]{{8}})?|/previews|/stills)?",
        rf"task-{_ID}\.txt|last-rendered(-small|-tiny)?[.0-9]*\.(jpg|part)"
        rf"|{_SHORT}-[0-9a-f]{{8}}\.pack",
    ),
    _Row(r"work(/inputs|/outputs)?|programs|submitting|job-types"),
    _Row("updates", rf"lock|state\.json{_PART}"),
    _Row("get"),
    _Row(
        rf"{_SYSTEM}(-fetched|/{_SHORT}-[0-9a-f]+)?",
        rf"({_SHORT}\.zip|flamenco-p2p-[0-9][^/-]*-[a-z]+-[a-z0-9_]+(\.zip)?){_PROCESS}{_PART}",
    ),
    *_JOB_SOURCES,
    _Row("raw-passes", r"[0-9a-f]{16,}\.exr"),
    _Row("raw-passes/incoming"),
    _Row(r"raw-passes/incoming/[0-9a-f]{32}", r"[^/]+\.exr"),
    _START_SCRIPTS,
    _Row(rf"shared-storage(/jobs)?|{FILE_STORE}(/stored(/[0-9a-f]{{2}})?)?"),
    _Row(rf"{FILE_STORE}/stored/[0-9a-f]{{2}}/[0-9a-f]{{62}}", r"[0-9]+\.blob"),
    _Row(rf"{FILE_STORE}/uploading(/[^/]+){{0,2}}", r"[0-9]+-[^/]+\.tmp"),
    _Row(f"{FILE_STORE}/partly", rf"{_SHA}-[0-9]+\.(blob|parts)"),
    _Row(f"{FILE_STORE}/checkouts", rf"{_SHA}\.json(\.new)?"),
)

CACHE_FOLDER: Final = Names(
    _Row("", rf"(digests|fetched)\.db{_SIDE}|fetched\.lock"),
    _Row("blenders|devices", r"[0-9a-f]{32}(\.drawing)?"),
    *_JOB_SOURCES,
    _Row("python(/[^/]+)*", r"[^/]+\.pyc"),  # The macOS app keeps its bytecode here.
)

USER_FOLDER: Final = Names(_START_SCRIPTS)
