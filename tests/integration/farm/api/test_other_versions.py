"""A node refuses this program's callers if they have another version, and nobody else."""

import re

import pytest

from flamenco_p2p import Farm as Library
from flamenco_p2p import __version__, routes
from flamenco_p2p.client import connection
from flamenco_p2p.common.errors import OtherVersion
from flamenco_p2p.common.handshake import VERSION_HEADER
from tests.integration.farm.api.requests import V3, Farm

JOBS = f"{V3}/jobs"
OLDER = {"User-Agent": "flamenco-p2p/0.5.0"}


@pytest.mark.parametrize(
    ("headers", "words"),
    [
        (OLDER, "newer than this command or script (0.5.0). Install the node's version"),
        ({"User-Agent": "flamenco-p2p/90.0.0"}, "older than this command or script (90.0.0)"),
        ({"User-Agent": "flamenco-p2p add-on/0.5.0 Blender/5.2.0"}, "“Update the Add-on”"),
        ({"User-Agent": "flamenco-p2p add-on/90.0.0"}, "older than this add-on (90.0.0). Restart"),
        ({"User-Agent": "Mozilla/5.0", VERSION_HEADER: "90.0.0"}, "older than this machine"),
    ],
)
def test_the_refusal_says_which_side_is_older(farm: Farm, headers, words: str) -> None:
    answer = farm.ask("GET", JOBS, headers=headers).says(426)
    assert f"{farm.url} has flamenco-p2p {__version__}" in answer.message
    assert words in answer.message
    assert answer.headers[VERSION_HEADER] == __version__


def test_a_route_that_the_node_lacks_gets_the_same_refusal(farm: Farm) -> None:
    farm.ask("POST", "/api/p2p/v1/new", headers={"User-Agent": "flamenco-p2p/90.0.0"}).says(426)


@pytest.mark.parametrize(
    "agent",
    ["Mozilla/5.0", "curl/8.1", "Flamenco/3.9 (Blender add-on)", f"flamenco-p2p/{__version__}"],
)
def test_other_programs_and_the_same_version_are_served(farm: Farm, agent: str) -> None:
    farm.ask("GET", JOBS, headers={"User-Agent": agent}).says(200)


@pytest.mark.parametrize(
    "path", [routes.GET_VERSION.path, routes.FETCH_UPDATE.path, "/blender/index.json", "/get"]
)
def test_any_version_gets_what_it_needs_to_update(farm: Farm, path: str) -> None:
    farm.ask("GET", path, headers=OLDER).says(200)


def test_an_older_script_is_told_where_the_nodes_library_is(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "__version__", "0.5.9")
    with pytest.raises(OtherVersion) as raised:
        Library(farm.url)
    (wheel,) = re.findall(rf"`pip install {farm.url}(\S+)`", str(raised.value))
    assert farm.ask("GET", wheel, headers=OLDER).says(200).body.startswith(b"PK")


def test_a_script_that_runs_during_an_update_does_not_wait_forever(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    library = Library(farm.url)
    monkeypatch.setattr(connection, "__version__", "0.5.9")
    with pytest.raises(OtherVersion):
        library.jobs()
    with pytest.raises(OtherVersion):
        next(iter(library.events()))
