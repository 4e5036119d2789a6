"""The add-on in Blender, and with a real farm."""
