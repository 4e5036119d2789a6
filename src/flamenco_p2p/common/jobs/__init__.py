"""Describing, submitting and following jobs."""
