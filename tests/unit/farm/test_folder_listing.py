"""Nothing in the listing of a program's folder leads out of that folder."""

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.software import (
    FolderListing,
    ListedFile,
    decode_listing,
    encode_listing,
)

BLOB = Blob("a" * 64, 1)


def test_links_within_the_folder_are_kept() -> None:
    listing = FolderListing([ListedFile("lib/a.so.1", BLOB)], {"bin/a.so": "../lib/a.so.1"})
    assert decode_listing(encode_listing(listing)) == listing


@pytest.mark.parametrize(
    "listing",
    [
        *(FolderListing([ListedFile(path, BLOB)]) for path in ("../a", "/a", "C:a", "a\\b", "")),
        *(FolderListing([], {"a/b": target}) for target in ("/tmp", "../../c", "c/../d")),
        FolderListing([ListedFile("link/a", BLOB)], {"link": "folder"}),
        FolderListing([ListedFile("a", Blob("../a", 1))]),
    ],
)
def test_a_listing_that_may_lead_outside_is_refused(listing: FolderListing) -> None:
    with pytest.raises(Refused):
        decode_listing(encode_listing(listing))
