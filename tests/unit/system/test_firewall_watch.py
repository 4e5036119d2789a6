"""When a node names its firewall, and what its button does. The system is a stand-in."""

import asyncio
import errno
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.notices import network
from flamenco_p2p.farm.cluster import NearbyNetwork, NodeView
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.system.background import background
from flamenco_p2p.system.firewall import opening, reading, watch
from flamenco_p2p.system.networks import NearbyNetworks

pytestmark = pytest.mark.on_windows

LAN = Interface("eth0", "192.0.2.7", 24)
AWAY = NodeView(id=b"bert", name="bert")
DIALLED = NodeView(id=b"bert", name="bert", online=True)
RELAYED = NodeView(id=b"bert", name="bert", online=True, relayed=True)


class Machine:
    """Its firewall `allows` as it is told, until the file `rule` exists."""

    def __init__(self, rule) -> None:
        self.rule, self.allows, self.readings = rule, False, 0
        self.script = f"open({str(rule)!r}, 'w').close()"
        self.router = "at home"
        self.view = SimpleNamespace(nodes=(), foreign_networks=(), is_reachable=None)
        self.watch = watch.FirewallWatch(
            node=b"anna",
            view=lambda: self.view,
            nearby=lambda: NearbyNetworks(((LAN, self.router),)),
            host="",
            member_hosts=tuple,
            port=lambda: 8080,
            udp_ports=(8079,),
            joins=False,
            on_obstacle=lambda _: None,
        )

    def firewalls(self, adapters, _port):
        self.readings += 1
        return [Firewall(kind="ufw", allows=self.rule.exists() or self.allows) for _ in adapters]

    def fix(self, *_):
        return opening.Fix("allow", (sys.executable, "-c", self.script))

    async def says(self, *others, is_reachable=None) -> str:
        self.view.nodes, self.view.is_reachable = others, is_reachable
        await self.watch.check()
        obstacle = self.watch.look()
        return "" if obstacle is None else obstacle.code


@pytest.fixture
def machine(tmp_path, monkeypatch) -> Machine:
    machine = Machine(tmp_path / "rule")
    for name in ("PATIENCE_S", "FRESH_S", "SLOWNESS_FACTOR", "RULE_WAIT_S"):
        monkeypatch.setattr(watch, name, 0)
    monkeypatch.setattr(reading, "macos_version", lambda: 0)
    monkeypatch.setattr(reading, "active_firewalls", machine.firewalls)
    monkeypatch.setattr(opening, "fix_for", machine.fix)
    return machine


async def test_a_firewall_is_named_only_while_the_machine_is_alone(machine) -> None:
    assert await machine.says() == network.FIREWALL_BLOCKS
    assert await machine.says(RELAYED, is_reachable=False) == ""
    assert await machine.says(AWAY) == network.FIREWALL_BLOCKS


async def test_machines_get_time_to_find_each_other(machine, monkeypatch) -> None:
    monkeypatch.setattr(watch, "PATIENCE_S", 1000)
    assert await machine.says(AWAY) == ""


@pytest.mark.parametrize(("member", "is_reachable"), [(DIALLED, False), (RELAYED, True)])
async def test_a_way_that_worked_clears_the_firewall_on_that_network(
    machine, member, is_reachable
) -> None:
    await machine.says(member, is_reachable=is_reachable)
    assert await machine.says(AWAY) == ""
    machine.router = "in the studio"
    assert await machine.says(AWAY) == network.FIREWALL_BLOCKS


async def test_a_connection_from_the_former_network_proves_nothing(machine, monkeypatch) -> None:
    await machine.says(DIALLED, is_reachable=True)
    machine.router = "in the studio"
    monkeypatch.setattr(watch, "PATIENCE_S", 1000)
    await machine.says(DIALLED, is_reachable=True)
    monkeypatch.setattr(watch, "PATIENCE_S", 0)
    assert await machine.says(AWAY) == network.FIREWALL_BLOCKS


async def test_unknown_rules_are_suspected_only_if_a_member_is_missing(machine) -> None:
    machine.allows, machine.script = None, "pass"
    assert await machine.says() == ""
    assert await machine.says(AWAY) == network.FIREWALL_MAY_BLOCK
    await machine.watch.fix()
    assert await machine.says(AWAY) == ""


async def test_no_firewall_is_named_on_a_foreign_network(machine) -> None:
    machine.view.foreign_networks = (NearbyNetwork("eth0", "192.0.2.0/24", "a café"),)
    assert await machine.says(AWAY) == ""


async def test_the_system_is_asked_again_only_when_somebody_looks(machine) -> None:
    for _ in range(3):
        await machine.watch.check()
    assert machine.readings == 1
    machine.rule.touch()
    async with background(machine.watch.run()):
        await machine.watch.refresh()
        assert machine.watch.look() is None


async def test_a_double_click_asks_once_and_ends_the_line(machine) -> None:
    await machine.says()
    ends = await asyncio.gather(machine.watch.fix(), machine.watch.fix(), return_exceptions=True)
    assert ends[0] is None
    assert isinstance(ends[1], Refused)
    assert machine.watch.look() is None


@pytest.mark.parametrize(
    ("script", "words"), [("raise SystemExit(1)", "Nothing was changed"), ("pass", "still blocks")]
)
async def test_a_declined_or_useless_change_is_no_success(machine, script, words) -> None:
    machine.script = script
    await machine.says()
    with pytest.raises(Refused, match=words):
        await machine.watch.fix()
    assert await machine.says() == network.FIREWALL_BLOCKS


async def test_a_question_that_nobody_answers_ends(machine, monkeypatch) -> None:
    monkeypatch.setattr(opening, "ANSWER_S", 0)
    machine.script = "import time; time.sleep(1000)"
    assert not await opening.apply(machine.fix())


@pytest.mark.parametrize(
    ("version", "error", "code"),
    [
        (15, errno.EHOSTUNREACH, network.NO_LOCAL_NETWORK),
        (15, errno.ENETDOWN, ""),
        (14, errno.EHOSTUNREACH, ""),
    ],
)
async def test_a_mac_that_may_not_send_names_the_permission(
    machine, monkeypatch, version, error, code
) -> None:
    machine.allows = True
    monkeypatch.setattr(reading, "macos_version", lambda: version)
    monkeypatch.setattr(reading, "udp_socket", Mock(side_effect=OSError(error, "refused")))
    assert await machine.says() == code
