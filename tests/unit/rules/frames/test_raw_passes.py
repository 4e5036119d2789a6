"""Which machine has the raw passes of a frame, and from which job they are."""

from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.farm.raw_passes import MOST_PASS_SOURCES, PassSource
from flamenco_p2p.rules.frames.raw_passes import OwnedFrame, PassOwners, pass_sources

ANNA, BERT = b"anna", b"bert"


def owners():
    return PassOwners({1: OwnedFrame(ANNA, 1, "a"), 2: OwnedFrame(BERT, 2, "b")})


def test_only_the_owner_is_told_the_name_of_the_passes():
    assert [owners().frame_of(1, one) for one in (ANNA, BERT)] == [OwnedFrame(ANNA, 1, "a"), None]


def earlier(frame):
    return FinishedFrame(frame=frame, ended_ms=10 * frame)


def test_frames_are_grouped_by_job_and_shift():
    frames = {1: ("a", earlier(1)), 2: ("a", earlier(2)), 3: ("a", earlier(7))}
    assert pass_sources(frames) == [
        PassSource(job_id="a", frames="1,2", until_ms=20),
        PassSource(job_id="a", frames="3", until_ms=70, shift=-4),
    ]


def test_a_reversed_shot_names_only_as_many_sources_as_fit_into_a_job():
    frames = {frame: ("a", earlier(500 - frame)) for frame in range(500)}
    assert len(pass_sources(frames)) == MOST_PASS_SOURCES
