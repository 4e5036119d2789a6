"""The render engines that come with Blender, and what is known of their denoisers."""

DRAWING_ENGINES = frozenset({"BLENDER_EEVEE", "BLENDER_EEVEE_NEXT", "BLENDER_WORKBENCH"})
"""These engines draw with the graphics card."""

BUILT_IN_ENGINES = DRAWING_ENGINES | {"CYCLES"}

OPTIX_DENOISER_NUMBER = 2  # Cycles hides its name on machines without OptiX

NEWEST_DENOISER = 4
"""Up to this number, OpenImageDenoise, no denoiser of Cycles remembers frames, as DLSS does."""
