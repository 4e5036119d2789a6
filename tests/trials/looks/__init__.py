"""Frames that are finished again from raw passes must equal those of Blender alone."""
