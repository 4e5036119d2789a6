"""Programs from other machines of the farm: Blender, FFmpeg, and new versions of this program.

`portable` finds what this machine can give, `offers` gives it. `copies` fetches Blender and FFmpeg.
`updater` fetches a new version into `updates`, and `supervisor` starts it.
"""
