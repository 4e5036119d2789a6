"""All tests, trials and benchmarks; CONTRIBUTING.md explains the folders."""

import os

NO_POWER = dict.fromkeys(
    ("RENDER_FARM_POWER_BUS", "DBUS_SYSTEM_BUS_ADDRESS"), "unix:path=/dev/null/no-bus"
)
"""Keeps nodes from the real power management. Add it to environments that inherit nothing."""
os.environ.update(NO_POWER)
