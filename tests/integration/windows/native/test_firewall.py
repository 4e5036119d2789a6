"""The firewall is read from a real registry, and the button's lines pass through a real cmd."""

import ctypes
import uuid

import pytest

from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from flamenco_p2p.rules.firewalls.remedies import opening_commands
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.system.firewall import opening, reading, watch
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import eventually

pytestmark = pytest.mark.on_windows


@pytest.fixture
def set_value(monkeypatch):
    """Let the policies be read from a key of this user, and return a function that fills it."""
    import winreg

    root, keys = rf"Software\test-{uuid.uuid4()}", set()
    monkeypatch.setattr(winreg, "HKEY_LOCAL_MACHINE", winreg.HKEY_CURRENT_USER)
    monkeypatch.setattr(reading, "LOCAL_POLICY", root)

    def set_value(path, name, value):
        keys.add(path := rf"{root}\{path}")
        with winreg.CreateKey(winreg.HKEY_CURRENT_USER, path) as key:
            kind = winreg.REG_DWORD if isinstance(value, int) else winreg.REG_SZ
            winreg.SetValueEx(key, name, 0, kind, value)

    yield set_value
    for path in (*keys, root):
        winreg.DeleteKey(winreg.HKEY_CURRENT_USER, path)


def test_the_verdict_follows_the_registry(set_value) -> None:
    assert reading.active_firewalls(["unknown"], 8080) is None
    for profile in ("Domain", "Standard", "Public"):
        set_value(f"{profile}Profile", "EnableFirewall", 1)
    (firewall,) = reading.active_firewalls(["unknown"], 8080)
    assert firewall.allows is False
    rule = f"v2.31|Action=Allow|Active=TRUE|Dir=In|App={firewall.program}|"
    set_value("FirewallRules", "ours", f"{rule}Profile=Private|")  # so PowerShell is asked
    assert reading.active_firewalls(["unknown"], 8080)[0].allows is None
    set_value("FirewallRules", "ours", rule)
    assert reading.active_firewalls(["unknown"], 8080)[0].allows


async def test_the_button_deletes_the_programs_rules_and_adds_one(tmp_path, monkeypatch) -> None:
    if not hasattr(ctypes.windll.ntdll, "wine_get_version"):
        pytest.skip("A real Windows would ask a person")
    monkeypatch.setattr(opening, "has_no_login", lambda: False)
    firewall = Firewall(kind="Windows Firewall", program=r"C:\Users\Anna B (2)\python.exe")
    *command, arguments = opening.fix_for(firewall, 8080, ()).command
    (calls := tmp_path / "calls").touch()
    (tmp_path / "netsh.bat").write_text("@echo netsh %*>>calls\n")
    monkeypatch.chdir(tmp_path)
    system = command[-1].removesuffix(r"\cmd.exe")
    arguments = arguments.replace(system, "call .")
    assert await opening.apply(opening.Fix("allow", (*command, arguments)))
    eventually(lambda: calls.read_text().count("\n") == 2)
    lines = [line.strip() for line in calls.read_text().splitlines()]
    assert lines == [*opening_commands(firewall, 8080, ())]


def test_a_node_names_a_firewall_without_a_rule_for_it(set_value, tmp_path, monkeypatch) -> None:
    for profile in ("Domain", "Standard", "Public"):
        set_value(f"{profile}Profile", "EnableFirewall", 1)
    monkeypatch.setattr(watch, "PATIENCE_S", 0)
    with NodeInAThread(tmp_path) as node:
        node.do(node.farm.firewall.check())
        obstacle = FarmClient(Node(node.url)).cluster()["obstacle"]
    assert obstacle["code"] == "firewall-blocks"
