"""The commands `exec`, `echo` and `sleep`, unknown commands, and the parsing of parameters."""

import asyncio
from collections.abc import Mapping
from typing import Any

import pytest

from flamenco_p2p.common.units import format_duration
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.commands.context import Parameters, format_value, quote
from tests.unit.worker.recording_context import RecordingContext


async def failure(
    name: str, parameters: Mapping[str, Any], context: RecordingContext | None = None
) -> str:
    with pytest.raises(CommandFailed) as failed:
        await run_command(name, parameters, context or RecordingContext())
    return str(failed.value)


async def test_the_error_names_an_unknown_command() -> None:
    assert await failure("dance", {}) == 'unknown command: "dance"'


@pytest.mark.parametrize(
    ("values", "items"),
    [
        ({"args": ["a", 47, 0.327, True, 24.0]}, ["a", "47", "0.327", "true", "24"]),
        ({}, []),
    ],
)
def test_a_list_of_arguments_keeps_its_items(values: dict[str, Any], items: list[str]) -> None:
    assert Parameters("exec", values).text_list("args") == items


@pytest.mark.parametrize("value", [None, "-b", {"a": 1}])
def test_an_invalid_list_of_arguments_is_refused(value: object) -> None:
    with pytest.raises(CommandFailed, match="cannot convert to list of strings"):
        Parameters("exec", {"args": value}).text_list("args")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "<nil>"),
        (False, "false"),
        (23.976023976023978, "23.976023976023978"),
        (1234567, "1234567"),
        (1e6, "1000000"),
        (0.00001, "0.00001"),
        (-2.5, "-2.5"),
        (["n", 1], "[n 1]"),
        ({"b": 1, "a": 2}, "map[a:2 b:1]"),
        ("as is", "as is"),
    ],
)
def test_values_are_printed_as_in_flamenco(value: object, text: str) -> None:
    assert format_value(value) == text


@pytest.mark.posix
async def test_the_error_contains_the_exit_code() -> None:
    context = RecordingContext()
    text = await failure("exec", {"exe": "sh", "args": ["-c", "exit 3"]}, context)
    assert text == "command exited abnormally with code 3"
    assert context.started == context.ended


@pytest.mark.posix
async def test_a_signal_is_reported_as_code_minus_one() -> None:
    text = await failure("exec", {"exe": "sh", "args": ["-c", "kill -9 $$"]})
    assert text == "command exited abnormally with code -1"


@pytest.mark.posix
async def test_exec_logs_its_command_line_and_output_with_the_process_id() -> None:
    context = RecordingContext()
    await run_command("exec", {"exe": "echo", "args": ["a b", 24.0]}, context)
    pid = context.started[0]
    assert context.lines == ["going to run:", "", "    echo 'a b' 24", "", f"pid={pid} > a b 24"]


async def test_exec_needs_a_program() -> None:
    text = await failure("exec", {"args": ["x"]})
    assert text == 'exec: mandatory parameter "exe" is missing: map[args:[x]]'


async def test_exec_names_a_missing_program() -> None:
    text = await failure("exec", {"exe": "no-such-program"})
    assert "no-such-program" in text
    assert "executable file not found in $PATH" in text


@pytest.mark.posix
async def test_cancelling_exec_ends_the_program() -> None:
    context = RecordingContext()
    running = asyncio.Task(run_command("exec", {"exe": "sleep", "args": [1000]}, context))
    await context.first_start.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert context.ended == context.started


@pytest.mark.parametrize(
    ("message", "line"),
    [
        ("понављај за мном", 'echo: "понављај за мном"'),
        (None, 'echo: "<nil>"'),
        (24.0, 'echo: "24"'),
        ('say "hi"\n\x00', r'echo: "say \"hi\"\n\x00"'),
    ],
)
async def test_echo_logs_its_message_in_quotes(message: object, line: str) -> None:
    context = RecordingContext()
    await run_command("echo", {"message": message}, context)
    assert context.lines == [line]


async def test_echo_needs_a_message() -> None:
    assert await failure("echo", {}) == 'echo: mandatory parameter "message" is missing: map[]'


def test_invisible_characters_are_escaped() -> None:
    assert quote("a\u00a0b\u200b\t\\\U000e0001") == r'"a\u00a0b\u200b\t\\\U000e0001"'


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0, "0s"), (47, "47s"), (90, "1m30s"), (3600, "1h0m0s"), (100_000, "27h46m40s")],
)
def test_durations_have_hours_minutes_and_seconds(seconds: int, text: str) -> None:
    assert format_duration(seconds * 1000) == text


@pytest.mark.parametrize(
    ("asked_for", "slept", "line"),
    [(47, 47, "slept 47s"), (90, 90, "slept 1m30s"), (1.9, 1, "slept 1s"), (-0.5, 0, "slept 0s")],
)
async def test_fractions_of_a_second_are_cut_off(
    asked_for: float, slept: int, line: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    pauses: list[float] = []

    async def pass_at_once(seconds: float) -> None:
        pauses.append(seconds)

    monkeypatch.setattr(asyncio, "sleep", pass_at_once)
    context = RecordingContext()
    await run_command("sleep", {"duration_in_seconds": asked_for}, context)
    assert (pauses, context.lines) == ([slept], [line])


async def test_cancelling_sleep_ends_it_at_once() -> None:
    running = asyncio.Task(run_command("sleep", {"duration_in_seconds": 1e6}, RecordingContext()))
    await asyncio.sleep(0)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running


@pytest.mark.parametrize(
    ("value", "says"),
    [(-47, "cannot be negative"), ("1", "bad type"), (True, "bad type"), (None, "bad type")],
)
async def test_sleep_refuses_invalid_durations(value: object, says: str) -> None:
    assert says in await failure("sleep", {"duration_in_seconds": value})


@pytest.mark.posix
async def test_programs_of_a_job_with_transferred_files_get_its_command_prefix() -> None:
    folders = TaskFolders(checkout="/in", outputs="/out", programs_begin=("env", "HEEDS=modes"))
    context = RecordingContext(folders=folders)
    await run_command("exec", {"exe": "sh", "args": ["-c", "echo $HEEDS"]}, context)
    assert context.output() == ["modes"]
    assert "no-such-program" in await failure("exec", {"exe": "no-such-program"}, context)
