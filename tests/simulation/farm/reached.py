"""Counts the states for which the laws were written, to show that the runs get there."""

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.farm.tasks import unpack_tasks
from flamenco_p2p.raft.types import EntryKind
from flamenco_p2p.wire.cluster.decisions import decode_batch


class _Branch:
    """What has happened in one part of a split farm."""

    def __init__(self, entries):
        batches = (decode_batch(one.payload)[1] for one in entries if one.kind is EntryKind.WORK)
        self.finished, self.asked, self.withdrawn, self.added = set(), set(), set(), set()
        for envelope in (one for batch in batches for one in batch):
            match decision := envelope.decision:
                case jd.CompleteWithResults():
                    self.finished.add((decision.job, decision.task))
                case (
                    jd.SetDesiredState(desired=DesiredState.CANCELED) | jd.SetDeleted(deleted=True)
                ):
                    self.withdrawn.add(decision.job)
                case jd.ExtendJob():
                    tasks, _ = unpack_tasks(decision.payload)
                    self.added |= {(decision.job, one.name) for one in tasks}
            if envelope.asker and hasattr(decision, "job"):
                self.asked.add(decision.job)

    def misses(self, other):
        return self.withdrawn & {job for job, _ in other.finished}


def states_of_merge(entries, other_entries):
    """Return what is special about a merge, given the entries of both parts since their split."""
    one, other = _Branch(entries), _Branch(other_entries)
    states = {
        "merges": True,
        "merges with finished work in both parts": one.finished and other.finished,
        "merges with a task that both parts have finished": one.finished & other.finished,
        "merges with requests for one job in both parts": one.asked & other.asked,
        "merges with a frame that both parts have added": one.added & other.added,
        "merges with frames of a job that the other part has canceled or deleted": (
            one.misses(other) or other.misses(one)
        ),
    }
    return [state for state, is_reached in states.items() if is_reached]
