"""Hooks: commands and addresses that get the farm's events."""
