"""Real Blenders tell their cards and features."""

import pytest

from flamenco_p2p.worker.programs import Programs
from tests.unit.worker.blender.test_devices import asked


@pytest.mark.parametrize(
    ("blender", "missing"),
    [
        ("installed_blender", ("OPENIMAGEDENOISE", "ALEMBIC", "USD", "AVIF")),
        ("embedded_blender", ("AVI_JPEG", "AVI_RAW")),
    ],
)
@pytest.mark.linux  # only its drivers draw without a card
async def test_real_blenders_answer(
    blender: str, missing: tuple[str, ...], request: pytest.FixtureRequest
) -> None:
    """This needs no card: with one, the answer only has more in it."""
    found = await asked(Programs((request.getfixturevalue(blender),)))
    assert found.problem == found.eevee_problem == ""
    assert found.eevee in ("cpu", "gpu")
    assert found.missing_features == missing
