"""Weeks of a farm in virtual time, with the real rules of the queue."""
