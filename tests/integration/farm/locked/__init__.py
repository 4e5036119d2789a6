"""Locked farms."""
