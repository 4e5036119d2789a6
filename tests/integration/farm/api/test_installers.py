"""Download the program from a machine of the farm."""

import asyncio
import io
import re
import subprocess
import sys
import tarfile
from html import unescape
from pathlib import Path

import pytest

from flamenco_p2p import __version__
from flamenco_p2p.distribution import packing
from flamenco_p2p.features.software import giving, updates
from tests.integration.farm.api.requests import Farm

NAME = "flamenco-p2p-1.2.3-windows-x64-setup.exe"
WINDOWS = {"User-Agent": "Mozilla/5.0 (Windows NT 10.0; Win64; x64)"}
LINUX = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64)"}


@pytest.fixture
def download(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of an installation that has kept its installer, as the folder of this program."""
    (tmp_path / "CONTENTS.txt").touch()
    (tmp_path / "python").mkdir()
    (tmp_path / NAME).write_bytes(b"MZ and more")
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "python"))
    return tmp_path


def test_another_machine_can_download_the_program(own_farm: Farm, download: Path) -> None:
    (download / "flamenco-p2p-1.2.10-windows-x64-setup.exe").write_bytes(b"MZ and newer")
    page = own_farm.ask("GET", "/get", headers=WINDOWS).says(200).body.decode()
    own = page.partition("Other systems")[0]
    assert 'href="/get/flamenco-p2p-1.2.10-windows-x64-setup.exe"' in own
    assert "Run anyway" in own
    ranges = {"Range": "bytes=0-1,4-5"}
    assert own_farm.ask("GET", f"/get/{NAME}", headers=ranges).says(200).body == b"MZ and more"


def test_a_missing_system_is_reported(own_farm: Farm, download: Path) -> None:
    mac = {"User-Agent": "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7)"}
    page = own_farm.ask("GET", "/get", headers=mac).says(200).body.decode()
    assert page.index("not have the program for Mac") < page.index("Intel Macs") < page.index(NAME)
    assert 'href="/flamenco-addon.zip"' in page.partition("Other systems")[0]
    assert "Download Linked File" in page.partition("Other systems")[0]  # Safari would unpack it
    assert own_farm.ask("POST", "/api/p2p/v1/node/downloads/amiga").status == 404
    assert "See /get" in own_farm.ask("GET", "/get/CONTENTS.txt").says(404).message


@pytest.mark.linux
def test_a_download_is_passed_on_as_it_came_until_its_node_is_updated(
    own_farm: Farm, download: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    system, packages = giving.own_system(), "python/packages"
    (download / packing.download_name(system, __version__)).write_bytes(b"signed")
    assert own_farm.ask("GET", f"/get/{system}").says(200).body == b"signed"
    old = ("flamenco_p2p/gone.py", "flamenco_p2p-0.1.0.dist-info/METADATA")
    for path in ("diary.txt", *(f"{packages}/{one}" for one in ("click/core.py", *old))):
        (download / path).parent.mkdir(parents=True, exist_ok=True)
        (download / path).touch()

    async def in_this_process(argv: list[str], *_: object, **__: object) -> int:
        return await asyncio.to_thread(giving.main, *argv[-3:])  # a child has another `sys.prefix`

    monkeypatch.setattr(giving.process, "collect_output", in_this_process)
    monkeypatch.setenv(updates.INSTALLED_VARIABLE, str(download / packages / "flamenco_p2p"))
    content = own_farm.ask("GET", f"/get/{system}").says(200).body
    with tarfile.open(fileobj=io.BytesIO(content[content.index(b"\x1f\x8b") :])) as archive:
        names = {name.removeprefix(f"program/{packages}/") for name in archive.getnames()}
    assert {"click/core.py", "flamenco_p2p/committed.txt", "program/CONTENTS.txt"} <= names
    assert names.isdisjoint((*old, "program/diary.txt", f"program/{NAME}"))


def test_a_python_package_offers_its_wheel_and_a_line_to_paste(
    own_farm: Farm, tmp_path: Path
) -> None:
    page = own_farm.ask("GET", "/get", headers=LINUX).says(200).body.decode()
    url = re.findall(r'pip install -q "flamenco-p2p\[embedded\] @ (\S+)"', unescape(page))[0]
    assert url.startswith(own_farm.url)
    wheel = tmp_path / url.rpartition("/")[2]
    wheel.write_bytes(own_farm.ask("GET", f"/get/{wheel.name}").says(200).body)
    uv = Path(sys.executable).with_name("uv")
    options = ("--quiet", "--offline", "--no-cache", "--no-deps", "--python", sys.executable)
    subprocess.run((uv, "pip", "install", *options, "--target", tmp_path / "to", wheel), check=True)
    for path in ("cli/__init__.py", "jobtypes/echo_sleep_test.js", "examples/orrery.blend"):
        assert (tmp_path / "to/flamenco_p2p" / path).is_file()
    assert (tmp_path / "to/bin/flamenco-p2p").exists()


def test_the_line_to_paste_keeps_the_https_of_a_proxy(farm: Farm) -> None:
    headers = {"Host": "farm.lan", "X-Forwarded-Proto": "https"}
    assert b"@ https://farm.lan/get/" in farm.ask("GET", "/get", headers=headers).says(200).body


def test_a_browser_with_an_unknown_alias_reads_what_to_do(farm: Farm) -> None:
    headers = LINUX | {"Host": "farm.studio.example", "Accept": "text/html,application/xhtml+xml"}
    answer = farm.ask("GET", "/get", headers=headers)
    assert answer.status == 403
    assert re.match(r"“farm.* flamenco-p2p\.toml .* restart", answer.body.decode())
