"""This version reads what 0.6.0 sends for an update, and 0.6.0 reads what this version sends.

If a test fails here, change the program: machines with 0.6.0 could no longer be updated.
"""

import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple, get_args

import msgspec
import pytest

from flamenco_p2p import routes
from flamenco_p2p.farm import software
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.software import Build, UpdateFailure, UpdateOrder, UpdateStep
from flamenco_p2p.features.software import supervisor, updates
from flamenco_p2p.wire.cluster import peer_protocol
from flamenco_p2p.wire.files import peers

RECORDED = tomllib.loads(Path(__file__).with_name("exchange_of_0_6_0.toml").read_text())

BUILD = Build(id="b" * 16, version="0.7.0", committed_s=1_800_000_000)
FORMER = Build(id="a" * 16, version="0.6.0", committed_s=1_700_000_000)
ORDER = UpdateOrder(build=BUILD, source="anna's id", attempt=7, trial_s=300.0, only_copy=True)
FAILURE = UpdateFailure(build=BUILD.id, attempt=6, why="It crashed.", went_back=True)
BLOB = Blob("c" * 64, 12)
GREETING = peer_protocol.Greeting(
    node=b"n" * 16, name="bert", version="0.6.0", farm="Studio", farms=(b"f" * 16,), virgin=True,
    guest=True, port=8080, format=19, boot=b"boot", age_ms=5, public_key=b"k" * 32,
    gossip=(peer_protocol.KnownNode(b"g" * 16, "10.0.0.2", 8081),), copied_from=b"c" * 16,
    cards=(NetworkCard("02:00:00:00:00:01", "10.0.0.0/24"),), temporary=True, signature=b"signed",
    locks=("lock",), manager_key=b"m" * 32, addresses=("10.0.0.3",), can_travel=False,
)  # fmt: skip
HEARTBEAT = peer_protocol.Heartbeat(
    sent_s=3.0, echo_s=2.0, held_s=0.5, wanted=False, answer=True, applied=9, disk_full=True,
    now_ms=4, can_dial=True,
)  # fmt: skip
MACHINE = software.MachineSoftware(
    node="bert's id", name="bert", version="0.6.0", build=FORMER, is_manager=True,
    by_hand="Use apt.", step=UpdateStep.CANARY, copied_build=BUILD.id, failure=FAILURE,
    copies=("FFmpeg",), notes=("A note.",), blender_offer="Blender 5.2", former_version="0.5.9",
    can_go_back=True, is_going_back=True,
)  # fmt: skip
ROW = software.MachineUpdate(
    node="bert's id", name="bert", version="0.6.0", state="waiting", text="waits",
    copies=("FFmpeg",), notes=("A note.",), blender_offer="Blender 5.2",
)  # fmt: skip
REPORT = software.FarmUpdate(
    headline="Updating.", version="0.7.0", offer="Update", is_running=True, machines=(ROW,),
    former_version="0.6.0", why_no_undo="No.",
)  # fmt: skip
STATE = updates.UpdateState(
    current=FORMER, failure=FAILURE, installed=3,
    canary=updates.Canary(order=ORDER, starts=1, has_joined=True, former_formats="tables:19"),
    former=updates.FormerVersion(build=FORMER, formats="tables:18"),
)  # fmt: skip
LISTING = software.FolderListing(
    [software.ListedFile("bin/python", BLOB, is_executable=True)], {"python": "bin/python"}, ["lib"]
)


class Message(NamedTuple):
    """A value, and how the program writes and reads it. `kind`: the first byte of a frame."""

    value: Any
    write: Callable[[Any], bytes]
    read: Callable[[bytes], Any]
    codec: Any = msgspec.msgpack
    kind: bytes = b""

    def recorded(self, name: str) -> bytes:
        text = RECORDED["messages"][name]
        return text.encode() if self.codec is msgspec.json else bytes.fromhex(text)

    def plain(self, content: bytes) -> Any:
        assert content.startswith(self.kind)
        return self.codec.decode(content.removeprefix(self.kind))


def in_json(value: object, declared: type) -> Message:
    return Message(value, msgspec.json.encode, msgspec.json.Decoder(declared).decode, msgspec.json)


MESSAGES = {
    "greeting": Message(
        GREETING, peer_protocol.encode_greeting, peer_protocol.decode_greeting, kind=b"\x04"
    ),
    "heartbeat": Message(
        HEARTBEAT,
        peer_protocol.encode_heartbeat,
        lambda frame: peer_protocol.decode_heartbeat(frame[1:]),
        kind=b"\x02",
    ),
    "machine": in_json(MACHINE, routes.DESCRIBE_SOFTWARE.answers[200]),
    "order": in_json(ORDER, routes.UPDATE_NODE.body),
    "request": in_json(software.UpdateRequest(source="anna"), routes.START_UPDATE.body),
    "report": in_json(REPORT, routes.FETCH_UPDATE.answers[200]),
    "storing": in_json(software.Storing(*BLOB, "None."), routes.STORE_PROGRAM.answers[200]),
    "listing": Message(LISTING, software.encode_listing, software.decode_listing),
    "blob_query": Message([BLOB], peers.encode_blob_query, peers.decode_blob_query),
    "availability": Message(
        peers.BlobAvailability(busy=2, available=[True, False, b"\x05"]),
        msgspec.msgpack.encode,
        msgspec.msgpack.Decoder(peers.BlobAvailability).decode,
    ),
    "state": in_json(STATE, updates.UpdateState),
}


def known_part(sent: Any, recorded: Any) -> Any:
    """Return a message without the fields that it has gained since the recorded one."""
    if isinstance(sent, dict) and isinstance(recorded, dict):
        return {key: known_part(sent[key], recorded[key]) for key in sent.keys() & recorded.keys()}
    if isinstance(sent, list) and isinstance(recorded, list):
        return [known_part(*pair) for pair in zip(sent, recorded, strict=False)]
    return sent


@pytest.mark.parametrize("name", RECORDED["messages"])
def test_a_recorded_message_is_read(name: str) -> None:
    message = MESSAGES[name]
    assert message.read(message.recorded(name)) == message.value


@pytest.mark.parametrize("name", RECORDED["messages"])
def test_a_message_still_has_its_recorded_fields(name: str) -> None:
    message = MESSAGES[name]
    recorded = message.plain(message.recorded(name))
    assert known_part(message.plain(message.write(message.value)), recorded) == recorded


@pytest.mark.parametrize("name", sorted(MESSAGES.keys() - {"blob_query"}))  # it has no fields
def test_a_field_of_a_later_version_is_ignored(name: str) -> None:
    message = MESSAGES[name]
    plain = message.plain(message.write(message.value))
    later = plain | {"later": [1]} if isinstance(plain, dict) else [*plain, "later"]
    assert message.read(message.kind + message.codec.encode(later)) == message.value


@pytest.mark.parametrize("line", RECORDED["routes"])
def test_a_recorded_route_takes_callers_of_any_version(line: str) -> None:
    assert line in [f"{one.method} {one.path}" for one in routes.ROUTES if one.across_versions]


def test_the_numbers_and_names_are_the_recorded_ones() -> None:
    assert RECORDED["constants"] == {
        "protocol": peer_protocol.PROTOCOL,
        "exit_status": supervisor.EXIT_FOR_UPDATE,
        "state_file": f"{updates.FOLDER}/{updates.STATE_FILE}",
        "build_folder": updates.build_folder(Path(), BUILD).as_posix(),
        "variables": [supervisor.SUPERVISED_VARIABLE, updates.INSTALLED_VARIABLE],
        "steps": [*UpdateStep],
        "states": [*get_args(software.UpdateState)],
        "part_bytes": [peers.part_bytes(size) for size in (1, 2**29, 2**40)],
    }


def test_the_state_file_of_0_5_0_is_read() -> None:
    state = msgspec.json.decode(
        b'{"current":{"id":"aaaaaaaaaaaaaaaa","version":"0.5.0","committed_s":5,"formats":"1"},'
        b'"trial":null,"failure":null,"installed":3,"way_back":{"build":null,"level":17}}',
        type=updates.UpdateState,
    )
    assert state.current == Build(id="a" * 16, version="0.5.0", committed_s=5)
    assert state.former.formats != updates.data_formats()
