"""The check of pictures that were not rendered: holds, kept frames, and those from raw passes.

A frame that could be reused is rendered all the same, in full or as a miniature, and compared.
After a difference, its job reuses nothing. `budget` and `tolerance` need no Blender.
"""
