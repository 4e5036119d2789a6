"""A simulated network of machines, with faults between any two of them.

Each machine is a network namespace; together they are a /24 network without a way out. A bridge in
the kernel connects them and can cut connections. A process, `soft_switch`, can also lose and delay
frames.
"""

import json
import socket
import subprocess
import sys
import time
from collections.abc import Iterable
from dataclasses import dataclass, replace
from itertools import permutations
from typing import Literal, Protocol, Self

from tests.integration.network.lab import namespaces
from tests.integration.network.lab.namespaces import ROOT, run

Kind = Literal["bridge", "switch"]
Pair = tuple[int, int]


@dataclass(frozen=True)
class Way:
    """The faults from one machine to another. `loss`: the share of lost frames."""

    cut: bool = False
    loss: float = 0.0
    delay_s: float = 0.0
    jitter_s: float = 0.0


PERFECT = Way()


class Connector(Protocol):
    """Connects the machines."""

    def set_faults(self, ways: dict[Pair, Way], *, quiet: bool) -> None:
        """Replace all faults. `quiet`: drop multicast and broadcast, except ARP."""
        ...

    def close(self) -> None:
        """Remove the connection."""
        ...


class Bridge:
    """A bridge in the kernel; its faults are one `nft` table, replaced as a whole."""

    def __init__(self, namespace: str, count: int) -> None:
        self._namespace = namespace
        made = ["link add hub type bridge stp_state 0 forward_delay 0 mcast_snooping 0"]
        plugged = [f"link set p{number} master hub" for number in range(count)]
        run("ip", "-n", namespace, "-batch", "-", stdin=[*made, *plugged, "link set hub up"])

    def set_faults(self, ways: dict[Pair, Way], *, quiet: bool) -> None:
        """See `Connector`. Supports cuts only."""
        assert all(way in (PERFECT, Way(cut=True)) for way in ways.values()), "needs a switch"
        cuts = [f'"p{here}" . "p{there}"' for (here, there), way in ways.items() if way.cut]
        elements = f"elements = {{ {', '.join(cuts)} }}" if cuts else ""
        to_many = "meta pkttype { multicast, broadcast } ether type { ip, ip6 } drop"
        table = f"""
            table bridge faults
            delete table bridge faults
            table bridge faults {{
                set cuts {{ type ifname . ifname; {elements}; }}
                chain passing {{
                    type filter hook forward priority 0; policy accept;
                    iifname . oifname @cuts drop
                    {to_many if quiet else ""}
                }}
            }}"""
        run("ip", "netns", "exec", self._namespace, "nft", "-f", "-", stdin=table)

    def close(self) -> None:
        """See `Connector`. The bridge is removed with its namespace."""


class SoftSwitch:
    """A process that forwards frames (soft_switch)."""

    def __init__(self, namespace: str, count: int) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-m", f"{__package__}.soft_switch", namespace, str(count)],
            cwd=ROOT, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        )  # fmt: skip
        self._wait()

    def set_faults(self, ways: dict[Pair, Way], *, quiet: bool) -> None:
        """See `Connector`."""
        listed = [
            [*pair, way.cut, way.loss, way.delay_s, way.jitter_s] for pair, way in ways.items()
        ]
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps({"quiet": quiet, "ways": listed}) + "\n")
        self._process.stdin.flush()
        self._wait()

    def _wait(self) -> None:
        assert self._process.stdout is not None
        if self._process.stdout.readline() != "ok\n":
            self.close()
            raise RuntimeError("The switch has ended; its output is above.")

    def close(self) -> None:
        """See `Connector`."""
        self._process.kill()
        self._process.communicate()


class Lan:
    """The machines 0 to `size` - 1 on one network. Use it as a context manager."""

    def __init__(self, size: int, *, kind: Kind = "bridge") -> None:
        self.size = size
        self._addresses = {number: f"10.77.0.{number + 1}" for number in range(size)}
        names = namespaces.make(["hub", *map(str, range(size))])
        self._hub, self.namespaces = names[0], names[1:]
        self._ways: dict[Pair, Way] = {}
        self._quiet = False
        self._connector: Connector | None = None
        try:
            self._plug_in()
            self._connector = (Bridge if kind == "bridge" else SoftSwitch)(self._hub, size)
        except BaseException:
            self.close()
            raise

    def _plug_in(self) -> None:
        hub = []
        for number, name in enumerate(self.namespaces):
            mac = f"02:f2:00:00:00:{number + 1:02x}"
            hub += [
                f"link add p{number} type veth peer name eth0 address {mac} netns {name}",
                f"link set p{number} up",
            ]
        run("ip", "-n", self._hub, "-batch", "-", stdin=hub)
        for number, name in enumerate(self.namespaces):
            own = ["link set lo up", f"addr add {self.address(number)}/24 brd + dev eth0"]
            run("ip", "-n", name, "-batch", "-", stdin=[*own, "link set eth0 up"])
        for name in self.namespaces:  # the kernel may report a carrier only after a second
            while "state UP" not in run("ip", "-n", name, "link", "show", "eth0"):
                time.sleep(0.05)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Kill all processes on these machines, and remove the machines."""
        if self._connector is not None:
            self._connector.close()
        namespaces.remove([self._hub, *self.namespaces])

    def address(self, machine: int) -> str:
        """Return a machine's IPv4 address."""
        return self._addresses[machine]

    def readdress(self, addresses: Iterable[str]) -> None:
        """Give the machines these addresses, as a router does after its restart."""
        changed = {at: new for at, new in enumerate(addresses) if new != self.address(at)}
        # No two machines have one address at any moment.
        for step in ("addr flush dev eth0 scope global", "addr add {}/24 brd + dev eth0"):
            for number, address in changed.items():
                run("ip", "-n", self.namespaces[number], *step.format(address).split())
        self._addresses |= changed

    def connect(self, machine: int, host: str, port: int, within_s: float) -> socket.socket:
        """Return a TCP connection from a machine to an address. Raises `OSError`."""
        connection = namespaces.new_socket(self.namespaces[machine])
        try:
            connection.settimeout(within_s)
            connection.connect((host, port))
        except BaseException:
            connection.close()
            raise
        return connection

    # --- faults

    def cut(self, a: int, b: int, *, one_way: bool = False) -> None:
        """Cut the connection from `a` to `b`, and back unless `one_way`."""
        self._set([(a, b)] if one_way else [(a, b), (b, a)], cut=True)

    def partition(self, *groups: Iterable[int]) -> None:
        """Cut all connections between these groups."""
        sides = [set(group) for group in groups]
        self._set(
            [(a, b) for side, other in permutations(sides, 2) for a in side for b in other],
            cut=True,
        )

    def isolate(self, machine: int) -> None:
        """Cut a machine off from all others."""
        self.partition([machine], set(range(self.size)) - {machine})

    def worsen(self, *, loss: float = 0, delay_s: float = 0, jitter_s: float = 0) -> None:
        """Lose or delay frames between all machines, in each direction; needs a switch."""
        pairs = list(permutations(range(self.size), 2))
        self._set(pairs, loss=loss, delay_s=delay_s, jitter_s=jitter_s)

    def multicast_off(self) -> None:
        """Drop multicast and broadcast, as a guest Wi-Fi does; unicast works."""
        self._quiet = True
        self._apply_faults()

    def heal(self) -> None:
        """Remove all faults, except links that are down."""
        self._ways, self._quiet = {}, False
        self._apply_faults()

    def firewall(self, machine: int, allowed: Iterable[int] | None = ()) -> None:
        """Drop what a machine has not asked for, except from `allowed` ones; None: from all."""
        sources = range(self.size) if allowed is None else allowed
        exceptions = "".join(f"ip saddr {self.address(one)} accept; " for one in sources)
        table = f"""
            table inet firewall
            delete table inet firewall
            table inet firewall {{
                chain incoming {{
                    type filter hook input priority 0; policy drop;
                    iif lo accept; ct state established,related accept; {exceptions}
                }}
            }}"""
        run("ip", "netns", "exec", self.namespaces[machine], "nft", "-f", "-", stdin=table)

    def drop_larger_than(self, size: int) -> None:
        """Lose longer packets without a word, as a switch without jumbo frames does."""
        for name in self.namespaces:  # the kernel would pass many packets as one
            run("ip", "-n", name, "link", "set", "eth0", "gso_max_segs", "1")
        ports = [f"link set p{number} mtu {size}" for number in range(self.size)]
        run("ip", "-n", self._hub, "-batch", "-", stdin=ports)

    def set_router(self, machine: int, address: str) -> None:
        """Give a machine a default route."""
        run("ip", "-n", self.namespaces[machine], "route", "replace", "default", "via", address)

    def link(self, machine: int, *, up: bool) -> None:
        """Plug in or unplug a machine's cable; the machine notices."""
        run("ip", "-n", self._hub, "link", "set", f"p{machine}", "up" if up else "down")

    def throttle(self, machine: int, mbit: int | None) -> None:
        """Limit a machine's upload to `mbit` megabits per second; None removes the limit."""
        inside = ["ip", "netns", "exec", self.namespaces[machine], "tc", "qdisc"]
        where = ["dev", "eth0", "root"]
        if mbit is None:
            run(*inside, "del", *where)
        else:
            speed = ["tbf", "rate", f"{mbit}mbit", "burst", "256kb", "latency", "20ms"]
            run(*inside, "replace", *where, *speed)

    def _set(
        self, pairs: Iterable[Pair], *, cut: bool = False, loss: float = 0, delay_s: float = 0,
        jitter_s: float = 0,
    ) -> None:  # fmt: skip
        for pair in pairs:
            known = self._ways.get(pair, PERFECT)
            self._ways[pair] = (
                replace(known, cut=True)
                if cut
                else replace(known, loss=loss, delay_s=delay_s, jitter_s=jitter_s)
            )
        self._apply_faults()

    def _apply_faults(self) -> None:
        assert self._connector is not None
        self._connector.set_faults(self._ways, quiet=self._quiet)
