"""Which Blender renders which task of a job. This only saves time: frames are right in any order.

- `choice` decides. Start there.
- `runs` holds the waiting tasks: a run for each Blender, and the pool.
- `pace` is what tasks cost a Blender.
- `takeover` lets a Blender without work take the far end of another's run.
"""
