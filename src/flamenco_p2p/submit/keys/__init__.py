"""Find the frames of a new version that the farm has rendered before, by comparing their keys.

A frame's key is a digest of everything that makes its picture, after Blender has evaluated it.
"""
