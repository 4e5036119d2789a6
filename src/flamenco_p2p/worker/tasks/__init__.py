"""Run a worker's tasks: get their files, execute their commands, and report their results."""
