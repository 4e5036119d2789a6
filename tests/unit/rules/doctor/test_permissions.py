"""The doctor names what the system has to allow."""

from msgspec.structs import replace

from flamenco_p2p.rules.doctor import DoctorFacts, OtherNode, run_checks

MACHINE = DoctorFacts(all_interfaces=(), farm_interfaces=())


def remedies(name: str, facts: DoctorFacts) -> list[str]:
    return [finding.remedy for finding in run_checks(facts) if finding.name == name]


def test_a_machine_that_may_not_stay_awake_gets_a_command() -> None:
    assert remedies("sleep", MACHINE) == []
    assert remedies("sleep", replace(MACHINE, may_stay_awake=True)) == [""]
    (remedy,) = remedies("sleep", replace(MACHINE, may_stay_awake=False))
    assert "inhibit-block-sleep" in remedy.splitlines()[1]


def test_a_new_mac_that_is_alone_is_told_about_the_local_network() -> None:
    (remedy,) = remedies("local network", replace(MACHINE, macos=15))
    assert "Privacy & Security > Local Network" in remedy
    assert "“Blender” if the add-on" in remedy
    bert = OtherNode(name="bert", host="10.1.0.2", port=8080, online=True, seen_s=0.0)
    assert remedies("local network", replace(MACHINE, macos=15, other_nodes=(bert,))) == []
    assert remedies("local network", replace(MACHINE, macos=14)) == []
