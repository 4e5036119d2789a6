"""The check of shortcuts: holds, kept frames, frames from raw passes, and kept scenes.

A frame that could be reused is rendered all the same, in full or as a miniature, and compared.
After a difference, its job reuses nothing. `budget` and `tolerance` need no Blender.
"""
