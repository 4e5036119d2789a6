"""The scripts in transcripts/*.txt produce the transcripts that are recorded there."""

from pathlib import Path

import pytest

from tests.unit.raft.script import Script

TRANSCRIPTS = sorted((Path(__file__).parent / "transcripts").glob("*.txt"))


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=[path.stem for path in TRANSCRIPTS])
def test_a_script_produces_its_transcript(path: Path, request: pytest.FixtureRequest) -> None:
    script = path.read_text()
    transcript = Script().play(script)
    if request.config.getoption("--rewrite-transcripts", default=False):
        path.write_text(transcript)
    assert transcript == path.read_text()
