"""Records of what a Blender can render with, and of what a job's scene needs."""

from collections import Counter
from collections.abc import Iterable, Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.protocol.devices import model_of

OPTIX: Final = "OPTIX"
CUDA: Final = "CUDA"
CARD_TYPES: Final = (OPTIX, CUDA, "HIP", "ONEAPI", "METAL")
"""How Cycles can use graphics cards, the best way first."""


class Drawing(StrEnum):
    """What draws for EEVEE on a machine."""

    UNKNOWN = ""
    GPU = "gpu"
    CPU = "cpu"
    IMPOSSIBLE = "none"


UNKNOWN_SIZE_MIB: Final = 1 << 40
"""Stands for the memory of a card that does not tell it: such a card may be large enough."""


class DeviceNeed(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a job needs to be rendered as its scene is set up.

    `gpu`: the scene is set to GPU Compute. `cpu_allowed`: machines without a suitable card may
    render it with their processor. `larger_than_mib`: cards with this much memory were too small.
    `eevee`: Blender must be able to draw. `draws_on_card`: not in software, as the farm had a card
    for that at the submission. `memory_over_mib`: machines with only this much main
    memory are too small. `platform`: the only one on which the scene's add-ons run; "": all.
    `features`: those of `FEATURES` that the scene uses, sorted. `secondary`: those
    without which Blender only leaves out a part of the picture. `unfit`: series of Blender that
    turned out to lack something, such as "4.2".
    """

    gpu: bool = False
    cpu_allowed: bool = False
    larger_than_mib: int = 0
    eevee: bool = False
    memory_over_mib: int = 0
    platform: str = ""
    features: tuple[str, ...] = ()
    secondary: tuple[str, ...] = ()
    unfit: tuple[str, ...] = ()
    draws_on_card: bool = False

    @property
    def wants_card(self) -> bool:
        """Whether machines without a graphics card need `cpu_allowed`."""
        return self.gpu or self.draws_on_card


NO_DEVICE_NEED: Final = DeviceNeed()
CPU_ALLOWED: Final = DeviceNeed(cpu_allowed=True)


class GraphicsCard(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A graphics card as Cycles can use it. `type`: see `CARD_TYPES`. `memory_mib`: 0: unknown."""

    type: str
    name: str
    memory_mib: int = 0


class CardLoad(Struct, frozen=True):
    """The shares of a graphics card's time and of its memory that are in use, from 0 to 1."""

    busy: float
    memory: float


class RenderDevices(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a Blender can render with on its machine, besides the processor.

    `cards`: a card appears once for each type. `problem`: why cards are missing, such as an
    old driver. `eevee_problem`: why it cannot render with EEVEE, or not on all cards.
    `memory_mib`: the machine's main memory; 0: unknown. `missing_features`: see `FEATURES`.
    """

    cards: tuple[GraphicsCard, ...] = ()
    problem: str = ""
    eevee: Drawing = Drawing.UNKNOWN
    eevee_problem: str = ""
    memory_mib: int = 0
    missing_features: tuple[str, ...] = ()

    def lacking_for(self, need: DeviceNeed) -> tuple[str, ...]:
        has_optix = any(one.type == OPTIX for one in self.cards)
        missing = self.missing_features if has_optix else (*self.missing_features, OPTIX_DENOISER)
        return tuple(one for one in need.features if one in missing)

    def capable_cards(self, need: DeviceNeed) -> tuple[GraphicsCard, ...]:
        """Return the cards of any size that render a job correctly."""
        needs_optix = OSL in need.features or OPTIX_DENOISER in need.features
        return tuple(one for one in self.cards if one.type == OPTIX or not needs_optix)

    def lacks_card_for(self, need: DeviceNeed) -> bool:
        """Return whether it is known to have no card of any size for a job that wants one."""
        if need.gpu:
            return not self.capable_cards(need)
        return self.eevee in (Drawing.CPU, Drawing.IMPOSSIBLE)

    def cards_for(self, need: DeviceNeed) -> tuple[GraphicsCard, ...]:
        """Return the cards with which Cycles renders a job: the suitable ones of the best type."""
        large = [
            card
            for card in self.capable_cards(need)
            if (card.memory_mib or UNKNOWN_SIZE_MIB) > need.larger_than_mib
        ]
        best = next((kind for kind in CARD_TYPES if any(c.type == kind for c in large)), "")
        return tuple(card for card in large if card.type == best)


# Features that some Blenders lack, by Blender's own identifiers.
# They were left out when it was built, or came or went with a version.

CYCLES: Final = "CYCLES"
DENOISER: Final = "OPENIMAGEDENOISE"
VIDEOS: Final = "FFMPEG"
OSL: Final = "OSL"
"""Open Shading Language on a graphics card. This depends on the card, so Blender is not asked."""
OPTIX_DENOISER: Final = "OPTIX_DENOISER"
"""Likewise. Without OptiX, Cycles silently takes another denoiser."""

OVERRIDABLE: Final = (CYCLES, DENOISER)
"""Overrides of a job may turn these off. A Blender that lacks one of them fails with an error."""

IMAGE_FORMATS: Final[Mapping[str, str]] = MappingProxyType(
    {
        "AVIF": "AVIF",
        "CINEON": "Cineon",
        "DPX": "DPX",
        "HDR": "Radiance HDR",
        "JPEG2000": "JPEG 2000",
        "OPEN_EXR": "OpenEXR",
        "OPEN_EXR_MULTILAYER": "OpenEXR MultiLayer",
        "TIFF": "TIFF",
        "WEBP": "WebP",
    }
)
"""Names of image formats. Every Blender has those that are not listed."""

FILE_FEATURES: Final[Mapping[str, str]] = MappingProxyType(
    {
        ".abc": "ALEMBIC",
        ".usd": "USD",
        ".usda": "USD",
        ".usdc": "USD",
        ".usdz": "USD",
        ".vdb": "OPENVDB",
    }
)
"""The feature that reads a file with a scene's geometry. Without it, Blender leaves that out."""

FEATURES: Final[Mapping[str, str]] = MappingProxyType(
    {
        CYCLES: "Cycles",
        DENOISER: "OpenImageDenoise",
        "ALEMBIC": "Alembic",
        "OPENVDB": "OpenVDB",
        "USD": "USD",
        **IMAGE_FORMATS,
        VIDEOS: "FFmpeg video",
        "AVI_JPEG": "AVI JPEG",
        "AVI_RAW": "AVI Raw",
    }
)
"""Names of all features that Blender is asked about."""


def feature_names(features: Iterable[str]) -> str:
    """Return the names of features for people. An unknown one keeps its code."""
    names = {**FEATURES, OPTIX_DENOISER: "the OptiX denoiser"}
    return ", ".join(names.get(one, one) for one in features)


PROCESSOR: Final = "processor"
_TYPE_NAMES: Final = {"OPTIX": "OptiX", "ONEAPI": "oneAPI", "METAL": "Metal"}


def describe_cycles(devices: RenderDevices) -> str:
    """Return what Cycles uses: "OptiX: 2x RTX A4000 (16 GB)", or "processor"."""
    cards = devices.cards_for(NO_DEVICE_NEED)
    if not cards:
        return PROCESSOR
    names = Counter(
        model_of(card.name) + (f" ({card.memory_mib / 1024:.0f} GB)" if card.memory_mib else "")
        for card in cards
    )
    listed = (f"{count}x {name}" if count > 1 else name for name, count in names.items())
    return f"{_TYPE_NAMES.get(cards[0].type, cards[0].type)}: {', '.join(listed)}"


def describe_eevee(devices: RenderDevices) -> str:
    """Return how EEVEE renders, in a sentence; "" if that is unknown."""
    return {
        Drawing.GPU: f"EEVEE uses the graphics card. {devices.eevee_problem}".rstrip(),
        Drawing.CPU: "EEVEE uses the processor, which is slow.",
        Drawing.IMPOSSIBLE: f"EEVEE cannot render. {devices.eevee_problem}".rstrip(),
    }.get(devices.eevee, "")
