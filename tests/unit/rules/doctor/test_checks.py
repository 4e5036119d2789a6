"""The doctor's findings, given the facts about a machine."""

import math
from typing import Any

import pytest
from msgspec.structs import replace

from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.farm.devices import DENOISER, Drawing, RenderDevices
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.doctor import (
    BlenderDevices,
    BroadcastEcho,
    DataDisk,
    DoctorFacts,
    FailingWorker,
    OtherNode,
    OwnNode,
    run_checks,
)
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse

LAN = Interface("eth0", "192.168.7.2", 24)
VPN = Interface("wg0", "10.8.0.2", 24)
LOOP = Interface("lo", "127.0.0.1", 8)
OWN = OwnNode(name="anna", port=8080, version="1.0", manager_known=True)
BERT = OtherNode(
    name="bert", host="192.168.7.3", port=8080, online=True, seen_s=0.2, version="1.0",
    reached=True, can_call_back=True, clock_skew_s=0.1, multicast=True,
)  # fmt: skip
WELL = DoctorFacts(
    all_interfaces=(LOOP, LAN),
    farm_interfaces=(LAN,),
    default_interface="eth0",
    gateway_answers=True,
    multicast=(BroadcastEcho(interface=LAN, heard=True),),
    broadcast=(BroadcastEcho(interface=LAN, heard=True),),
    disk=DataDisk(path="/data", free=1 << 36),
    own_node=OWN,
    other_nodes=(BERT,),
)
AWAY = replace(
    BERT, online=False, seen_s=None, reached=False, can_call_back=None, clock_skew_s=None,
    multicast=False,
    unreachable_reason="no answer",
)  # fmt: skip
UFW = Firewall(kind="ufw")


def concerning(name: str, facts: DoctorFacts) -> list[Finding]:
    return [finding for finding in run_checks(facts) if finding.name == name]


@pytest.mark.parametrize(
    ("devices", "verdicts", "says"),
    [
        (RenderDevices(), ["ok"], "renders with: processor."),
        (RenderDevices(problem="It crashed."), ["warning", "ok"], "Blender 4.2.1: It crashed."),
        (
            RenderDevices(eevee=Drawing.IMPOSSIBLE, eevee_problem="No driver."),
            ["warning", "ok"],
            "EEVEE cannot render. No driver.",
        ),
        (RenderDevices(missing_features=("AVIF", DENOISER)), ["ok"], "It lacks OpenImageDenoise;"),
    ],
)
def test_the_doctor_says_what_a_machine_renders_with(
    devices: RenderDevices, verdicts: list[str], says: str
) -> None:
    blender = BlenderDevices(version="4.2.1", devices=devices)
    findings = concerning("rendering", replace(WELL, blenders=(blender,)))
    assert [finding.verdict for finding in findings] == verdicts
    assert says in findings[0].finding
    assert bool(findings[0].remedy) == (verdicts[0] == "warning")


@pytest.mark.parametrize(
    ("presence", "verdict", "says"),
    [
        (Presence(idle_s=math.inf), "ok", "No login was found"),
        (Presence(idle_s=3.0), "ok", "It is known when somebody uses this machine."),
        (Presence(idle_s=3.0, occupied_by="a full-screen program"), "ok", "a full-screen program."),
        (
            Presence(idle_s=None, unknown=UnknownUse.WAYLAND),
            "warning",
            "this Wayland desktop does not tell when it is used. So it always renders gently.",
        ),
    ],
)
def test_the_doctor_says_whether_the_use_of_a_machine_is_known(
    presence: Presence, verdict: str, says: str
) -> None:
    (finding,) = concerning("use", replace(WELL, presence=presence))
    assert finding.verdict == verdict
    assert says in finding.finding
    assert bool(finding.remedy) == (verdict == "warning")


def test_a_healthy_machine_gets_no_warnings_or_remedies() -> None:
    findings = run_checks(WELL)
    assert {finding.verdict for finding in findings} == {"ok"}
    assert not any(finding.remedy for finding in findings)


@pytest.mark.parametrize(
    ("name", "verdict", "word", "changes"),
    [
        ("node", "warning", "is not running here", {"own_node": None}),
        ("node", "problem", "cannot reach the farm",
         {"own_node": replace(OWN, manager_known=False)}),
        ("farm", "warning", "cleo is missing", {"own_node": replace(OWN,
        notes=("cleo is missing.",))}),
        ("data folder", "problem", "nfs4", {"disk": DataDisk(path="/d", free=1 << 36,
        network="nfs4")}),
        ("data folder", "warning", "524 MB", {"disk": DataDisk(path="/d", free=500 << 20)}),
        ("data folder", "problem", "52 MB", {"disk": DataDisk(path="/d", free=50 << 20)}),
        ("one node", "warning", "carl", {"other_local_nodes": ("carl",)}),
        ("network", "problem", "not connected", {"farm_interfaces": (LOOP,),
        "all_interfaces": (LOOP,)}),
        ("left out", "ok", "wg0", {"all_interfaces": (LOOP, LAN, VPN)}),
        ("VPN", "warning", "wg0", {"all_interfaces": (LOOP, LAN, VPN), "default_interface": "wg0"}),
        ("multicast", "warning", "do not arrive", {"multicast": (BroadcastEcho(interface=LAN,
        heard=False),)}),
        ("broadcast", "warning", "no route",
         {"broadcast": (BroadcastEcho(interface=LAN, heard=False, error="no route"),)}),
        ("mDNS", "warning", "No mDNS answer", {"other_nodes": (replace(BERT, multicast=False),)}),
        ("firewall", "ok", "lets other machines connect", {"firewalls": (UFW,)}),
        ("firewall", "warning", "may block", {"firewalls": (UFW,), "other_nodes": ()}),
        ("firewall", "ok", "allows flamenco-p2p",
         {"firewalls": (Firewall(kind="ufw", allows=True),), "other_nodes": ()}),
        ("own port", "warning", "192.168.7.2:8080",
         {"own_node": replace(OWN, unreachable_addresses=("192.168.7.2",))}),
        ("reaching", "warning", "no answer", {"other_nodes": (AWAY,)}),
        ("reaching", "problem", "last minute", {"other_nodes": (replace(AWAY, seen_s=5.0),)}),
        ("reaching", "problem", "is running, but", {"other_nodes": (replace(AWAY, online=True),)}),
        ("reaching", "warning", "is refused",
         {"other_nodes": (replace(AWAY, refuses=True, seen_s=5.0),)}),
        ("called back", "problem", "timed out",
         {"other_nodes": (replace(BERT, version="0.3", can_call_back=False,
                                  call_back_error="timed out"),)}),
        ("clock", "warning", "3 s ahead of", {"other_nodes": (replace(BERT, clock_skew_s=3.0),)}),
        ("clock", "problem", "400 s behind", {"other_nodes": (replace(BERT,
        clock_skew_s=-400.0),)}),
        ("version", "warning", "version 0.9", {"other_nodes": (replace(BERT, version="0.9"),)}),
    ],
)  # fmt: skip
def test_each_problem_has_a_finding_and_a_remedy(
    name: str, verdict: str, word: str, changes: Any
) -> None:
    (finding,) = concerning(name, replace(WELL, **changes))
    assert finding.verdict == verdict
    assert word in finding.finding
    assert bool(finding.remedy) is (verdict != "ok" and name != "farm")


@pytest.mark.parametrize("kind", ["ufw", "firewalld", "nftables", "iptables"])
def test_the_remedy_for_a_linux_firewall_opens_all_three_ports(kind: Any) -> None:
    shut = replace(BERT, online=False, can_call_back=False, call_back_error="no answer")
    facts = replace(WELL, firewalls=(Firewall(kind=kind),), other_nodes=(shut,), tcp_port=8090)
    (finding,) = concerning("firewall", facts)
    assert finding.verdict == "problem"
    assert all(port in finding.remedy for port in ("8090", "5353", "8079"))


@pytest.mark.parametrize(
    ("cause", "words"),
    [
        ("program not allowed", ["as administrator:\nnetsh", "add rule", "profile=any"]),
        ("program blocked", ["“Cancel”", "\nnetsh advfirewall firewall delete", "add rule"]),
        ("all is blocked", ["Windows Security"]),
    ],
)
def test_the_remedy_for_windows_firewall_depends_on_the_obstacle(
    cause: Any, words: list[str]
) -> None:
    program = r"C:\Program Files\{x}\python.exe"
    firewall = Firewall(kind="Windows Firewall", program=program, cause=cause)
    (finding,) = concerning("firewall", replace(WELL, firewalls=(firewall,), other_nodes=()))
    assert all(word in finding.remedy for word in words)
    assert finding.remedy.count(f'program="{program}"') == finding.remedy.count("netsh")


def test_the_command_for_macos_quotes_the_program() -> None:
    program = "/Users/anna/my farm/python"
    firewall = Firewall(kind="macOS Firewall", program=program, cause="program not allowed")
    (finding,) = concerning("firewall", replace(WELL, firewalls=(firewall,), other_nodes=()))
    assert f"--add '{program}' --unblockapp '{program}'" in finding.remedy


def test_a_user_who_cannot_see_the_firewall_is_told_who_can() -> None:
    (unknown,) = concerning("firewall", replace(WELL, firewalls=None))
    assert "as administrator" in unknown.finding


def test_client_isolation_is_suspected_if_all_nearby_nodes_are_silent() -> None:
    silent = replace(AWAY, seen_s=10.0)
    (finding,) = concerning("client isolation", replace(WELL, other_nodes=(silent,)))
    assert finding.verdict == "problem"
    assert "bert" in finding.finding


@pytest.mark.parametrize(
    "changes",
    [
        {"other_nodes": (AWAY,)},  # switched off for long
        {"other_nodes": (replace(AWAY, seen_s=10.0, multicast=True),)},
        {"other_nodes": (replace(AWAY, seen_s=10.0), BERT)},
        {"other_nodes": (replace(AWAY, seen_s=10.0, host="10.1.1.1"),)},
        {"other_nodes": (replace(AWAY, seen_s=10.0),), "gateway_answers": False},
    ],
)
def test_client_isolation_is_not_suspected_if_silence_has_other_reasons(changes: Any) -> None:
    assert not concerning("client isolation", replace(WELL, **changes))


def test_the_machine_is_checked_even_if_no_node_runs() -> None:
    findings = run_checks(replace(WELL, own_node=None, other_nodes=()))
    assert {"data folder", "network", "multicast", "broadcast"} <= {f.name for f in findings}


def test_machines_that_fail_what_others_complete_are_named_with_the_command_that_helps() -> None:
    wake = "flamenco-p2p worker bert wake"
    bert = FailingWorker(name="bert", trouble="It failed 3 tasks.", wake_command=wake)
    (finding,) = concerning("failures", replace(WELL, failing_workers=(bert,)))
    assert (finding.verdict, finding.finding) == ("warning", "bert: It failed 3 tasks.")
    assert finding.remedy.splitlines()[1:] == [wake]


@pytest.mark.parametrize(("connects_to_all", "verdict"), [(True, "problem"), (False, "ok")])
def test_a_node_that_answers_must_be_connected_unless_the_farm_is_large(connects_to_all, verdict):
    own = replace(OWN, connects_to_all=connects_to_all)
    facts = replace(WELL, own_node=own, other_nodes=(replace(BERT, online=False),))
    assert [finding.verdict for finding in concerning("reaching", facts)] == [verdict]


@pytest.mark.parametrize(
    ("others", "says"),
    [
        ((replace(AWAY, multicast=True, has_moved=True),), "the same address"),
        ((BERT, replace(BERT, name="cleo")), "the same address"),
        ((replace(AWAY, multicast=True, host="169.254.3.4"),), "another subnet"),
    ],
)
def test_a_wrong_address_of_a_machine_that_is_heard_is_named(others, says):
    finding = concerning("reaching", replace(WELL, other_nodes=others))[0]
    assert (finding.verdict, says in finding.finding) == ("problem", True)


def test_only_a_machine_that_is_alone_is_told_how_to_join_a_farm_nearby():
    facts = replace(WELL, own_node=replace(OWN, foreign_nodes=("dora",)))
    assert not concerning("farm", facts)
    assert "flamenco-p2p home" in concerning("farm", replace(facts, other_nodes=()))[0].remedy


def test_an_unplugged_machine_does_not_blame_the_others() -> None:
    own = replace(OWN, is_manager=True)
    facts = replace(WELL, farm_interfaces=(LOOP,), other_nodes=(AWAY,), own_node=own)
    assert "Without a network, bert is not reached." in str(concerning("reaching", facts))
    assert "is running and is the farm's manager" in str(concerning("node", facts))


def test_an_unknown_address_is_mentioned_once() -> None:
    stopped = replace(AWAY, host="", unreachable_reason="its address is not known")
    (found,) = concerning("reaching", replace(WELL, other_nodes=(stopped,)))
    assert found.finding.count("address") == 1


def test_a_connection_in_one_direction_is_no_problem() -> None:
    others = replace(AWAY, online=True, relayed=True), replace(BERT, can_call_back=False)
    findings = run_checks(replace(WELL, other_nodes=others, firewalls=(UFW,)))
    assert "problem" not in {one.verdict for one in findings}


def test_the_advice_of_a_closed_node_is_passed_on() -> None:
    closed = replace(BERT, online=False, refusal="Press it.")
    assert concerning("reaching", replace(WELL, other_nodes=(closed,)))[0].remedy == "Press it."
    (finding,) = concerning("node", replace(WELL, own_node=None, refusal="Press it."))
    assert finding.remedy == "Press it."


def test_another_firewall_is_suspected_if_the_known_one_allows_and_nobody_gets_in() -> None:
    facts = replace(
        WELL,
        firewalls=(Firewall(kind="Windows Firewall", allows=True),),
        other_nodes=(replace(BERT, can_call_back=False),),
    )
    (finding,) = [one for one in run_checks(facts) if one.name == "firewall"]
    assert (finding.verdict, "virus scanner" in finding.remedy) == ("warning", True)
