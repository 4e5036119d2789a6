"""Submitting a .blend: read its scene, upload the files that it uses, create the job.

Only the scene knows some settings, such as the frame range; job types give them as Python
expressions. The add-on evaluates them in the artist's Blender. For commands and scripts,
`job_settings` asks a background Blender about the scene. That Blender saves nothing, and runs
neither add-ons nor the scripts in the .blend: submitting a file must not be riskier than copying
it. The expressions do run, with the user's rights. As in Flamenco, submitters trust the people who
install job types.

A node may have a Blender waiting to render the job. For the shipped job types, that Blender can
read the scene instead (`submissions`). It loads this machine's add-ons, but runs no scripts of the
.blend.

Only the package `keys` needs the scripts in the .blend. It runs them if this machine's worker
would, or if the artist's preferences allow it.
"""
