"""Tests that run only on Windows, or on its Python under Wine."""
