"""Render frames so that they look as in one animation by Blender alone."""
