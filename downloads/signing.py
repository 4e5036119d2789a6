"""Signs the downloads if the environment names a certificate; see CONTRIBUTING."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from downloads.pythons import SERIES
from downloads.tools import run

Command = tuple[str, ...]

ENTITLEMENTS = Path(__file__).with_name("entitlements.plist")
_PYTHON = f"Contents/Resources/python/bin/python{SERIES}"


def windows_commands(setup: Path, signed: Path, environ: Mapping[str, str]) -> list[Command]:
    """Return the commands that write a signed copy of an installer; none without a certificate."""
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
    """Return the commands that sign and notarize an app; none without a certificate."""
    if not (certificate := environ.get("SIGN_MACOS_P12")):
        return []
    password = _option("--p12-password-file", environ.get("SIGN_MACOS_PASSWORD_FILE"))
    sign = ("rcodesign", "sign", "--p12-file", certificate, *password)
    if not (key := environ.get("SIGN_MACOS_API_KEY_FILE")):
        return [(*sign, str(app))]
    # Notarization needs the hardened runtime. The app's script becomes Python, which sends events.
    scopes = ("", f"{_PYTHON}:")
    rights = (word for at in scopes for word in ("--entitlements-xml-file", f"{at}{ENTITLEMENTS}"))
    return [
        (*sign, "--for-notarization", *rights, str(app)),
        ("rcodesign", "notary-submit", "--api-key-file", key, "--staple", str(app)),
    ]


def sign_installer(setup: Path) -> bool:
    """Sign the installer for Windows in place; return whether there is a certificate."""
    signed = setup.with_suffix(".signed")
    if not _run_all(windows_commands(setup, signed, os.environ)):
        return False
    signed.replace(setup)
    return True


def sign_app(app: Path) -> bool:
    """Sign the app for macOS in place; return whether there is a certificate."""
    return _run_all(macos_commands(app, os.environ))


def _run_all(commands: list[Command]) -> bool:
    for command in commands:
        run(*command)
    return bool(commands)


def _option(name: str, value: str | None) -> Command:
    return (name, value) if value else ()
