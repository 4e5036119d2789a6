"""Effects of test nodes as text: one short line for each message, entry or change of a node.

Messages that say nothing new, such as heartbeats, are left out.
"""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.in_memory_log import voters_in
from flamenco_p2p.raft.types import NODE_BYTES, Entry, EntryKind, MemberId
from tests.unit.raft.shorthand import GID, name_of


def member_name(member: MemberId) -> str:
    """Return a member's name; later member ids of the same node have a number."""
    number = int.from_bytes(member[NODE_BYTES:], "big")
    return name_of(member) + (f"#{number}" if number > 1 else "")


def member_names(members: tuple[MemberId, ...]) -> str:
    """Return the names of members."""
    return " ".join(member_name(member) for member in members)


def generation_name(value: bytes) -> str:
    """Return a short name of a generation."""
    return "the first generation" if value == GID else f"generation {int.from_bytes(value, 'big')}"


def entry(value: Entry) -> str:
    """Return an entry as text: index, kind and term."""
    kind = value.kind.name.lower()
    if value.kind is EntryKind.VOTERS:
        kind += f" {member_names(voters_in(value))}"
    elif value.kind is EntryKind.WORK and value.payload:
        kind = repr(value.payload.decode())
    return f"{value.index} ({kind}, term {value.term})"


def entries(values: tuple[Entry, ...]) -> str:
    """Return entries as text."""
    return ", ".join(entry(value) for value in values)


def body(envelope: m.Envelope) -> str:  # noqa: C901 -- one case for each kind of message
    """Return a message as text; empty if it is only a heartbeat or a beacon."""
    message = envelope.body
    term = envelope.term
    match message:
        case m.VoteRequest(last=(_, last_term, index)):
            request = "would you vote" if message.pre_vote else "vote"
            forced = " (leader transfer)" if message.force else ""
            return (
                f"{request} for me in term {message.term}{forced}? "
                f"my log: {index}, term {last_term}"
            )
        case m.VoteResponse():
            answer = ("I would" if message.pre_vote else "yes") if message.granted else "no"
            return f"{answer}, term {message.term}"
        case m.AppendEntries() if message.entries:
            return (
                f"append after {message.previous} (term {message.previous_term}): "
                f"{entries(message.entries)}; committed up to {message.commit}"
            )
        case m.AppendEntries():
            return ""
        case m.AppendResponse(ok=True):
            return f"my log matches up to {message.match}"
        case m.AppendResponse():
            return f"rejected (term {term}), continue after {message.next_hint}"
        case m.SnapshotOffer():
            return f"fetch a snapshot from {message.index} on" if message.index else ""
        case m.FollowRequest():
            return f"send me entries after {message.last}"
        case m.JoinRequest():
            return f"may I join {generation_name(message.target)}? my log: {message.last}"
        case m.JoinRowsNeeded():
            return f"send the rows above {message.known_index} first"
        case m.JoinAccepted():
            return (
                f"join as {member_name(message.member_id)}, our logs match up to "
                f"{message.common_index} of {message.last}"
            )
        case m.MergeRequest():
            return (
                f"merge my rows into {generation_name(message.target)}, sealed at {message.sealed}"
            )
        case m.RowChunk():
            return f"rows, chunk {message.number}" + (", the last" if message.final else "")
        case m.RowChunkCommitted():
            return f"chunk {message.number} is committed"
        case m.SurvivorStatus():
            return f"my log: {message.last[2]}" + (
                ", I see a leader" if message.sees_leader else ""
            )
        case m.Beacon() | m.BeaconReport():
            return ""
        case _:
            return PLAIN[type(message)]


PLAIN: dict[type[m.Message], str] = {
    m.TimeoutNow: "lead in my place",
    m.LeaveRequest: "I am leaving",
    m.LeaveAccepted: "you may leave",
    m.RejoinRequired: "join again",
    m.SurvivorProbe: "what is your state?",
    m.TakeoverRequest: "may I take over?",
    m.TakeoverGranted: "you may",
    m.TakeoverNudge: "you are the best survivor, take over",
}


class EffectDescriber:
    """Describes effects; a line that would only repeat the last one is left out."""

    def __init__(self) -> None:
        self._roles: dict[str, str] = {}
        self._matches: dict[tuple[str, str], str] = {}

    def lines(self, effects: list[tuple[str, e.Effect]]) -> list[str]:
        """Return a line for every effect worth a line."""
        described = [(name, self._line(name, effect)) for name, effect in effects]
        return [f"{name:<10} {line}" for name, line in described if line]

    def _line(self, name: str, effect: e.Effect) -> str:
        match effect:
            case e.Send(to=to, envelope=envelope):
                return self._message_line(name, name_of(to), envelope)
            case e.Broadcast(envelope=envelope) if line := body(envelope):
                return f"to all: {line}"
            case e.Apply(entries=values):
                return f"applies {entries(values)}"
            case e.Persist(truncate_from=int(index)):
                return f"removes its entries from {index} on"
            case e.InstallSnapshot(snapshot=snapshot):
                return f"continues from a snapshot at {snapshot.index}"
            case e.Proposed(index=0):
                return "refuses the proposal"
            case e.ReadIndexResult(index=index):
                return f"answers a read at {index}" if index else "cannot answer a read"
            case e.Halt(reason=reason):
                return f"stops: {reason}"
            case e.StatusChanged(status=status):
                return self._status_line(name, status)
            case _:
                return ""

    def _message_line(self, name: str, to: str, envelope: m.Envelope) -> str:
        line = body(envelope)
        if isinstance(envelope.body, m.AppendResponse):
            if self._matches.get((name, to)) == line:
                return ""
            self._matches[name, to] = line
        return f"to {to}: {line}" if line else ""

    def _status_line(self, name: str, s: e.RaftStatus) -> str:
        leader = (
            "" if s.leader is None or s.role is e.MemberRole.LEADER else f" of {name_of(s.leader)}"
        )
        serving = ", accepts proposals" if s.accepts_proposals else ""
        sealed = ", sealed" if s.sealed else ""
        gone = ", may leave" if s.has_left else ""
        line = (
            f"is {s.role.value}{leader} in {generation_name(s.generation_id)}, term {s.term}, "
            f"voters {member_names(s.voters)}{serving}{sealed}{gone}"
        )
        if self._roles.get(name) == line:
            return ""
        self._roles[name] = line
        return line
