"""Machines on demand: the farm asks a provider for temporary nodes when its queue is long."""
