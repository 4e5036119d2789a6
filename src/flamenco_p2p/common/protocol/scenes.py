"""The questions of a submission about a scene, and their answers.

A question is a line of JSON on Blender's stdin, so Blender can start while it is being prepared.
The answer is a file, as Blender prints other text.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypedDict, final


class _Question(TypedDict):
    blendfile: str
    stays: bool  # Blender waits for further questions, which may name other files


@final
class ContentsQuestion(_Question):
    """Asks for the `Contents` of a file."""

    contents: bool


@final
class SettingsQuestion(_Question):
    """Asks for the values of a job's settings; see `SceneAnswer`."""

    job_name: str
    job_type: str
    scene: str  # "": the active one
    settings: list[dict[str, Any]]  # as the job type declares them
    given: dict[str, Any]  # the values that people have chosen
    overrides: dict[str, str]  # the script of each, by its name
    scene_output: bool  # the job saves where the scene says
    ends: list[int]  # the first and the last of the given frames


SceneQuestion = ContentsQuestion | SettingsQuestion

AskBlender = Callable[[SceneQuestion, str, str], Awaitable[None]]
"""Sends a question, a working directory and the path for the answer to a waiting Blender."""


class SceneContents(TypedDict):
    """What can be combined in one scene."""

    cameras: list[str]
    view_layers: dict[str, bool]  # whether each is used for rendering
    composed_layers: list[str]  # those that the compositor reads
    percentage: int  # of the resolution


class Contents(TypedDict):
    """What can be combined in a .blend."""

    scene: str  # the one to render, unless scenes are chosen
    scenes: dict[str, SceneContents]
    variants: str  # see `jobs/stored_variants`


@dataclass(frozen=True)
class SceneSummary:
    """What a submission must know of the scene besides the job's settings."""

    name: str
    overwrite: bool  # it replaces frames that exist
    gpu: bool  # it is set to render with graphics cards
    scenes: tuple[str, ...]  # the names of all scenes in its file
    whole_shot_first: bool = False  # the artist wants that order


@dataclass(frozen=True)
class SceneAnswer:
    """The values of all settings, in their types, and what keeps the job from being submitted."""

    values: dict[str, Any]
    errors: dict[str, str]
    wrong_overrides: dict[str, str]
    scene: SceneSummary
    refusal: tuple[str, str] | None = None  # a problem with the scene's output, and its remedy


class AddonFacts(TypedDict):
    """An add-on that a scene uses, which the node reads as a `UsedAddon`."""

    module: str
    title: str
    path: str
    reason: str
    preferences: dict[str, Any]
    engines: list[str]
