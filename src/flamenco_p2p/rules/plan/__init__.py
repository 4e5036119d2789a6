"""Plan which Blender renders which task of a job.

The plan only saves time: the frames are right in any order.

- `choice` decides. Start there.
- `runs` holds the waiting tasks: a *run* of reserved tasks for each Blender, and a common pool.
- `pace` estimates how long a Blender takes for tasks, and for jumps between them.
- `takeover` lets a Blender without work take the last tasks of another's run.
- `further_blenders` keeps a machine's further Blenders from delaying a job while they start.
"""
