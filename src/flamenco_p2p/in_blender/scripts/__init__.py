"""Find out what a scene's own scripts read, write and remember."""
