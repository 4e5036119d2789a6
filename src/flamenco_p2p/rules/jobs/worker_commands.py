"""Make the commands that a worker gets from those that the job type wrote.

People change them with overrides, and with the variable `blenderArgs` (`rules/settings/variables`):
anybody on the network, or in a locked farm the roles *submit* and *everything*, respectively.
Besides this, only the worker changes Blender's command line: `tasks/task_files` fills in the
folders; `tasks/batch`, `tasks/image_range` and `tasks/comparison` say what to render;
`commands/blender` adds device, add-ons and scripts; `commands/program_runner` limits its rights;
`blender/frame_requests` splits it for an open Blender. `commands/blender_video` writes its own.
"""

from __future__ import annotations

import re

import msgspec

from flamenco_p2p.farm.jobs import Overrides
from flamenco_p2p.rules.frames.overrides import apply_overrides
from flamenco_p2p.rules.settings.variables import VariableTable


def has_braces_in_path(commands: bytes) -> bool:
    """Return whether the job's name may matter to `commands_for_worker`; it rarely does."""
    return re.search(rb'[/\\]"?[^"/\\]*\{\w', commands) is not None


def commands_for_worker(
    commands: bytes,
    overrides: Overrides,
    variables: VariableTable,
    platform: str,
    job_name: str = "",
) -> bytes:
    """Return a task's commands with the job's overrides, and the variables of a platform."""
    if not overrides and b"{" not in commands.replace(b'{"', b""):
        return commands  # no variables: all braces start a JSON object
    changed = apply_overrides(msgspec.json.decode(commands), overrides)
    for command in changed:
        if isinstance(parameters := command["parameters"], dict):
            command["parameters"] = variables.expand_parameters(
                parameters, platform=platform, job_name=job_name
            )
    return msgspec.json.encode(changed)
