"""Forms of paths and files, shared with the node. They need no Blender."""
