"""Realistic test projects, and the scripts that create them in Blender."""
