"""`uninstall` knows the files that a node writes only in some farms."""

from pathlib import Path

import pytest

from flamenco_p2p.api import problem_report
from flamenco_p2p.cluster.lock import state as lock_state
from flamenco_p2p.cluster.persistence.recovery import LEFT_FARM_MARK
from flamenco_p2p.cluster.persistence.version_change import VERSION_FILE
from flamenco_p2p.common.machine.node_search import LEFT_FARMS_FILE
from flamenco_p2p.common.machine.own_names import DATA_FOLDER
from flamenco_p2p.common.protocol.raw_passes import INCOMING_FOLDER, SUFFIX
from flamenco_p2p.farm.hooks import PROVIDER
from flamenco_p2p.features.provider import service as requests
from flamenco_p2p.files.folders import RAW_PASSES
from flamenco_p2p.integrations.executables import command_file

pytestmark = pytest.mark.on_windows


def test_the_marks_of_leaving_a_farm_are_deleted() -> None:
    assert DATA_FOLDER.has_file(LEFT_FARMS_FILE)
    assert DATA_FOLDER.has_file(LEFT_FARM_MARK)


def test_the_version_of_the_data_is_deleted() -> None:
    assert DATA_FOLDER.has_file(VERSION_FILE)


def test_the_report_of_a_problem_is_deleted() -> None:
    assert DATA_FOLDER.has_file(problem_report.FILE)


def test_the_files_of_a_lock_of_hooks_and_of_a_provider_are_deleted() -> None:
    commands = [command_file(Path(), hook).as_posix() for hook in ("to-chat_2", PROVIDER)]
    for path in (lock_state.FILE_NAME, requests._MARK, *commands):
        assert DATA_FOLDER.has_file(path), path
    assert not DATA_FOLDER.has_file("hooks/notify.sh")


def test_raw_passes_and_what_is_known_of_versions_are_deleted() -> None:
    job, name = "0d5c7f1a-0000-4000-8000-000000000003", "0123456789abcdef" * 2
    for path in (
        f"{RAW_PASSES}/{name}{SUFFIX}",
        f"{RAW_PASSES}/{INCOMING_FOLDER}/{name}/cached{SUFFIX}",
        f"job-sources/keys/{job}.json",
        f"job-sources/fingerprints/{job}.{job}",
    ):
        assert DATA_FOLDER.has_file(path), path
    assert not DATA_FOLDER.has_file(f"{RAW_PASSES}/my picture{SUFFIX}")
