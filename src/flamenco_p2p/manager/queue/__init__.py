"""Keeps up to date the order of jobs, what they wait for, and when they will be done."""
