"""The databases that only this machine uses."""
