"""The sentences of released versions keep their meaning, whatever the table says."""

from string import Formatter

import pytest

from flamenco_p2p.common.notices import Notice, errors, remarks, said, warnings, words
from flamenco_p2p.common.notices.table import WORDS
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.rules import released_sentences as released
from flamenco_p2p.rules.errors import concerns_whole_scene, join_errors, needs_new_file, signature
from flamenco_p2p.rules.jobs.repairs import repair_kinds
from flamenco_p2p.rules.jobs.status import CAUSES, JobAction, action_text
from tests.unit.notices import IN_AN_EARLIER_FRAME, speak_nonsense

STOPPED = "All its tasks fail alike, on anna and bert: Error: no camera"


@pytest.mark.parametrize("action", JobAction)
def test_the_requests_of_people_are_recognized(action):
    assert released.read_cause(action_text(action, "lunch")) is CAUSES[action]


def test_the_error_of_a_task_is_found_in_the_activity_of_its_stopped_job():
    assert released.scene_activity("anna and bert", "Failed: Error: no camera") == STOPPED
    error = released.read_error(STOPPED)
    assert (str(error), error.values["workers"]) == ("Error: no camera", "anna and bert")


def test_the_details_of_an_error_are_values():
    activity = (
        f"Failed: {IN_AN_EARLIER_FRAME}Blender crashed (0xc0000005). "
        "(command exited abnormally with code -1) (at frame 7)"
    )
    values = {"text": "Blender crashed (0xc0000005).", "earlier": True, "frame": 7, "exit_code": -1}
    assert released.read_error(activity) == Notice(errors.CRASHED, values)
    assert released.error_activity(Notice(errors.CRASHED, values)) == activity


ERRORS = [code for name, code in vars(errors).items() if name.isupper() and code in WORDS]
UNKNOWN_TO_OLDER = (errors.MEMORY_USE, errors.NOT_COPIED, errors.ABSOLUTE_PATH)
# Others only classify what another program has said, or choose a remedy.
OF_WORKERS = [
    *(code for code in ERRORS if WORDS[code].details and code not in UNKNOWN_TO_OLDER),
    errors.NO_CAMERA, errors.NO_DENOISER,
]  # fmt: skip


def error_with(code):
    values = {name: "x" for _, name, _, _ in Formatter().parse(WORDS[code].details) if name}
    if code == errors.SCRIPT_TO_RUN:
        values["why"] = "a.py, line 3 (KeyError)"
    return join_errors([Notice(code, values)]).with_values(exit_code=1, frame=3)


def judged(error):
    return signature(error), needs_new_file(error), concerns_whole_scene(error), repair_kinds(error)


@pytest.mark.parametrize("code", OF_WORKERS)
def test_an_older_manager_advises_the_same_by_the_words_of_an_error(code):
    """If this fails after a rewording, keep the words that `read_error` looks for, and no more."""
    sent = error_with(code)
    read = released.read_error(released.error_activity(sent))
    assert (judged(read), words(read).remedy) == (judged(sent), words(sent).remedy)
    assert released.error_sentence(sent) == str(sent)


@pytest.mark.parametrize("code", OF_WORKERS)
def test_an_older_manager_decides_the_same_about_an_error_in_any_wording(code, monkeypatch):
    speak_nonsense(monkeypatch)
    sent = error_with(code)
    assert judged(released.read_error(released.error_activity(sent))) == judged(sent)


def test_an_older_manager_says_only_in_words_that_a_machine_is_asleep():
    assert released.read_availability(Availability(reason="asleep, wakes when needed")).is_asleep
    assert not released.read_availability(Availability(reason="in use")).is_asleep


def test_an_older_manager_recognizes_remarks_and_cameras_in_any_wording(monkeypatch):
    speak_nonsense(monkeypatch)
    for code in (*remarks.AFTER_ERRORS, remarks.ON_PROCESSOR):
        read = released.read_remark(released.remark_sentence(Notice(code)))
        assert (read.code in remarks.AFTER_ERRORS) == (code in remarks.AFTER_ERRORS)
    warning = Notice(warnings.CAMERA_TO_CHOOSE, {"scene": "S", "camera": "Wide “1”"})
    sentence = released.warning_sentence(warning)
    assert sentence == "The scene “S” has not chosen its camera, such as “Wide “1””."
    assert released.read_warning(sentence).values["camera"] == "Wide “1”"


def test_any_other_sentence_stays_as_it_is():
    assert released.read_ending("It {went} away", has_failed=False) == said("It {went} away")
    assert str(released.read_warning("“a.png” is odd")) == "“a.png” is odd"
