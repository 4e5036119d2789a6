"""Renders random scenes with the farm and with Blender alone, and compares the files."""
