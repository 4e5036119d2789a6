"""Tests with real parts: each folder is a lane."""
