"""Judge whether Linux' firewalls let a new TCP connection reach a port.

Only common conditions are understood. Any other rule that might accept the connection leaves the
answer open, so that a firewall is not blamed by mistake.
"""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from flamenco_p2p.rules.firewalls.state import Firewall, FirewallKind, port_in_range, strictest

_DROPS: Final = ("drop", "reject")


class _Syntax(NamedTuple):
    """The regular expressions for a firewall rule's verdict and for its conditions."""

    verdict: str
    ports: str
    adapter: str
    always: str  # This matches conditions that every new TCP connection meets.
    never: str


_NFTABLES: Final = _Syntax(
    verdict=r"\b(accept|drop|reject|jump|goto|vmap)\b",
    ports=r"(?:tcp|th) dport (\{[\d, -]+\}|[\d-]+)",
    adapter=r'iif(?:name)? "?([\w.-]+)"?(?= )',
    always=r'counter( packets \d+ bytes \d+)?|ct state \S*new\S*|meta l4proto tcp|iif\w* != "lo"',
    never=r"ct state (?!.*(new|!=))|^(?!.*tcp).*\b(udp|icmp|icmpv6|igmp)\b",
)
_IPTABLES: Final = _Syntax(
    verdict=r"-[jg] (?!LOG)(\S+)",
    ports=r"(?<!! )--dports? ([\d,:]+)",
    adapter=r"(?<!! )-i ([\w.-]+)(?= )",
    always=r'-A \S+|-p tcp|-m \w+|--(ct)?state \S*NEW\S*|--comment (".*"|\S+)',
    never=r"--(ct)?state (?!\S*NEW)|-p (udp|icmp|igmp)",
)


def read_nftables(ruleset: str, adapter: str, port: int) -> Firewall | None:
    """Judge a new connection to `port` by the output of `nft list ruleset`.

    Return None if no rule drops such connections.
    """
    found = []
    for table in re.split(r"(?m)^table ", re.sub(r"#.*", "", ruleset)):
        if table.startswith(("ip6 ", "arp ", "bridge ")):
            continue
        for chain in re.split(r"\bchain ", table):
            if "hook input" in chain:
                rules = [line for line in re.split(r"[;\n]", chain) if "policy " not in line]
                if "policy drop" in chain:
                    rules.append("drop")
                found.append(_read_chain("nftables", rules, adapter, port))
    return strictest(found)  # A packet has to pass all chains.


def read_iptables(listing: str, adapter: str, port: int) -> Firewall | None:
    """Judge a new connection to `port` by the output of `iptables -S INPUT`.

    Return None if no rule drops such connections.
    """
    rules = listing.splitlines()
    if "-P INPUT DROP" in rules:
        rules.append("-j DROP")
    return _read_chain("iptables", rules, adapter, port)


def read_ufw(defaults: str, user_rules: str, adapter: str, port: int) -> Firewall | None:
    """Judge a new connection to `port` by the files of an enabled ufw.

    `defaults` is the text of /etc/default/ufw, and `user_rules` that of user.rules; a file that
    cannot be read is "".
    """
    rules = [line for line in user_rules.splitlines() if line.startswith("-A ufw-user-input ")]
    if not re.search(r'(?m)^DEFAULT_INPUT_POLICY="?ACCEPT', defaults):
        if not user_rules:
            return Firewall(kind="ufw")
        rules.append("-j DROP")
    return _read_chain("ufw", rules, adapter, port)


def read_firewalld(listing: str, zone: str, port: int) -> Firewall:
    """Judge a new connection to `port` by the output of `firewall-cmd --list-all`.

    `listing` is that output for `zone`, or "" if it cannot be read.
    """
    fields = dict(re.findall(r"(?m)^ +(\w+): *(.*)", listing))
    ranges = re.findall(r"(\S+)/tcp", fields.get("ports", ""))
    allows: bool | None = False
    if fields.get("target") == "ACCEPT" or any(port_in_range(one, port) for one in ranges):
        allows = True
    elif not fields or re.search(r"\brule .* accept", listing):
        allows = None
    return Firewall(kind="firewalld", allows=allows, zone=zone)


def _read_chain(
    kind: FirewallKind, rules: Iterable[str], adapter: str, port: int
) -> Firewall | None:
    """Judge a chain of rules: find the first that drops the connection; None if there is none.

    The firewall still allows the connection if an earlier rule accepts it.
    """
    syntax = _NFTABLES if kind == "nftables" else _IPTABLES
    allows: bool | None = False
    for rule in rules:
        if (found := re.search(syntax.verdict, rule)) is None:
            continue
        verdict = found[1].lower()
        applies = _applies(rule[: found.start()], syntax, adapter, port)
        if verdict in _DROPS:
            if applies:
                return Firewall(kind=kind, allows=allows)
        elif verdict == "accept" and applies:
            allows = True
        elif applies is not False and not allows:
            allows = None
    return None


def _applies(conditions: str, syntax: _Syntax, adapter: str, port: int) -> bool | None:
    """Return whether the connection meets a rule's conditions; None if that cannot be told."""
    if re.search(syntax.never, conditions):
        return False
    if (named := re.search(syntax.adapter, conditions)) and named[1] != adapter:
        return False
    if ports := re.search(syntax.ports, conditions):
        ranges = re.findall(r"[\d-]+", ports[1].replace(":", "-"))
        if not any(port_in_range(one, port) for one in ranges):
            return False
    unknown = re.sub(f"{syntax.ports}|{syntax.adapter}|{syntax.always}", "", conditions)
    return None if unknown.strip() else True
