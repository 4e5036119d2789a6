"""A download is put together from a folder and the running version."""

from flamenco_p2p.distribution.fetching import unzipped
from flamenco_p2p.distribution.packing import below, pack


def test_packages_that_an_update_has_brought_replace_their_earlier_versions() -> None:
    kept = {"click/core.py": b"", "rich_extras/more.py": b""}
    earlier = {"rich/gone.py": b"", "rich-13.dist-info/METADATA": b""}
    brought = {"rich/new.py": b"", "rich-14.dist-info/METADATA": b""}
    download = pack("windows-x64", "1.0", below("packages", kept | earlier), brought)
    assert unzipped(download) == below("flamenco-p2p/packages", kept | brought)
