"""Programs from other machines of the farm: Blender, FFmpeg, and new versions of this program.

`portable` finds what this machine can offer, and `offers` transfers it. `copies` fetches Blender
and FFmpeg into `copy_folder`. `updater` fetches a new version into `updates`, and `supervisor`
starts it.
"""
