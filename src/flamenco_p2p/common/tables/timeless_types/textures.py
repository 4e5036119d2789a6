"""The types of textures that do not read the time."""

TEXTURES = {
    "BLEND",
    "CLOUDS",
    "DISTORTED_NOISE",
    "IMAGE",
    "MAGIC",
    "MARBLE",
    "MUSGRAVE",
    "NONE",
    "STUCCI",
    "VORONOI",
    "WOOD",
}
