"""What is said about a folder, given its files and the versions of its shot."""

from flamenco_p2p.farm.folders import FolderVideo
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.job_views import ActionKind, Severity
from flamenco_p2p.rules.files.folder_contents import FileState, SeenFile, Version, folder_contents

V1, V2 = b"1" * 16, b"2" * 16
PATHS = frozenset("123")
FIRST = Version(V1, "shot v1", PATHS, is_completed=True, can_make_final_video=True)
SECOND = FIRST._replace(job=V2, title="shot v2")
FINAL = FolderVideo(name="final.mp4", is_final=True, fits=False)


def rendered(*holders):
    return {
        str(frame): SeenFile(frame, FileState.RENDERED, jobs)
        for frame, jobs in enumerate(holders, start=1)
    }


def answer(files, *videos, versions=(SECOND, FIRST), is_shared=False):
    return folder_contents("out", versions, files, videos, is_shared=is_shared)


def said(contents):
    return [(one.details, one.severity) for one in contents.notices]


def test_the_version_in_the_folder_need_not_be_the_last_one():
    contents = answer(rendered({V1, V2}, {V1}, {V1}))
    assert said(contents) == [("The folder has shot v1.", Severity.INFO)]
    assert contents.has_replaced(format_id(V2))


def test_a_canceled_version_that_has_replaced_some_frames_is_a_warning():
    canceled = SECOND._replace(paths={"1"}, is_completed=False)
    contents = answer(rendered({V2}, {V1}, {V1}), versions=(canceled, FIRST))
    text = "The folder has frame 1 of shot v2, frames 2, 3 of shot v1."
    assert said(contents) == [(text, Severity.WARNING)]


def test_a_shortened_version_is_in_the_folder_beside_the_rest_of_the_longer_one():
    shorter = SECOND._replace(paths={"1"})
    contents = answer(rendered({V1, V2}, {V1}, {V1}), versions=(shorter, FIRST))
    assert (contents.job_id, contents.notices[0].severity) == (format_id(V2), Severity.INFO)


def test_a_canceled_version_with_only_kept_frames_is_not_in_the_folder():
    canceled = SECOND._replace(paths={"1"}, is_completed=False)
    contents = answer(rendered({V1, V2}, {V1}, {V1}), versions=(canceled, FIRST))
    assert contents.job_id == format_id(V1)


def test_frames_of_an_unknown_job_are_a_warning():
    assert said(answer(rendered(set(), set(), set()))) == [
        ("The folder has another job.", Severity.WARNING)
    ]


def test_an_outdated_final_video_is_made_again_from_the_version_in_the_folder():
    action = answer(rendered({V1}, {V1}, {V1}), FINAL).action
    assert (action.kind, action.jobs) == (ActionKind.MAKE_FINAL_VIDEO, (format_id(V1),))


def test_missing_frames_come_before_the_video():
    files = rendered({V2}, {V2}) | {"3": SeenFile(3, FileState.MISSING)}
    assert answer(files, FINAL).action.kind is ActionKind.FETCH_MISSING


def test_a_shared_folder_with_a_gap_offers_nothing_that_could_spoil_its_film():
    files = rendered({V2}, {V2}) | {"3": SeenFile(3, FileState.MISSING)}
    contents = answer(files, FINAL, is_shared=True)
    assert (contents.missing, contents.action, contents.offers) == ("3", None, ())


def test_no_final_video_is_offered_of_a_mixed_folder():
    assert answer(rendered({V2}, {V2}, {b"x" * 16}), FINAL).action is None
    assert answer(rendered({V2}, {V2}, set()), FINAL).action is None


def test_nothing_is_said_if_the_folder_has_just_the_only_job_of_its_shot():
    only = FIRST._replace(is_numbered=False)
    assert said(answer(rendered({V1}, {V1}, {V1}), versions=[only])) == []
