"""Tests of the package that runs inside Blender."""
