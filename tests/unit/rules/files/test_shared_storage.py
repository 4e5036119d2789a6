"""Which machines see the right shared folder."""

from collections.abc import Sequence

import pytest

from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.files.transfer_mode import folders_in, is_shared

ANNA, BERT, CARL = (NodeId(name * 16) for name in (b"a", b"b", b"c"))
NEW = FolderView({ANNA: "1", BERT: "2"})
"""Anna and Bert see the same folder."""
LOCAL = FolderView({CARL: "3"}, is_empty=True)
"""Carl's drive is not mounted."""


@pytest.mark.parametrize(
    ("own", "others", "expected"),
    [
        (NEW, [NEW], True),
        (NEW, [LOCAL, NEW], True),
        (LOCAL, [NEW, NEW], False),
        (LOCAL, [], True),  # there is nothing to compare with
        (NEW, [LOCAL], True),  # Bert has been there before
        (LOCAL, [NEW], False),
        (NEW, [FolderView({BERT: "4"})], True),  # Bert has lost the drive, and saved a frame
        (FolderView({BERT: "4"}), [NEW], False),
        (NEW, [FolderView({})], False),  # a folder that is only read may be the right one
        (FolderView({ANNA: "1"}), [LOCAL], True),  # it has files
        (FolderView({ANNA: "1"}, is_empty=True), [LOCAL], False),  # who knows?
        (FolderView({ANNA: "1"}), [FolderView({CARL: "3"})], False),
        (FolderView({ANNA: "1"}), [FolderView({BERT: "2"}), FolderView({BERT: "2"})], False),
        (FolderView({ANNA: "1", BERT: "2"}), [FolderView({BERT: "2"})], True),  # Bert only reads
    ],
)
def test_a_folder_is_shared_if_another_machine_sees_the_same(
    own: FolderView, others: Sequence[FolderView], *, expected: bool
) -> None:
    assert is_shared(own, others) is expected


def test_only_the_folders_of_a_task_count() -> None:
    folders = {"frames": "/mnt/frames", "old": "/mnt/old", "": "/mnt"}
    texts = ["-o", "/mnt/frames/shot/####", "/mnt/older/x"]
    assert folders_in(texts, folders) == {"frames": "/mnt/frames", "": "/mnt"}
