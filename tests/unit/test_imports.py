"""Commands and idle nodes import only what they need, so that they start fast."""

import os
import subprocess
import sys

import pytest

import flamenco_p2p

SELDOM_NEEDED = {
    "markdown_it",
    "smtplib",
    "blender_asset_tracer",
    "dbus_fast",
    "xml",
    "difflib",
    "zipfile",
    "zoneinfo",
    "zstandard",
}
NODE_ONLY = {
    "PIL",
    "zeroconf",
    "nacl",
    "sqlite3",
    "aiohttp.web_app",
    "flamenco_p2p.config",
    "flamenco_p2p.store",
}


@pytest.mark.parametrize(
    ("module", "unneeded"),
    [
        ("flamenco_p2p", {"asyncio", "msgspec", "flamenco_p2p.library", "flamenco_p2p.farm"}),
        ("flamenco_p2p.library.blocking", SELDOM_NEEDED | {"click", "rich", "flamenco_p2p.cli"}),
        ("flamenco_p2p.cli.program", SELDOM_NEEDED | NODE_ONLY | {"aiohttp", "rich"}),
        ("flamenco_p2p.presence.sensor", {"dbus_fast", "flamenco_p2p.presence.linux"}),
        ("flamenco_p2p.submit.blend.scan_child", {"asyncio", "ssl", "tomllib"}),
        ("flamenco_p2p.compiler.script_runner", {"logging", "importlib.resources", "zoneinfo"}),
        ("flamenco_p2p.cli.status", SELDOM_NEEDED | NODE_ONLY | {"rich"}),
        (
            "flamenco_p2p.node",
            SELDOM_NEEDED | {"rich", "flamenco_p2p.worker", "flamenco_p2p.api.jobs"},
        ),
    ],
)
def test_a_module_does_not_import_what_it_seldom_needs(module: str, unneeded: set[str]) -> None:
    program = f"import sys, {module}; print(*sys.modules)"
    result = subprocess.run(
        [sys.executable, "-c", program], check=True, capture_output=True, text=True
    )
    assert not unneeded & set(result.stdout.split())


@pytest.mark.parametrize(
    ("arguments", "environment"),
    [
        (["--help"], {}),
        (
            [],
            {
                "_FLAMENCO_P2P_COMPLETE": "bash_complete",
                "COMP_WORDS": "flamenco-p2p s",
                "COMP_CWORD": "1",
            },
        ),
    ],
)
def test_commands_are_listed_without_importing_them(
    arguments: list[str], environment: dict[str, str]
) -> None:
    program = (
        "import atexit, sys; from flamenco_p2p.cli import main; "
        "atexit.register(lambda: print(*sys.modules, file=sys.stderr)); "
        "main(prog_name='flamenco-p2p')"
    )
    result = subprocess.run(
        [sys.executable, "-c", program, *arguments],
        check=True,
        capture_output=True,
        text=True,
        env={**os.environ, **environment},
    )
    assert "submit" in result.stdout
    assert not {"aiohttp", "flamenco_p2p.cli.submission"} & set(result.stderr.split())


def test_submit_starts_without_what_a_node_does_for_it() -> None:
    program = "import sys, flamenco_p2p.cli.submission; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert not {"PIL.Image", "nacl", "sqlite3"} & set(loaded)


def test_ctrl_c_during_the_imports_shows_no_traceback() -> None:
    program = (
        "import signal, sys; from flamenco_p2p.cli import main; "
        "sys.addaudithook(lambda event, arguments: event == 'import' and arguments[0] == 'msgspec' "
        "and signal.raise_signal(signal.SIGINT)); main()"
    )
    result = subprocess.run(
        [sys.executable, "-c", program, "--help"], check=False, capture_output=True, text=True
    )
    assert (result.returncode, result.stderr) == (130, "")


@pytest.mark.parametrize("name", sorted({*flamenco_p2p.__all__} - {"__version__"}))
def test_the_package_resolves_each_name_that_it_exports(name: str) -> None:
    assert getattr(flamenco_p2p, name).__name__ == name
    assert name in dir(flamenco_p2p)
