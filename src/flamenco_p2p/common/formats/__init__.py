"""Read and write the formats of paths and files. The node does so, too, without Blender."""
