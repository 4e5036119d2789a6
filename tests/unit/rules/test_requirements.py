"""Versions and requirements are read as pip reads them."""

import pytest

from flamenco_p2p.common.versions import version_key
from flamenco_p2p.rules.requirements import Package, applicable, is_met, next_to_bring


@pytest.mark.parametrize(
    ("line", "fitting", "unfit"),
    [
        ("click>=8.1.0", "8.1", "8.0.9"),
        ("click<2,>=1.23", "1.24rc1", "2.0"),
        ("click==8.1", "8.1.0", "8.2"),
        ("click~=8.1", "8.9", "9.0"),
        ("click>8.1", "8.1.1", "8.1"),
        ("click!=8.1", "8.2", "8.1"),
        ("click<=8.1", "8.1", "no version"),
    ],
)
def test_each_operator_limits_the_version(line: str, fitting: str, unfit: str) -> None:
    (requirement,) = applicable([line], {})
    assert is_met(requirement, fitting)
    assert not is_met(requirement, unfit)


def test_markers_and_extras_select_the_requirements() -> None:
    lines = [
        "bpy; extra == 'embedded'",
        "aiomqtt; extra == 'mqtt'",
        "dbus>=5; sys_platform == 'linux'",
        "wmi>=1; sys_platform != 'linux' and python_version >= '3.9'",
    ]
    selected = applicable(lines, {"sys_platform": "win32"}, ["mqtt"])
    assert [*map(str, selected)] == ["aiomqtt", "wmi>=1"]


def test_a_release_is_newer_than_its_candidates_and_than_an_unknown_version() -> None:
    assert version_key("unknown") < version_key("0.9.0") < version_key("0.10.0rc1")
    assert version_key("0.10.0rc1") < version_key("0.10.0")
    assert version_key("0.9.0+studio") == version_key("0.9.0")


def test_an_installed_package_that_rejects_a_brought_one_is_brought_too() -> None:
    packages = {
        "farm": Package("2", ["Yarl>=2", "aiohttp"], is_brought=True),
        "aiohttp": Package("3", ["yarl<2"]),
        "yarl": Package("1"),
    }
    assert str(next_to_bring("farm", packages.get)) == "Yarl>=2"
    packages["yarl"] = Package("2", ["aiohttp"], is_brought=True)
    assert str(next_to_bring("farm", packages.get)) == "aiohttp"
    packages["aiohttp"] = Package("4", ["yarl"], is_brought=True)
    assert next_to_bring("farm", packages.get) is None
