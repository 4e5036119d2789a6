"""Plays the scripts in transcripts/*.txt.

The commands above a `----` are run, and what happened is written below it. Commands are separated
by `;` or lines.
"""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from tests.unit.raft.effect_text import EffectDescriber
from tests.unit.raft.small_cluster import SmallCluster

LINE = "----"


class Script:
    """One script, with a cluster that lives from block to block."""

    def __init__(self) -> None:
        self._cluster = SmallCluster()
        self._describer = EffectDescriber()

    def play(self, text: str) -> str:
        """Run all commands of a transcript; return it with what happened."""
        blocks = [block.partition(LINE)[0].strip() for block in text.strip().split("\n\n")]
        return "\n\n".join(self._block(block) for block in blocks) + "\n"

    def _block(self, commands: str) -> str:
        if all(line.startswith("#") for line in commands.splitlines()):
            return commands
        self._cluster.effects.clear()
        for line in commands.splitlines():
            for command in () if line.startswith("#") else line.split(";"):
                self._run(*command.split())
        lines = self._describer.lines(self._cluster.effects)
        return "\n".join([commands, LINE, *(lines or ["(nothing)"])])

    def _run(self, command: str, *arguments: str) -> None:
        getattr(self, f"do_{command}")(*arguments)

    # --- nodes

    def do_nodes(self, *names: str) -> None:
        """Add nodes that are the voters of a new farm."""
        for name in names:
            self._cluster.add(name, voters=" ".join(names))

    def do_node(self, name: str, voters: str, *arguments: str) -> None:
        """Add one node in a given state: `node anna anna,bert log 1 1 2 term 3`."""
        terms, _, term = " ".join(arguments).removeprefix("log ").partition(" term ")
        self._cluster.add(
            name, voters=voters.replace(",", " "), terms=terms or "1", term=int(term or 0)
        )

    def do_new_node(self, name: str) -> None:
        """Add a node that has never been in a farm."""
        self._cluster.add_non_member(name)

    def do_crash(self, name: str) -> None:
        """Crash a node; what it has not synced is lost."""
        self._cluster.crash(name)

    def do_restart(self, name: str) -> None:
        """Restart a node from its disk."""
        self._cluster.restart(name)

    # --- what nodes do

    def do_timeout(self, name: str) -> None:
        """End a node's election timeout; its election skips the pre-vote."""
        self._cluster.time_out(name)

    def do_elect(self, name: str) -> None:
        """Make a node the leader, and tell all others."""
        self._cluster.elect(name)

    def do_propose(self, name: str, *arguments: str) -> None:
        """Propose something at a node."""
        self._cluster.propose(name, " ".join(arguments))

    def do_read(self, name: str) -> None:
        """Request a read index at a node."""
        self._cluster.do(name, e.ReadIndex(1))

    def do_leave(self, name: str) -> None:
        """Make a node leave."""
        self._cluster.do(name, e.LeaveRequested())

    def do_tick(self, *names: str) -> None:
        """Tick the named nodes, or all."""
        self._cluster.tick(*names)

    def do_wait(self, seconds: str) -> None:
        """Let time pass; messages arrive."""
        self._cluster.wait(float(seconds))

    def do_sleep(self, seconds: str) -> None:
        """Let time pass without any tick."""
        self._cluster.now += float(seconds)

    # --- disks and messages

    def do_slow(self, name: str) -> None:
        """Make a node's writes durable only after `sync`."""
        self._cluster.slow_disk(name)

    def do_sync(self, name: str) -> None:
        """Make a node's writes durable."""
        self._cluster.sync(name)

    def do_cut(self, *arguments: str) -> None:
        """Partition the network: `cut anna | bert carl`."""
        self._cluster.cut(*" ".join(arguments).split("|"))

    def do_heal(self) -> None:
        """End all partitions."""
        self._cluster.heal()

    def do_settle(self) -> None:
        """Deliver all messages and the answers to them."""
        self._cluster.settle()

    def do_deliver(self, sender: str = "", to: str = "", kind: str = "Message") -> None:
        """Deliver messages: `deliver`, `deliver anna`, `deliver anna bert AppendEntries`."""
        self._cluster.deliver(sender, to, getattr(m, kind))

    def do_lose(self, sender: str = "", to: str = "", kind: str = "Message") -> None:
        """Lose messages."""
        self._cluster.lose(sender, to, getattr(m, kind))

    def do_repeat(self, sender: str = "", to: str = "", kind: str = "Message") -> None:
        """Deliver messages that will arrive once more."""
        self._cluster.deliver(sender, to, getattr(m, kind), keep=True)
