"""People get one message, even if several things fail at once."""

import asyncio

import pytest

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.error_groups import single_error


async def fail(error: Exception) -> None:
    raise error


async def fail_together(*errors: Exception) -> None:
    with single_error():
        async with asyncio.TaskGroup() as group:
            for error in errors:
                group.create_task(fail(error))


async def test_tasks_that_fail_together_raise_one_error() -> None:
    inner = ExceptionGroup("", [FarmError("No route.")])
    with pytest.raises(FarmError, match="No route"):
        await fail_together(inner, FarmError("The disk is full."))


async def test_a_programming_error_is_not_hidden_by_another_error() -> None:
    with pytest.raises(ExceptionGroup) as raised:
        await fail_together(FarmError("No route."), KeyError("name"))
    assert raised.group_contains(KeyError)
