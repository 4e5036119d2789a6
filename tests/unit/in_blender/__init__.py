"""Tests of the modules of `in_blender` that also run without Blender."""
