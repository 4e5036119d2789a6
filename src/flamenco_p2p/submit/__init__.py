"""Submitting a .blend: read its scene, upload the files that it uses, create the job.

Only the scene knows some settings, such as the frame range; job types give them as Python
expressions. The add-on evaluates them in the artist's Blender. For commands and scripts,
`job_settings` asks a background Blender about the scene. That one saves nothing, and runs neither
scripts in the .blend nor add-ons: submitting a file must not be riskier than copying it. The
expressions do run, with the user's rights: as in Flamenco, submitters trust those who install job
types.

For the shipped job types, the Blender that waits on this machine to render the job may read its
scene instead (`submissions`). It loads this machine's add-ons, but runs no scripts of the .blend.

Only `keys` needs those scripts. It runs them if this machine's worker would, or if the artist's
preferences allow it.
"""
