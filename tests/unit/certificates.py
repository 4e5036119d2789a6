"""A certificate for servers of tests on this machine."""

import subprocess
from pathlib import Path


def self_signed(folder: Path) -> Path:
    """Return a file with a key and a certificate for `localhost` that nobody trusts."""
    key, file = folder / "localhost.key", folder / "localhost.pem"
    made = subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-days", "1",
         "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"],
        capture_output=True, check=True,
    )  # fmt: skip
    file.write_bytes(key.read_bytes() + made.stdout)
    return file
