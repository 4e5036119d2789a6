"""The worker's side of Blender: keep it open, probe its devices, and check its output and files."""
