"""What a job needs of Blender: which Blenders suit it, how that is stored, and how it is joined."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.farm.jobs import BlenderNeed, JobSpec, Overrides
from flamenco_p2p.farm.workers import InstalledBlender
from flamenco_p2p.rules.jobs.blender_needs import (
    blender_fits,
    common_device_need,
    device_fits,
    join_device_needs,
)
from flamenco_p2p.store.schema import DEVICE, SERIES
from tests.support.sweeps import FEWER_EXAMPLES

NOTHING = DeviceNeed()
blenders = st.builds(BlenderNeed, major=st.integers(0), minor=st.integers(0)) | st.none()
devices = st.builds(
    DeviceNeed, gpu=st.booleans(), cpu_allowed=st.booleans(), larger_than_mib=st.integers(0, 3),
    eevee=st.booleans(), memory_over_mib=st.integers(0, 3), platform=st.sampled_from(["", "linux"]),
    features=st.sets(st.sampled_from(["CYCLES", "TIFF", "WEBP"])).map(sorted).map(tuple),
)  # fmt: skip


@FEWER_EXAMPLES
@given(blenders, devices)
def test_needs_are_read_as_they_were_stored(blender: BlenderNeed | None, need: DeviceNeed) -> None:
    assert SERIES.read(SERIES.stored(blender)) == blender
    assert DEVICE.read(DEVICE.stored(need)) == need


@FEWER_EXAMPLES
@given(devices, devices)
def test_each_of_two_needs_contains_all_that_both_need(one: DeviceNeed, other: DeviceNeed) -> None:
    common = common_device_need(one, other)
    assert join_device_needs(one, common) == one
    assert join_device_needs(other, common) == other
    assert common.features == tuple(sorted({*one.features} & {*other.features}))


SMALL = GraphicsCard(type="OPTIX", name="Small", memory_mib=8000)
LARGE = GraphicsCard(type="CUDA", name="Large", memory_mib=24000)
UNKNOWN = GraphicsCard(type="HIP", name="Unknown")
NO_DRAWING = RenderDevices(eevee=Drawing.IMPOSSIBLE)


@pytest.mark.parametrize(
    ("need", "has", "fits"),
    [
        (NOTHING, RenderDevices(), True),
        (DeviceNeed(gpu=True), None, True),
        (DeviceNeed(gpu=True), RenderDevices(), False),
        (DeviceNeed(gpu=True), RenderDevices(cards=(SMALL,)), True),
        (DeviceNeed(gpu=True, cpu_allowed=True), RenderDevices(), True),
        (DeviceNeed(gpu=True, larger_than_mib=8000), RenderDevices(cards=(SMALL,)), False),
        (DeviceNeed(gpu=True, larger_than_mib=8000), RenderDevices(cards=(SMALL, LARGE)), True),
        (DeviceNeed(gpu=True, larger_than_mib=8000), RenderDevices(cards=(UNKNOWN,)), True),
        (DeviceNeed(eevee=True), RenderDevices(), True),
        (DeviceNeed(eevee=True), RenderDevices(eevee=Drawing.CPU), True),
        (DeviceNeed(eevee=True), NO_DRAWING, False),
        (DeviceNeed(eevee=True, cpu_allowed=True), NO_DRAWING, True),
        (DeviceNeed(memory_over_mib=8000), RenderDevices(), True),
        (DeviceNeed(memory_over_mib=8000), RenderDevices(memory_mib=8001), True),
        (DeviceNeed(memory_over_mib=8000, cpu_allowed=True), RenderDevices(memory_mib=8000), False),
        (DeviceNeed(features=("WEBP",)), RenderDevices(missing_features=("TIFF",)), True),
        (DeviceNeed(features=("WEBP",)), RenderDevices(missing_features=("WEBP",)), False),
    ],
)
def test_a_job_fits_machines_with_the_devices_of_its_scene(
    need: DeviceNeed, has: RenderDevices | None, fits: bool
) -> None:
    blender = InstalledBlender(major=4, minor=2)
    if has is not None:
        blender = InstalledBlender(major=4, minor=2, devices=has)
    assert device_fits(need, blender) == fits


@pytest.mark.parametrize(
    ("feature", "overrides", "fits"),
    [
        ("OPENIMAGEDENOISE", {}, False),
        ("OPENIMAGEDENOISE", {"scene.cycles.use_denoising": False}, True),
        ("ALEMBIC", {"samples": 1}, False),
    ],
)
def test_overrides_may_turn_off_what_a_blender_lacks(
    feature: str, overrides: Overrides, fits: bool
) -> None:
    need = DeviceNeed(features=(feature,))
    spec = JobSpec(
        name="", type="", priority=50, settings=b"{}", metadata={}, submitter_platform="",
        device=need, overrides=overrides,
    )  # fmt: skip
    devices = RenderDevices(missing_features=(feature,))
    assert blender_fits(spec, [InstalledBlender(major=4, minor=2, devices=devices)]) == fits


def test_cycles_uses_the_best_type_of_those_cards_that_are_large_enough() -> None:
    machine = RenderDevices(cards=(UNKNOWN, LARGE, SMALL))
    assert machine.cards_for(DeviceNeed(gpu=True)) == (SMALL,)
    assert machine.cards_for(DeviceNeed(gpu=True, larger_than_mib=8000)) == (LARGE,)
    assert machine.cards_for(DeviceNeed(gpu=True, larger_than_mib=24000)) == (UNKNOWN,)
