"""Tests of `features/software`."""
