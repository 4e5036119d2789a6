"""Every later program can read today's log, and an older one never misreads it."""

from dataclasses import is_dataclass
from pathlib import Path
from typing import Annotated, Any, NewType, get_args, get_origin, get_type_hints

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion, KeptSource, TaskTimes
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.farm.files import (
    Blob,
    Checkout,
    FileLocation,
    OutputFile,
    ReplicaState,
    TaskResult,
)
from flamenco_p2p.farm.ids import AttemptId, FarmId, JobId, NodeId, RequestId, TagId, WorkerId
from flamenco_p2p.farm.jobs import (
    BlenderNeed,
    ChosenBlender,
    ConditionsChange,
    JobDependency,
    JobEdit,
    JobSpec,
)
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.kept import FrameFiles
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, WorkerStatus
from flamenco_p2p.farm.verdicts import Choice, Verdict
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule
from flamenco_p2p.wire.cluster.decisions import decode_batch, encode_batch

GOLDEN = Path(__file__).with_name("decisions.golden.txt")

JOB, WORKER, ATTEMPT = JobId(b"job-" * 4), WorkerId(b"worker-1" * 2), AttemptId(b"attempt-" * 2)
NODE, TAG = NodeId(b"node" * 4), TagId(b"tag-" * 4)
SPEC = JobSpec(
    name="name", type="type", priority=50, settings=b'{"a":1}', metadata={"k": "v"},
    submitter_platform="linux", submitter="submitter", owner="owner", comment="comment",
    time_zone="Europe/Amsterdam", shaman_checkout_id="a/b", worker_tag=TagId(b"tag"),
    blender=BlenderNeed(major=4, minor=2, newer_allowed=False), desired=DesiredState.PAUSED,
)  # fmt: skip
CHECKOUT = Checkout(manifest=Blob("ab" * 32, 24), submitting_node=NODE, folder_id="home")
DEVICE_NEED = DeviceNeed(gpu=True, cpu_allowed=True, larger_than_mib=8, eevee=True)
OVERRIDES = {"samples": 64, "camera": "Left", "scene.cursor.location": (1, 2.5, 3)}
DEVICES = RenderDevices(
    cards=(GraphicsCard(type="HIP", name="Radeon", memory_mib=9),), problem="problem",
    eevee=Drawing.IMPOSSIBLE, eevee_problem="another",
)  # fmt: skip
COMPLETION = Completion(1, TaskTimes(2.0, 3.0, 4.0, 5.0, 6.0))
BLENDER = InstalledBlender(major=5, minor=0, patch=1, kind="embedded")

# One example of each decision, with a different value in every field. If a decision gets a new
# field, add a second example and a golden line for it. The golden file begins with a line for each
# example. Its other lines were written when there were fewer fields, and must always be readable.
EXAMPLES: list[d.AnyDecision] = [
    d.CreateFarm(farm=FarmId(b"farm"), name="attic"),
    d.AdmitNode(node=NODE, name="anna", public_key=b"key"),
    d.AddTrustedNetwork(fingerprint="aa:bb 10.0.0.0/24"),
    jd.BeginJob(job=JOB, spec=SPEC),
    jd.BeginJob(
        job=JOB, spec=msgspec.structs.replace(SPEC, checkout=CHECKOUT), created_ms=33
    ),
    jd.BeginJob(job=JOB, spec=msgspec.structs.replace(SPEC, device=DEVICE_NEED)),
    jd.BeginJob(job=JOB, spec=msgspec.structs.replace(SPEC, overrides=OVERRIDES)),
    jd.AddTasks(job=JOB, slice=2, payload=b"payload"),
    jd.CompleteJob(job=JOB, task_count=3),
    jd.AbandonJob(job=JOB),
    jd.RemoveJob(job=JOB),
    jd.RequestDeletion(job=JOB),
    jd.SetDeleted(job=JOB, deleted=True),
    jd.SetDesiredState(job=JOB, desired=DesiredState.CANCELED, activity="activity"),
    jd.SetPriority(job=JOB, priority=-4),
    jd.SetJobTag(job=JOB, tag=TAG),
    jd.AddDeviceNeed(job=JOB, device=DEVICE_NEED),
    jd.SetOverrides(job=JOB, overrides=OVERRIDES),
    jd.ChooseBlender(
        job=JOB, blender=ChosenBlender(epoch=37, major=5, minor=1, complete=True), why_again="why"
    ),
    jd.DismissFailure(job=JOB),
    jd.SetConditions(job=JOB, change=ConditionsChange(
        after=(JobDependency(JobId(b"other"), True),), not_before_ms=45, max_machines=46,
        limits=("a",))),
    jd.FailJob(job=JOB, epoch=5, activity="activity"),
    jd.RequeueJob(job=JOB, epoch=6, activity="activity"),
    jd.RequeueTasks(job=JOB, tasks=(7, 8), epoch=9, activity="activity"),
    jd.ExtendJob(job=JOB, payload=b"payload", again=(21, 22), epoch=23, activity="activity"),
    jd.SetTaskOutcome(job=JOB, task=10, epoch=11, outcome=AttemptOutcome.CANCELED,
    activity="activity"),
    jd.CancelTasks(job=JOB, tasks=(7, 8), activity="activity"),
    jd.AssignTask(job=JOB, task=12, worker=WORKER, attempt=ATTEMPT),
    jd.CompleteTask(
        job=JOB, task=13, worker=WORKER, attempt=None, activity="activity", outputs=("a", "b")
    ),
    jd.CompleteWithResults(
        job=JOB, task=40, worker=WORKER, attempt=ATTEMPT, activity="activity",
        files=(OutputFile("a/b.png", "ab", 41),),
        batch=(TaskResult(task=42, attempt=AttemptId(b"other"), epoch=43, activity="other",
                          files=(OutputFile("a/c.png", "cd", 44),)),)),
    jd.FailTask(
        job=JOB, task=14, worker=WORKER, attempt=ATTEMPT, task_type="blender", hard=True,
        block=False, epoch=15, retry=(16, 17), fail_job="why", activity="activity", timed_out=True,
    ),
    jd.UseSecondAttempt(job=JOB, task=12, worker=WORKER, attempt=ATTEMPT, started_ms=34, epoch=35,
        files=(OutputFile("a/1.png", "ab" * 32, 36),), why="why", activity="activity",
        blocked=WorkerId(b"worker-2" * 2)),
    jd.RecordResults(
        job=JOB, task=25, worker=WORKER, attempt=ATTEMPT, files=(OutputFile("a/b.png", "ab", 26),)
    ),
    jd.UpdateFileLocations(node=NODE, held=(FileLocation(JOB, 27, 28, ReplicaState.DELIVERED),)),
    jd.RequeueLostResults(job=JOB, tasks=((29, 30),), epoch=31, activity="activity"),
    jd.RestoreLostResults(
        job=JOB, task=32, attempt=ATTEMPT, again=AttemptId(b"again"), activity="activity"
    ),
    jd.HandBackTasks(worker=WORKER, activity="activity", attempt=ATTEMPT),
    jd.ClearBlock(job=JOB, worker=WORKER, task_type="blender"),
    d.RegisterWorker(
        worker=WORKER, name="name", secret_digest=b"digest", platform="linux", address="::1",
        task_types=("a", "b"), node=NODE,
    ),
    d.SignOnWorker(
        worker=WORKER, name="name", address="::1", software="3.9", task_types=("a",),
        can_restart=True, blenders=(BLENDER,), node=NODE,
    ),
    d.SignOnWorker(
        worker=WORKER, name="name", address="::1", software="3.9", task_types=("a",),
        can_restart=True, can_fetch=True,
    ),
    d.SignOnWorker(
        worker=WORKER, name="name", address="::1", software="3.9", task_types=("a",),
        can_restart=True, blenders=(msgspec.structs.replace(BLENDER, devices=DEVICES),),
    ),
    d.SetWorkerStatus(worker=WORKER, status=WorkerStatus.ASLEEP, activity="activity"),
    d.SignOffWorker(worker=WORKER, activity="activity"),
    d.RequestWorkerStatus(worker=WORKER, status=WorkerStatus.RESTART, is_lazy=True),
    d.SetWorkerTags(worker=WORKER, tags=(TAG,)),
    d.SetSleepSchedule(
        worker=WORKER,
        schedule=SleepSchedule(
            is_active=True, days=(1, 2), start=3, end=4, time_zone="Europe/Amsterdam", is_lazy=True
        ),
    ),
    d.RemoveWorker(worker=WORKER),
    d.SaveTag(tag=TAG, name="name", description="description"),
    d.RemoveTag(tag=TAG),
    d.ChangeSettings(values={"key": "1"}),
    d.ForgetRequests(before=18),
    d.MergeRows(payload=b"rows"),
    d.CheckConsistency(index=19, hash=b"hash"),
    d.AcceptFarmMerge(farm=FarmId(b"other"), name="cellar"),
    d.SaveHookProgress(hook="hook", progress="{}", previous=b"sha", job=JOB, note="note"),
    d.ChangeAccess(rows={"key": "1"}, deed="deed", name="name", detail="detail"),
    jd.CompleteTask(
        job=JOB, task=13, worker=WORKER, attempt=None, activity="activity", completion=COMPLETION
    ),
    jd.CompleteWithResults(
        job=JOB, task=40, worker=WORKER, attempt=ATTEMPT, activity="activity", files=(),
        batch=(TaskResult(task=42, attempt=ATTEMPT, epoch=43, activity="other", files=(),
            completion=Completion(peak_bytes=44)),),
        completion=COMPLETION,
    ),
    jd.UseSecondAttempt(job=JOB, task=12, worker=WORKER, attempt=ATTEMPT, started_ms=34, epoch=35,
        files=(), why="why", activity="activity", completion=COMPLETION),
    jd.SetDesiredState(job=JOB, desired=DesiredState.PAUSED, activity="", cause=Cause.TEST_FRAMES),
    d.SignOnWorker(worker=WORKER, name="name", address="", software="", task_types=(),
        can_restart=False, is_temporary=True),
    jd.EditJob(job=JOB, edit=JobEdit(priority=45)),
    jd.SetOutlook(job=JOB, outlook=DeadlineOutlook(done_by_ms=46), news="news"),
    jd.RestartFrames(job=JOB, overrides=OVERRIDES, outlook=DeadlineOutlook(done_by_ms=47),
        activity="activity"),
    jd.ProlongAttempt(job=JOB, task=48, attempt=ATTEMPT, message="message"),
    jd.JudgeFrames(job=JOB, task=49, verdicts=(Verdict(50, 51, Choice.FIRST, WORKER, WORKER),)),
    jd.NoteSetRequest(set="set", status=JobStatus.PAUSED),
    jd.FollowRequests(job=JOB),
    jd.RequeueTasks(job=JOB, tasks=(52,), epoch=53, activity="activity", by_itself=True),
    jd.ExtendJob(job=JOB, payload=b"tasks", again=(54,), epoch=55, activity="", by_itself=True),
    jd.KeepFrames(job=JOB, node=NODE, tasks=(jd.KeptTask(56, KeptSource(JOB, "name", True),
        FrameFiles(57, (OutputFile("path", "sha", 58),), ("shared",))),)),
]  # fmt: skip
TYPES = get_args(d.AnyDecision)
FIRST = {example.__struct_config__.tag: example for example in reversed(EXAMPLES)}


def envelope(decision: d.AnyDecision) -> d.Envelope:
    """Return the envelope in which the golden file contains a decision."""
    return d.Envelope(hlc=1_700_000_000_000 << 16, decision=decision, request=RequestId(b"request"))


def golden() -> list[tuple[str, bytes]]:
    """Return the type and the bytes of each line of the golden file."""
    lines = [line.split() for line in GOLDEN.read_text(encoding="ascii").splitlines()]
    return [(name, bytes.fromhex(data)) for name, data in lines]


def test_there_is_an_example_of_every_decision() -> None:
    assert {type(example) for example in EXAMPLES} == set(TYPES)


def written_before() -> list[tuple[str, bytes]]:
    """Return the golden lines as entries: a node's id, then version 1's content."""
    node = b"\x92\xc4\x10" + NODE
    return [(name, b"\x03" + node + data[1:]) for name, data in golden()]


def test_decisions_are_written_as_before() -> None:
    written = [(one.__struct_config__.tag, encode_batch(NODE, [envelope(one)])) for one in EXAMPLES]
    assert written == written_before()[: len(EXAMPLES)]


def meant(line: int, name: str) -> d.AnyDecision:
    """Return the decision in a line of the golden file."""
    return EXAMPLES[line] if line < len(EXAMPLES) else FIRST[name]


def test_old_log_entries_are_read_correctly() -> None:
    for line, (name, data) in enumerate(written_before()):
        assert decode_batch(data) == (NODE, [envelope(meant(line, name))])


def test_the_requester_is_written_with_a_decision() -> None:
    requested = msgspec.structs.replace(envelope(EXAMPLES[5]), asker=Requester("ana", "studio"))
    assert decode_batch(encode_batch(NODE, [requested])) == (NODE, [requested])


def bounded_value(base: type, meta: msgspec.Meta) -> st.SearchStrategy[Any]:
    if meta.pattern:
        return st.from_regex(meta.pattern)
    if base is str:
        return st.text(max_size=meta.max_length)
    if get_origin(base) is tuple:
        return st.lists(any_value(get_args(base)[0]), max_size=min(3, meta.max_length)).map(tuple)
    return st.floats(meta.ge, meta.le) if base is float else st.integers(meta.ge, meta.le)


def any_value(type_: Any) -> st.SearchStrategy[Any]:
    """Return hypothesis' strategy for a field, with numbers that fit into 64 bits."""
    if type_ is int:
        return st.integers(1 - (1 << 63), (1 << 63) - 1)
    if type_ is float:
        return st.floats(allow_nan=False)  # it equals nothing, not even itself
    if get_origin(type_) is Annotated:
        return bounded_value(*get_args(type_))
    if isinstance(type_, NewType):
        return any_value(type_.__supertype__)
    if isinstance(type_, type) and issubclass(type_, msgspec.Struct):
        fields = msgspec.structs.fields(type_)
        return st.builds(type_, **{field.name: any_value(field.type) for field in fields})
    if isinstance(type_, type) and (hasattr(type_, "_fields") or is_dataclass(type_)):
        return st.builds(type_, *map(any_value, get_type_hints(type_).values()))
    parts = [any_value(part) for part in get_args(type_) if part is not Ellipsis]
    if get_origin(type_) is tuple and Ellipsis not in get_args(type_):
        return st.tuples(*parts)
    if get_origin(type_) is tuple:
        return st.lists(parts[0], max_size=3).map(tuple)
    if get_origin(type_) is dict:
        return st.dictionaries(*parts, max_size=3)
    return st.one_of(parts) if parts else st.from_type(type_)


decisions = st.one_of([any_value(kind) for kind in TYPES])
envelopes = st.builds(d.Envelope, hlc=st.integers(0, (1 << 63) - 1), decision=decisions)


@settings(max_examples=300)
@given(st.lists(envelopes, max_size=3))
def test_every_batch_is_read_as_it_was_written(batch: list[d.Envelope]) -> None:
    assert decode_batch(encode_batch(NODE, batch)) == (NODE, batch)


@pytest.mark.parametrize("version", [0, 4, 255])
def test_a_batch_of_another_version_is_refused_with_a_message(version: int) -> None:
    payload = bytes([version]) + encode_batch(NODE, [envelope(EXAMPLES[0])])[1:]
    with pytest.raises(InternalError, match=r"newer version.*\.") as refusal:
        decode_batch(payload)
    assert "Update" in refusal.value.remedy


def test_an_empty_entry_is_refused() -> None:
    with pytest.raises(InternalError):
        decode_batch(b"")


def test_an_older_program_ignores_a_new_field() -> None:
    payload = encode_batch(NODE, [envelope(EXAMPLES[5])])
    plain = msgspec.msgpack.decode(payload[1:])
    plain[1][0][1]["a_later_field"] = "x"
    _, batch = decode_batch(payload[:1] + msgspec.msgpack.encode(plain))
    assert batch == [envelope(EXAMPLES[5])]
