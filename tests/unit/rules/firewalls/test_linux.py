"""Linux' firewalls are judged by texts that are written after the formats of their tools."""

import pytest

from flamenco_p2p.rules.firewalls import linux

NFT = """table inet filter {
    chain input {
        type filter hook input priority filter; policy %s;
        iif "lo" accept
        ct state established,related accept
        ip protocol icmp accept
        tcp dport 22 accept
        %s
    }
    chain output {
        type filter hook output priority filter; policy drop;
    }
}"""


def verdict(firewall) -> str:
    words = {True: "allows", False: "blocks", None: "unknown"}
    return "none" if firewall is None else words[firewall.allows]


@pytest.mark.parametrize(
    ("policy", "rule", "expected"),
    [
        ("drop", "", "blocks"),
        ("drop", "udp dport 8080 accept", "blocks"),
        ("drop", "# tcp dport 8080 accept", "blocks"),
        ("drop", 'iifname "wg0" accept', "blocks"),
        ("drop", 'iifname "eth0" accept', "allows"),
        ("drop", "tcp dport { 80, 8000-8100 } counter packets 1 bytes 60 accept", "allows"),
        ("drop", "ip saddr 10.0.0.0/8 accept", "unknown"),
        ("drop", "tcp dport @open accept", "unknown"),
        ("drop", "jump services", "unknown"),
        ("accept", "counter packets 5 bytes 300 drop", "blocks"),
        ("accept", "reject with icmpx admin-prohibited", "blocks"),
        ("accept", "ct state new tcp dport 8080 drop", "blocks"),
        ("accept", 'iifname != "lo" drop', "blocks"),
        ("accept", "counter accept", "none"),
        ("accept", "ip saddr @banned reject", "none"),
    ],
)
def test_nftables_blocks_only_if_no_rule_may_accept(policy, rule, expected) -> None:
    assert verdict(linux.read_nftables(NFT % (policy, rule), "eth0", 8080)) == expected


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ("", "none"),
        ("-P INPUT ACCEPT\n-A INPUT -s 10.0.0.9/32 -j DROP", "none"),
        ("-P INPUT DROP\n-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "blocks"),
        ("-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT\n-A INPUT -j REJECT", "blocks"),
        ("-P INPUT DROP\n-A INPUT -p tcp -m multiport --dports 22,8000:8100 -j ACCEPT", "allows"),
        ("-P INPUT DROP\n-A INPUT -s 10.0.0.0/8 -j ACCEPT", "unknown"),
    ],
)
def test_iptables_blocks_only_if_no_rule_may_accept(rules, expected) -> None:
    assert verdict(linux.read_iptables(rules, "eth0", 8080)) == expected


@pytest.mark.parametrize(
    ("policy", "rules", "expected"),
    [
        ("DROP", "", "unknown"),
        ("ACCEPT", "", "none"),
        ("DROP", "*filter\n-A ufw-user-limit-accept -j ACCEPT", "blocks"),
        ("DROP", "*filter\n-A ufw-user-input -p tcp --dport 8080 -j ACCEPT", "allows"),
    ],
)
def test_ufw_is_judged_by_the_files_that_this_user_can_read(policy, rules, expected) -> None:
    defaults = f'DEFAULT_INPUT_POLICY="{policy}"'
    assert verdict(linux.read_ufw(defaults, rules, "eth0", 8080)) == expected


@pytest.mark.parametrize(
    ("listing", "expected"),
    [
        ("", "unknown"),
        ("public (active)\n  target: default\n  ports: \n  source-ports: 8080/tcp", "blocks"),
        ("FedoraWorkstation\n  target: default\n  ports: 1025-65535/udp 1025-65535/tcp", "allows"),
        ("trusted\n  target: ACCEPT\n  ports: ", "allows"),
    ],
)
def test_firewalld_is_judged_by_the_zone(listing, expected) -> None:
    assert verdict(linux.read_firewalld(listing, "", 8080)) == expected
