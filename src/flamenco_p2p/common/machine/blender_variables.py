"""Environment variables of a running Blender: its own, and those of its user. Functions block."""

from __future__ import annotations

import errno
import hashlib
import os
import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

COLOUR_VARIABLES = ("BLENDER_OCIO", "OCIO")  # Blender prefers the first one
_FIRST_WITH_OWN_VARIABLE = (5, 0)
_USUAL_COLOURS = ("datafiles", "colormanagement", "config.ocio")
_OF_ONE_BLENDER = re.compile(
    r"PYTHON(HOME|PATH|USERBASE|NOUSERSITE)|BLENDER_SYSTEM_(RESOURCES|DATAFILES|PYTHON)"
)
_FOR_THE_START = re.compile(r"PYTHON(HOME|PATH)|BLENDER_SYSTEM_\w+|(DY)?LD_\w+")
_NOT_OF_THE_LOGIN = re.compile(r"(PYTHON|BLENDER_|OCIO|(DY)?LD_|MATERIALX_|PXR_)\w*")
START_SCRIPTS = "start-scripts"


def chosen_colours(environ: Mapping[str, str], series: tuple[int, ...]) -> str:
    """Return the colour configuration that a person has named for a Blender; "" for none.

    Blender 5.2 sets `OCIO` to its own one. That of another series is somebody's choice.
    """
    named = environ.get("BLENDER_OCIO") if series >= _FIRST_WITH_OWN_VARIABLE else ""
    config = Path(named := named or environ.get("OCIO", ""))
    if config.parts[-3:] != _USUAL_COLOURS:
        return named
    folder = config.parents[2]  # it is named after its series, except in packages of Linux
    is_other = re.fullmatch(r"\d+\.\d+", folder.name) and folder.name != "{}.{}".format(*series)
    return "" if os.path.isdir(folder / "scripts/modules/bpy") and not is_other else named  # noqa: PTH112 -- this raises no errors


def is_colour_archive(config: Path) -> bool:
    return config.suffix.lower() == ".ocioz"


def read_colours(config: Path, member: str = "config.ocio") -> bytes:
    """Return a colour configuration, or a file in it if it is an archive. Raises `OSError`."""
    if not is_colour_archive(config):
        return config.read_bytes()
    import zipfile  # few people need it

    try:
        with zipfile.ZipFile(config) as archive:
            names = {_in_archive(name): name for name in archive.namelist()}
            if (name := names.get(_in_archive(member))) is not None:
                return archive.read(name)
    except OSError:
        raise
    except Exception as error:  # a damaged archive can raise anything
        raise OSError(errno.EINVAL, "The archive is damaged") from error
    raise FileNotFoundError(errno.ENOENT, f"The archive has no {member}")


def _in_archive(name: str) -> str:
    """Return the same text for all names that OpenColorIO takes for the same."""
    return os.path.normpath(name.replace("\\", "/")).lower()


def colour_context(config: str, environ: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Return the variables that a colour configuration mentions, with their values."""
    try:
        words = re.findall(r"[$%]\{?(\w+)", read_colours(Path(config)).decode("utf-8", "replace"))
    except (OSError, ValueError):
        return ()
    # A name need not end with its word: `$SHOT_grade.cube` may mean the variable `SHOT`.
    names = {word[: end + 1] for word in words for end in range(len(word))}
    return tuple((name, environ[name]) for name in sorted(names) if name in environ)


def colour_variables(config: str) -> dict[str, str]:
    """Return the variables that give Blender a colour configuration; none for its usual one."""
    return dict.fromkeys(COLOUR_VARIABLES, config) if config else {}


def environment_with(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the environment of a job's Blender: its colours come from `variables` alone."""
    own = {name: one for name, one in os.environ.items() if name not in COLOUR_VARIABLES}
    return {**own, **variables}


def machines_colours() -> dict[str, str]:
    return {name: one for name, one in os.environ.items() if name in COLOUR_VARIABLES}


def for_other_programs(environ: Mapping[str, str]) -> dict[str, str]:
    """Return a Blender's variables without those that would mislead another one, or a Python."""
    kept = {name: value for name, value in environ.items() if not _OF_ONE_BLENDER.fullmatch(name)}
    if Path(kept.get("OCIO", "")).parts[-3:] == _USUAL_COLOURS:
        del kept["OCIO"]
    return kept


def as_without_blender(environ: Mapping[str, str]) -> dict[str, str]:
    """Return the variables for a node with its own Python, as a start at login would have them."""
    kept = {name: one for name, one in environ.items() if not _NOT_OF_THE_LOGIN.fullmatch(name)}
    if "certifi" in Path(kept.get("SSL_CERT_FILE", "")).parts:  # Blender names its own
        del kept["SSL_CERT_FILE"]
    if os.name != "nt":  # its start scripts use the system's tools
        kept["PATH"] = os.pathsep.join(filter(None, (kept.get("PATH"), os.defpath)))
    return kept


def remember_blender(folder: Path, program: str, environ: Mapping[str, str]) -> None:
    """Let this user's nodes render with a running Blender, wherever it is. Raises `OSError`."""
    (folder / START_SCRIPTS).mkdir(parents=True, exist_ok=True)
    save_start_script(folder, program, environ)
    start_script(folder, program).with_suffix(".path").write_bytes(os.fsencode(program))


def remembered_blenders(folder: Path) -> Iterator[Path]:
    """Yield what starts each Blender of `remember_blender` that still exists."""
    for note in sorted(folder.glob(f"{START_SCRIPTS}/*.path")):
        with suppress(OSError, ValueError):
            if (program := Path(os.fsdecode(note.read_bytes()))).is_file():
                yield script if (script := note.with_suffix("")).exists() else program


def start_script(data_folder: Path, program: str) -> Path:
    return data_folder / START_SCRIPTS / hashlib.sha256(os.fsencode(program)).hexdigest()[:16]


def save_start_script(data_folder: Path, program: str, environ: Mapping[str, str]) -> None:
    """Let a node start a running Blender again, which may need variables. Raises `OSError`."""
    script = start_script(data_folder, program)
    needed = [f"{name}={one}" for name, one in environ.items() if _FOR_THE_START.fullmatch(name)]
    if not needed or os.name == "nt":  # there, Blender finds everything beside its program
        script.unlink(missing_ok=True)
        return
    script.parent.mkdir(exist_ok=True)
    new = script.with_suffix(f".{os.getpid()}")
    text = f'#!/bin/sh\nexport {shlex.join(needed)}\nexec {shlex.quote(program)} "$@"\n'
    new.touch(0o700)
    new.write_bytes(os.fsencode(text))
    new.replace(script)
