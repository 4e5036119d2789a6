"""What Blender sends fits the records in which the farm keeps it, and its job types."""

import re

import pytest
from msgspec import structs

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.common.protocol import frames, lines, scenes
from flamenco_p2p.farm.holds import HoldReport
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.files.artifacts.previews import ShownRange
from flamenco_p2p.wire.submissions import UsedAddon


@pytest.mark.parametrize(
    ("sent", "record"),
    [
        (frames.CostFacts, BlenderCosts),
        (frames.HoldFacts, HoldReport),
        (frames.RangeFacts, ShownRange),
        (scenes.AddonFacts, UsedAddon),
    ],
)
def test_a_record_has_each_field_that_blender_sends_and_needs_no_other(sent, record):
    fields = structs.fields(record)
    assert sent.__annotations__.keys() <= {field.encode_name for field in fields}
    assert {field.encode_name for field in fields if field.required} <= sent.__required_keys__


def test_the_job_type_for_scripts_prints_only_declared_warnings():
    source = (bundled_folder("jobtypes") / "run_script.js").read_text("utf-8")
    printed = set(re.findall(r'say\("([A-Z]\w* [\w ]+: )', source))
    assert lines.REMOVED in printed
    assert printed <= {text for name, text in vars(lines).items() if name.isupper()}
