"""Tests of `features/provider`."""
