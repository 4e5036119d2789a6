"""Let Cycles keep its prepared scene from frame to frame, where the pixels stay those of Blender.

Blender calls this Persistent Data. `safe_scenes` lists where it is safe, `account` decides whether
it pays, and `keeper` switches and checks it.
"""
