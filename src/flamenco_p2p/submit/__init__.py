"""Submitting a .blend: read its scene, upload the files it uses, create the job.

Job types have settings whose values only the scene knows, such as its frame range, given as Python
expressions to evaluate *in Blender* with the file open. Flamenco's add-on does this in the artist's
Blender. Here a Blender in the background does it, so that terminals and web pages can submit files,
too: `job_settings` starts Blender with the script `read_scene`, which uses the add-on's module to
evaluate the settings. Blender has its own Python, so that script cannot import this program. The
request is JSON on stdin, the answer a JSON file, as Blender prints other text to stdout.

Blender saves nothing, and runs neither scripts in the .blend nor the user's add-ons: submitting a
file must not be riskier than copying it. The expressions of job types do run, with the rights of
the user who submits. As in Flamenco, people who submit jobs trust those who install job types on
the farm.

For the shipped job types, the Blender that waits on this machine to render the job may read its
scene instead (`scene_questions`). That Blender loads the add-ons of this machine. While it reads,
it runs no scripts in the .blend.
"""
