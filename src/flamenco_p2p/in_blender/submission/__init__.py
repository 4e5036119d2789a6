"""Read from a scene what a new job needs, for the add-on and for the command `submit`."""
