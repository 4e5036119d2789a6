"""Programs from other machines of the farm: Blender, FFmpeg, and new versions of this program."""
