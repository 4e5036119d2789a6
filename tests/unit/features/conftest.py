"""The features share the fixture `farm` with the manager."""

from tests.unit.manager.conftest import farm as farm
