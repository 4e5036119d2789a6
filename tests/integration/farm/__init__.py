"""Nodes as processes, with their commands and their API."""
