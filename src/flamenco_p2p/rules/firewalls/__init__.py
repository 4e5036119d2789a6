"""Decide what the firewalls of Linux, Windows and macOS let in, and what to tell people."""
