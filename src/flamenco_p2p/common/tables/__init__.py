"""Facts about Blender, shared with the reader of .blend files. They need no Blender."""
