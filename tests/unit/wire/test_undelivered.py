"""People are told why results are not where they belong."""

from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.files.transferred_files import JobFiles


def files(delivered: int, *, online: bool, **more: str) -> dict:
    home = {"id": "0123", "name": "desk", "online": online}
    return {"home": home, "outputs": {"files": 9, "delivered": delivered}} | more


def delivery_trouble(answer: dict, *, is_done: bool = True) -> str:
    return as_record(answer, JobFiles).delivery_trouble("0123-4567-89ab-cdef", is_done=is_done)


def test_results_that_wait_name_their_machine_and_the_remedy() -> None:
    assert (
        "7 files not delivered yet, as far as is known: desk cannot be reached."
        in delivery_trouble(files(2, online=False))
    )
    assert "On desk, the job's “Details”" in delivery_trouble(files(2, online=True))
    assert delivery_trouble(files(2, online=True, trouble="It is full.")) == "It is full."
    assert delivery_trouble(files(9, online=False)) == ""
    assert delivery_trouble(files(2, online=True), is_done=False) == ""
    assert delivery_trouble({"way": "shared"}) == ""
