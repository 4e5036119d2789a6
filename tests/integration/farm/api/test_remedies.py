"""The commands that an error's remedy names can be typed as they are printed."""

import sys

from click.testing import CliRunner

from tests.integration.farm.terminal import program


def test_only_commands_for_this_machine_get_the_typed_data_folder(node, tmp_path, monkeypatch):
    def remedy_of(*words):
        typed = ["--data-dir", str(tmp_path), *words, "--manager", node.url]
        monkeypatch.setattr(sys, "argv", ["flamenco-p2p", *typed])
        return CliRunner().invoke(program, typed).output

    assert f"--data-dir {tmp_path} jobs" in remedy_of("pause", "no-such-job")
    assert "flamenco-p2p invite`" in remedy_of("join", "no-code")
