"""Times the everyday actions through command, library, page and panel, in two sizes of a project.

Each way has a module, whose `measure` acts as a person does. No result passes or fails here.
"""
