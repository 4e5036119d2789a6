"""Unit tests run in virtual time, where the system tells what threads do."""

import asyncio

from tests.support.thread_states import can_observe
from tests.support.virtual_loop import VirtualLoop

NEW_LOOP = VirtualLoop if can_observe() else asyncio.new_event_loop


def pytest_asyncio_loop_factories() -> dict[str, object]:
    return {"loop": NEW_LOOP}
