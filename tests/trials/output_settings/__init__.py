"""Sets each setting of a scene's output in turn, and compares a worker's files with Blender's."""
