"""The farm as a whole in JSON."""

from msgspec import Raw
from msgspec.json import decode

from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.wire.farm_info import Cluster, Error, FarmStatusReport
from flamenco_p2p.wire.job_types import AvailableJobTypes
from flamenco_p2p.wire.json import encode


def test_an_error_has_a_code_and_a_message() -> None:
    error = Error(code=404, message="There is no such job.")
    assert encode(error) == b'{"code":404,"message":"There is no such job."}\n'


def test_job_types_are_sent_unchanged() -> None:
    described = Raw(b'{"name":"x", "settings":[{"key":"a","type":"bool"}]}')
    assert encode(AvailableJobTypes(job_types=[described])) == (
        b'{"job_types":[{"name":"x", "settings":[{"key":"a","type":"bool"}]}]}\n'
    )


def test_the_farms_status_is_a_word_and_a_headline() -> None:
    report = FarmStatusReport(
        status=FarmStatus.WAITING, headline="One job is waiting.", jobs={JobState.WAITING: 1}
    )
    assert encode(report) == (
        b'{"status":"waiting","headline":"One job is waiting.","jobs":{"waiting":1}}\n'
    )


def test_without_a_manager_its_key_is_null() -> None:
    alone = Cluster(
        farm="f", generation="g", term=2, manager=None, nodes=(), now="2026-01-02T03:04:05Z"
    )
    answer = decode(encode(alone))
    assert answer["manager"] is None
    assert {"farm", "generation", "term", "manager", "nodes"} <= answer.keys()
