"""The updater of the last release accepts this version."""

from collections.abc import Callable

import pytest

from tests.integration.network.lab.studio import Studio
from tests.trials.software.installations import why_missing
from tests.trials.software.scenarios import Scenarios

LAST_RELEASE = "b2e6c73a96b056225b594bbfd086f8c2cc99381a"  # 0.4.0


@pytest.mark.long
@pytest.mark.blender
def test_a_farm_of_the_last_release_is_updated_by_a_neighbour_while_it_renders(
    make_studio: Callable[..., Studio], monkeypatch: pytest.MonkeyPatch
) -> None:
    if why := why_missing(LAST_RELEASE):
        pytest.skip(f"The update from the last release is not tested. {why}")
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)  # packages come from their registry
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)  # each start would compile anew
    Scenarios(make_studio(3), LAST_RELEASE).update()
