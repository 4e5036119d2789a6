"""Messages are sent once the state they depend on is durable, unless the member id changed."""

import pytest

from flamenco_p2p.cluster.replication.pending import PendingMessages
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.types import GenerationId, HardState, MemberId

BEFORE, AFTER = MemberId(b"anna" * 4 + b"...1"), MemberId(b"anna" * 4 + b"...2")


class RecordingTransport:
    """A transport that records the senders of messages."""

    def __init__(self) -> None:
        self.senders: list[MemberId] = []

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None:
        """Record the sender."""
        envelope = m.decode(data)
        assert envelope is not None
        self.senders.append(envelope.sender)

    def broadcast(self, data: bytes, but: frozenset[NodeId]) -> None:
        """Do nothing: these tests do not broadcast."""


@pytest.fixture
def transport() -> RecordingTransport:
    """Return the transport of the messages."""
    return RecordingTransport()


def message(member_id: MemberId, after: int) -> e.Send:
    """Return a message that waits until the write `after` is durable."""
    envelope = m.Envelope(
        GenerationId(b"generation------"), member_id, MemberId(b""), 1, m.LeaveRequest()
    )
    return e.Send(NodeId(b"bert" * 4), envelope, after)


def write(token: int, member_id: MemberId | None = None) -> e.Persist:
    """Return a write, which changes the member id if `member_id` is given."""
    return e.Persist(token, HardState((), member_id, 1) if member_id else None, None, ())


def test_a_message_waits_until_its_write_is_durable(transport: RecordingTransport) -> None:
    messages = PendingMessages(transport)
    messages.on_write_requested(write(1, BEFORE))
    messages.on_write_requested(write(2))
    messages.send(message(BEFORE, after=2))
    messages.on_persisted(1)
    assert transport.senders == []
    assert not messages.all_persisted
    messages.on_persisted(2)
    assert transport.senders == [BEFORE]
    assert messages.all_persisted


def test_messages_of_the_previous_member_id_are_dropped(transport: RecordingTransport) -> None:
    messages = PendingMessages(transport)
    messages.on_write_requested(write(1, BEFORE))
    messages.send(message(BEFORE, after=1))
    messages.on_write_requested(write(2, AFTER))
    messages.send(message(AFTER, after=2))
    messages.on_persisted(2)
    assert transport.senders == [AFTER]
