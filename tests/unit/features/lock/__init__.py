"""Tests of `features/lock`."""
