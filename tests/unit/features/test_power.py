"""Which machine stays on, and what each system is asked. No call here reaches a system."""

import ctypes
import sys
from itertools import product
from unittest.mock import Mock

import pytest

from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.power import PowerPlan, PowerState, WhenDone
from flamenco_p2p.features.power import machine, rules
from flamenco_p2p.system import hardware
from tests import NO_POWER

pytestmark = pytest.mark.on_windows

A, B, C = ALL = [NodeId(name * 16) for name in (b"a", b"b", b"c")]


def warning(node: NodeId, action: WhenDone = WhenDone.SLEEP) -> NodeView:
    plan = PowerPlan(action=action, state=PowerState.WARNING)
    return NodeView(id=node, name="", online=True, power=plan)


def test_of_machines_that_warn_together_one_stays_on_if_any_sleeps() -> None:
    networks = {node: {"studio"} for node in ALL}
    for actions in product((WhenDone.SLEEP, WhenDone.SHUT_DOWN), repeat=3):
        views = [*map(warning, ALL, actions)]
        staying = [
            own for own in views
            if rules.waking_reason(own, [one for one in views if one != own], networks, ALL)
        ]  # fmt: skip
        assert len(staying) == (WhenDone.SLEEP in actions), actions


def test_a_machine_on_another_network_wakes_nobody() -> None:
    others = [warning(B), NodeView(id=C, name="", online=True)]
    assert rules.waking_reason(warning(A), others, {A: {"1"}, B: {"1"}, C: {"2"}}, ALL)
    assert not rules.waking_reason(warning(A), others, {A: {"3"}, B: {"1"}, C: {"2"}}, ALL)


def test_one_copy_of_a_result_waits_for_an_artist_who_is_away() -> None:
    away = NodeView(id=C, name="", contact=Contact.SILENT)
    assert rules.holds_up_delivery(warning(A), [warning(B), away], C, (A, B))
    assert not rules.holds_up_delivery(warning(B), [warning(A), away], C, (A, B))


@pytest.mark.parametrize("system", ["linux", "win32", "darwin"])
def test_tests_have_no_power_management_on_any_system(
    system: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(machine, "runs_on", system.__eq__)
    found = machine.own_system()
    assert isinstance(found, machine.Logind)
    assert found._bus._address == NO_POWER["RENDER_FARM_POWER_BUS"]


async def test_windows_and_macos_are_asked_without_force(monkeypatch: pytest.MonkeyPatch) -> None:
    run, dlls = Mock(return_value=""), Mock()
    monkeypatch.setattr(machine, "_run", run)
    monkeypatch.setattr(machine, "user_id", lambda: 501)
    monkeypatch.setattr(machine, "ctypes", Mock(windll=dlls, c_ubyte=ctypes.c_ubyte, c_size_t=int))
    dlls.powrprof.SetSuspendState.return_value = False
    assert "powercfg /a" in await machine.Windows().turn_off(WhenDone.SLEEP)
    dlls.powrprof.GetPwrCapabilities = lambda found: found.__setitem__(20, 1)  # Modern Standby
    assert not await machine.Windows().turn_off(WhenDone.SLEEP)
    dlls.user32.PostMessageW.assert_called_once_with(0xFFFF, 0x112, 0xF170, 2)
    dlls.powrprof.SetSuspendState.assert_called_once_with(0, 0, 0)
    await machine.Windows().turn_off(WhenDone.SHUT_DOWN)
    await machine.Mac().turn_off(WhenDone.SLEEP)
    await machine.Mac().turn_off(WhenDone.SHUT_DOWN)
    asked = [" ".join(call.args[0][1:]) for call in run.call_args_list]
    assert asked == ["/s /t 0", "sleepnow", '-e tell application "System Events" to shut down']


def test_a_refusal_quotes_the_system() -> None:
    refusal = machine._run((sys.executable, "-c", "exit('Access is denied.')"), "Ask")
    assert refusal == "the system refuses (Access is denied). Ask"


@pytest.fixture
def mac(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Stands for the programs that run in the background of a Mac."""
    monkeypatch.setattr(machine, "output_of", started := Mock())
    monkeypatch.setattr(machine, "_in_background", lambda call: call())
    monkeypatch.setattr(machine, "own_system", machine.Mac)
    monkeypatch.setattr(machine, "user_id", lambda: 501)
    return started


async def test_a_mac_warns_in_a_dialog_that_ends_by_itself(mac: Mock) -> None:
    await machine.Mac().warn('It "sleeps".', 60)
    *_, script, text = mac.call_args.args
    assert "giving up after 60" in script
    assert text == 'It "sleeps".'
    assert mac.call_args.kwargs["limit_s"] > 60


def test_a_mac_asks_for_the_permission_when_a_shutdown_is_chosen(mac: Mock) -> None:
    machine.prepare_shutdown()
    assert mac.call_args.args[-1] == 'tell application "System Events" to count processes'


async def test_a_mac_that_may_not_shut_down_sleeps(
    mac: Mock, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(machine, "_run", run := Mock(side_effect=["not authorised", ""]))
    assert not await machine.Mac().turn_off(WhenDone.SHUT_DOWN)
    assert run.call_args.args[0] == ("/usr/bin/pmset", "sleepnow")
    assert "not authorised" in caplog.text


@pytest.mark.parametrize(
    ("system", "answer"),
    [
        (
            "darwin",
            '"PerformanceStatistics" = {{"Tiler Utilization %"=99,"Device Utilization %"={}}}',
        ),
        ("win32", "0\r\n{}\r\n3\r\n"),
    ],
)
@pytest.mark.parametrize(("percent", "reason"), [(97, "another program works"), (12, "")])
def test_a_render_on_a_card_of_any_maker_keeps_the_machine_on(
    monkeypatch: pytest.MonkeyPatch, system: str, answer: str, percent: int, reason: str
) -> None:
    monkeypatch.setattr(hardware, "runs_on", system.__eq__)
    for name in ("answer_of", "output_of"):
        monkeypatch.setattr(hardware, name, lambda *_: answer.format(percent))
    monkeypatch.setattr(machine.sensor, "sample", lambda: machine.sensor.Sample(0.0, {}))
    own = machine.Machine()
    own._measure()
    assert own._measure() == reason
