"""Prove that neighbouring frames have the same picture, and copy their files."""
