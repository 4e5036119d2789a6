"""Suspicious frames follow from pictures and verdicts alone."""

from random import Random

import pytest

from flamenco_p2p.farm.verdicts import Choice
from flamenco_p2p.rules.frames.frame_faults import FrameLook
from flamenco_p2p.rules.frames.suspicious_frames import SeenFrame, SuspiciousFrames
from tests.unit.rules.frames.looks import CELLS, GOOD, SIZE, black, garbage

ANNA, BERTA, CARL = b"anna", b"berta", b"carl"


def seen(frame, cells=GOOD, worker=ANNA, size=SIZE):
    return {frame: SeenFrame(frame, worker, FrameLook(cells, size))}


def film(count=10, **odd):
    """Anna has rendered it; `f5=cells` makes frame 5 odd."""
    job = SuspiciousFrames()
    for frame in range(1, count + 1):
        job.add(seen(frame, odd.get(f"f{frame}", GOOD)))
    return job


def judged(job, frame, cells, second=BERTA, erring=None):
    looks, first = {frame: FrameLook(cells, SIZE)}, job.frames[frame].worker
    verdicts = job.compare(looks, first, second, erring, is_second_safer=False)
    job.learn(verdicts)
    return verdicts[0].choice


def to_render_again(job):
    return [frame for frame, _ in job.to_render_again(is_idle=True)]


def test_a_frame_of_the_usual_size_is_not_blamed_for_its_two_neighbours():
    job = film()
    job.add(seen(8, size=(8, 8)) | seen(10, size=(8, 8)))
    assert job.faults == {8: "another size"}


def test_motion_on_twos_is_no_fault_but_a_spoilt_hold_is():
    job = SuspiciousFrames()
    for frame in range(20, 50):
        hold = frame // 2
        job.add(
            seen(frame, GOOD if hold == 15 else bytes([250 - 5 * hold]) * CELLS, bytes([hold % 3]))
        )
    assert sorted(job.faults) == [30, 31]


def test_a_verdict_holds_for_as_long_as_its_picture():
    job = film(f5=garbage(5))
    assert judged(job, 5, garbage(5)) is Choice.SAME
    job.add(seen(5, garbage(5), CARL))
    assert not job.faults
    job.add(seen(5, garbage(6), CARL))
    assert to_render_again(job) == [5]


def test_a_frame_whose_pictures_differ_stays_suspicious_but_is_not_rendered_again():
    job = film(f5=garbage(5))
    assert judged(job, 5, garbage(6)) is Choice.UNKNOWN
    assert ([*job.faults], to_render_again(job)) == ([5], [])


def test_a_wrong_picture_is_rendered_again_until_it_is_replaced():
    job = film(f5=black(5))
    assert judged(job, 5, GOOD) is Choice.SECOND
    assert to_render_again(job) == [5]
    job.add(seen(5, GOOD, BERTA))
    assert not job.faults


def test_two_wrong_frames_make_all_of_their_machine_suspicious():
    job = film(f3=black(3), f8=black(8))
    for _ in range(2):
        judged(job, 3, GOOD)
    assert not job.bad_workers
    judged(job, 8, GOOD)
    assert sorted(job.faults) == [*range(1, 11)]


def test_a_frame_without_a_second_picture_gets_another_chance_with_its_next_one():
    job = film(f5=black(5))
    job.given_up.add(5)
    assert ([*job.faults], to_render_again(job)) == ([5], [])
    job.add(seen(5, black(5)))
    assert to_render_again(job) == [5]


@pytest.mark.parametrize("seed", range(30))
def test_pictures_and_verdicts_in_any_order_tell_what_was_told(seed):
    rng = Random(seed)
    odd = {
        f"f{no}": rng.choice([garbage, black])(no) for no in range(4, 40, 6) if rng.random() < 0.7
    }
    job = film(42, **odd)
    for frame in rng.sample(sorted(job.faults), k=len(job.faults) * 3 // 4):
        cells = rng.choice([GOOD, job.frames[frame].look.cells, garbage(100 + frame)])
        erring = rng.choice([None, None, None, ANNA, BERTA])
        if judged(job, frame, cells, erring=erring) is Choice.SECOND and rng.random() < 0.8:
            job.add(seen(frame, cells, BERTA))
    again, verdicts = SuspiciousFrames(), sorted(job.verdicts) * 2
    rng.shuffle(verdicts)
    early = rng.randint(0, len(verdicts))
    again.learn(verdicts[:early])
    again.add(job.frames)
    for verdict in verdicts[early:]:
        again.learn([verdict])
    assert (again.faults, again.bad_workers) == (job.faults, job.bad_workers)
    assert to_render_again(again) == to_render_again(job)
