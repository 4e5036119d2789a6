"""Signs the downloads if the environment names a command or a certificate; see CONTRIBUTING."""

import os
import re
import shutil
import sys
from collections.abc import Mapping
from pathlib import Path

from downloads.tools import run
from flamenco_p2p.distribution.fetching import SYSTEMS

Command = tuple[str, ...]

ENTITLEMENTS = Path(__file__).with_name("entitlements.plist")
_PYTHON = f"Contents/Resources/python/bin/python{SYSTEMS['macos-arm64'].python}"


def windows_commands(setup: Path, signed: Path, environ: Mapping[str, str]) -> list[Command]:
    """Return the commands that write a signed copy of a file; none without a way to sign."""
    if environ.get("SIGN_WINDOWS_COMMAND"):
        return [("cp", str(setup), str(signed)), _own_command("SIGN_WINDOWS_COMMAND", signed)]
    if not (certificate := environ.get("SIGN_WINDOWS_P12")):
        return []
    return [
        (
            *("osslsigncode", "sign", "-h", "sha256", "-n", "flamenco-p2p", "-pkcs12", certificate),
            *_option("-readpass", environ.get("SIGN_WINDOWS_PASSWORD_FILE")),
            *_option("-ts", environ.get("SIGN_WINDOWS_TIMESTAMP_URL")),
            *("-in", str(setup), "-out", str(signed)),
        )
    ]


def macos_commands(app: Path, environ: Mapping[str, str]) -> list[Command]:
    """Return the commands that sign and notarize an app; none without a way to sign."""
    key = environ.get("SIGN_MACOS_API_KEY_FILE")
    notarize = [("rcodesign", "notary-submit", "--api-key-file", key, "--staple", str(app))]
    if environ.get("SIGN_MACOS_COMMAND"):
        return [_own_command("SIGN_MACOS_COMMAND", app), *(notarize if key else [])]
    if not (certificate := environ.get("SIGN_MACOS_P12")):
        return []
    password = _option("--p12-password-file", environ.get("SIGN_MACOS_PASSWORD_FILE"))
    sign = ("rcodesign", "sign", "--p12-file", certificate, *password)
    if not key:
        return [(*sign, str(app))]
    # Notarization needs the hardened runtime. The app's script becomes Python, which sends events.
    scopes = ("", f"{_PYTHON}:")
    rights = (word for at in scopes for word in ("--entitlements-xml-file", f"{at}{ENTITLEMENTS}"))
    return [(*sign, "--for-notarization", *rights, str(app)), *notarize]


def _own_command(variable: str, path: Path) -> Command:
    """Return what runs the shell command in a variable on `$1`.

    The command may contain a PIN, so only the variable's name appears in an error.
    """
    return ("sh", "-c", f'eval "${variable}"', variable, str(path))


def _signs_for_windows() -> bool:
    return any(map(os.environ.get, ("SIGN_WINDOWS_COMMAND", "SIGN_WINDOWS_P12")))


def sign_for_windows(path: Path) -> bool:
    """Sign a file, or each native file in a folder; return whether there is a way to sign.

    Smart App Control checks each library that a program loads. The signatures of others stay.
    """
    if not _signs_for_windows():
        return False
    files = sorted(path.rglob("*")) if path.is_dir() else [path]
    for file in (one for one in files if _has_signature(one) is False):
        signed = file.with_name(f"signed-{file.name}")  # some tools go by the suffix
        _run_all(windows_commands(file, signed, os.environ))
        if not _has_signature(signed):
            sys.exit(f"The command for signing has left {file.name} without a signature.")
        signed.replace(file)
    return True


def _has_signature(file: Path) -> bool | None:
    """Return whether a file has a certificate table; None if it is no native file of Windows."""
    content = file.read_bytes() if file.is_file() else b""
    header = int.from_bytes(content[0x3C:0x40], "little")
    if content[:2] != b"MZ" or content[header : header + 4] != b"PE\0\0":
        return None
    has_64_bits = content[header + 24 : header + 26] == b"\x0b\x02"
    table = header + (168 if has_64_bits else 152)
    return any(content[table : table + 8])


def makensis(folder: Path) -> Command:
    """Return the command that makes an installer, whose plugins and uninstaller are signed, too."""
    if not _signs_for_windows():
        return ("makensis",)
    (home,) = re.findall(r"NSISDIR=([^,\n]+)", run("makensis", "-HDRINFO", check=False).stdout)
    copy = Path(shutil.copytree(home, folder / "nsis"))
    sign_for_windows(copy / "Plugins" / "amd64-unicode")
    sign = f'"{sys.executable}" -m downloads.signing "%1"'
    variables = (f"NSISDIR={copy}", f"PYTHONPATH={Path(__file__).parents[1]}")
    return ("env", *variables, "makensis", f"-X!uninstfinalize `{sign}` = 0")


def sign_app(app: Path) -> bool:
    """Sign the app for macOS in place; return whether there is a way to sign."""
    if not (commands := macos_commands(app, os.environ)):
        return False
    _run_all(commands)
    if not (app / "Contents/_CodeSignature/CodeResources").is_file():
        sys.exit(f"The command for signing has left {app.name} without a signature.")
    return True


def _run_all(commands: list[Command]) -> None:
    for command in commands:
        run(*command)


def _option(name: str, value: str | None) -> Command:
    return (name, value) if value else ()


if __name__ == "__main__":
    sign_for_windows(Path(sys.argv[1]))
