"""`uninstall` knows the files that a node writes only in some farms."""

from __future__ import annotations

from pathlib import Path

from flamenco_p2p.cli.node.own_files import is_own
from flamenco_p2p.cluster.membership import lock_state
from flamenco_p2p.cluster.membership.affiliation import LEFT_FARMS
from flamenco_p2p.cluster.persistence.recovery import LEFT_FARM_MARK
from flamenco_p2p.farm.hooks import PROVIDER
from flamenco_p2p.files.hook_commands import command_file
from flamenco_p2p.integrations.provider import requests


def test_the_marks_of_leaving_a_farm_are_deleted() -> None:
    assert is_own(LEFT_FARMS)
    assert is_own(LEFT_FARM_MARK)


def test_the_files_of_a_lock_of_hooks_and_of_a_provider_are_deleted() -> None:
    commands = [command_file(Path(), hook).as_posix() for hook in ("to-chat_2", PROVIDER)]
    for path in (lock_state.FILE_NAME, requests._MARK, *commands):
        assert is_own(path), path
    assert not is_own("hooks/notify.sh")
