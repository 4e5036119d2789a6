"""The readable transcript of a run, and short names for ids."""

import sys
from collections import deque
from zlib import crc32

from flamenco_p2p.raft.effects import RaftStatus
from flamenco_p2p.raft.messages import Envelope
from flamenco_p2p.raft.types import MemberId, node_id_of

KEPT_LINES = 200


class Transcript:
    """Keeps the last lines; `verbose` prints each line at once."""

    def __init__(self, *, verbose: bool = False) -> None:
        self.verbose = verbose
        self.digest = 0
        self._lines: deque[str] = deque(maxlen=KEPT_LINES)

    def add(self, now: float, name: str, text_: str, *, detail: bool = False) -> None:
        """Add a line. Details do not change the digest, because they are not always recorded."""
        line = f"t={now:8.3f}  {name:<4} {text_}"
        if not detail:
            self.digest = crc32(line.encode(), self.digest)
        if self.verbose:
            sys.stdout.write(line + "\n")
        else:
            self._lines.append(line)

    def text(self) -> str:
        """Return the lines that were kept."""
        return "\n".join(self._lines)


class Names:
    """Short names for nodes, members and generations."""

    def __init__(self, nodes: list[bytes]) -> None:
        self._nodes = {node: f"n{number}" for number, node in enumerate(nodes)}
        self._numbers = {node: number for number, node in enumerate(nodes)}

    def number(self, node: bytes) -> int | None:
        """Return the number of a node; None if there is no such node."""
        return self._numbers.get(node)

    def node(self, node: bytes | None) -> str:
        """Return a name such as n3."""
        return "nobody" if not node else self._nodes.get(node, node.hex()[:4])

    def member(self, mid: MemberId) -> str:
        """Return a name such as n3.a1."""
        return f"{self.node(node_id_of(mid))}.{mid[-4:].hex()[:3]}" if mid else "nobody"

    def generation(self, gid: bytes) -> str:
        """Return a name such as g5e0a."""
        return f"g{gid.hex()[:4]}" if gid else "no generation"

    def status_text(self, status: RaftStatus) -> str:
        """Return a node's status on one line."""
        voters = " ".join(self.member(mid) for mid in status.voters)
        parts = [
            f"{status.role.value} in {self.generation(status.generation_id)} term {status.term}",
            f"led by {self.node(status.leader)}",
            f"voters {voters or 'none'}",
            *(
                label
                for label, applies in (
                    ("sealed", status.sealed),
                    ("accepts proposals", status.accepts_proposals),
                    ("delays answers", status.delay_answers),
                    ("provisional", status.provisional),
                    ("left", status.has_left),
                )
                if applies
            ),
        ]
        return ", ".join(parts)

    def message(self, envelope: Envelope) -> str:
        """Return a message on one line."""
        body = repr(envelope.body)
        parts = body if len(body) < 400 else body[:400] + "..."
        return f"{self.generation(envelope.generation_id)} term {envelope.term} {parts}"
