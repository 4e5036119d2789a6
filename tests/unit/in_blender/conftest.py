"""These tests use the same Blenders as those of the worker."""

from tests.unit.worker.conftest import *  # noqa: F403
