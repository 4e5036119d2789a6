"""Tests of the page in a real browser with a real farm."""
