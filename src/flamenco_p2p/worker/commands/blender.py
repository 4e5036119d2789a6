"""The command `blender-render`: run Blender with the job's arguments and check the result."""

import ast
import asyncio
import hashlib
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from pathlib import PurePosixPath, PureWindowsPath
from typing import Any, Final, NamedTuple

from flamenco_p2p.common.frames.output_files import saves_only_passes
from flamenco_p2p.common.machine.blender_variables import machines_colours
from flamenco_p2p.common.notices import Notice, errors, remarks
from flamenco_p2p.common.protocol.frames import HoldRequest, ImageRequest, SceneRequest
from flamenco_p2p.common.protocol.raw_passes import PassRequest
from flamenco_p2p.farm.devices import CUDA, FEATURES, NO_DEVICE_NEED, OPTIX, DeviceNeed
from flamenco_p2p.farm.files import RANGES_FOLDER, TaskFolders
from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.farm.kept_scenes import SceneOrder
from flamenco_p2p.files.artist_profile import profile_of_checkout
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.frames.batches import BATCH_LIMIT_S
from flamenco_p2p.rules.frames.blender_arguments import render_commands, split_at_script_arguments
from flamenco_p2p.rules.frames.image_slices import ImagePart, image_part
from flamenco_p2p.rules.frames.overrides import is_override_script
from flamenco_p2p.rules.jobs.blender_needs import BEST_BLENDER, join_device_needs
from flamenco_p2p.rules.jobs.worker_commands import TEXTURE_CACHE_PARAMETER, USUAL_COLOURS_PARAMETER
from flamenco_p2p.system import drives, resources
from flamenco_p2p.worker.blender import devices, drawing, frame_files
from flamenco_p2p.worker.commands.blender_run import (
    REPORT_OPEN_FILE,
    BlenderRun,
    CannotStayOpen,
    OpenBlenderFailed,
)
from flamenco_p2p.worker.commands.context import (
    CommandContext,
    CommandFailed,
    Failed,
    Parameters,
    best_blender,
    run_best_blender,
)
from flamenco_p2p.worker.programs import (
    BlenderRequirement,
    Programs,
)

_OUTPUT: Final = ("-o", "--render-output")
_FORMAT: Final = ("-F", "--render-format")
_SCRIPTS_OF_JOBS: Final = frozenset(("-P", "--python", "--python-expr", "--python-text"))
_EXIT_CODE: Final = "--python-exit-code"
_QUIET: Final = frozenset(("-q", "--quiet"))

_SWITCHES: Final = {
    *("-b", "--background", "-y", "--enable-autoexec", "-Y", "--disable-autoexec", "-noaudio"),
    *("--factory-startup", "--offline-mode", "--online-mode", "--python-use-system-env"),
    *("--disable-crash-handler", "--disable-abort-handler", "--no-native-pixels"),
}
_SCENE: Final = ("-S", "--scene")
_FRAMES: Final = ("-f", "--render-frame")
_WITH_VALUE: Final = {
    *(*_SCENE, *_OUTPUT, *_FORMAT, "-x", "--use-extension", "-E", "--engine"),
    *("-t", "--threads", "-s", "--frame-start", "-e", "--frame-end", "-j", "--frame-jump"),
    *("--gpu-backend", "--gpu-device", "--python-exit-code", "--log", "--log-level", "--verbose"),
}
_CYCLES_OPTION: Final = "--cycles-"  # Cycles, not a script, reads these options after "--".

# A script without functions leaves nothing behind that runs while frames are rendered, unless it
# uses one of these names. They install code, depend on what is rendered, or render themselves.
_LASTING_NAMES: Final = {
    *("handlers", "timers", "driver_namespace", "msgbus", "exec", "eval", "__import__"),
    *("render_init", "filepath", "frame_path", "frame_set", "frame_current", "ops", "argv"),
    *("exit", "quit", "open", "getattr", "setattr", "globals", "vars", "input"),
}
_DEFINITIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Lambda)

_HARMLESS_MODULES: Final = frozenset(("bpy", "math"))


async def blender_render(values: Mapping[str, Any], context: CommandContext) -> None:
    """Run Blender. Fail if it crashed, reported an error, or did not save all frames."""
    parameters = Parameters("blender-render", values)
    exe, blendfile = parameters.text("exe"), parameters.text_or_empty("blendfile")
    formats = (name for word, name in pairwise(parameters.text_list("args")) if word in _FORMAT)
    # Some Blenders cannot write certain file formats, so the task needs these as features.
    features = tuple(name for name in formats if name in FEATURES)
    need = join_device_needs(context.device_need, DeviceNeed(features=features))
    run = partial(_render_with_fallback, parameters, image_part(values), context)
    await run_best_blender(exe, blendfile, need, context, run)


async def _render_with_fallback(
    parameters: Parameters, image: ImagePart | None, context: CommandContext, program: Sequence[str]
) -> None:
    """Render, and retry with CUDA if OptiX fails. If that helps, later tasks use CUDA at once."""
    render = partial(_render_within_memory, parameters, image, context, program)
    programs, need = context.programs, context.device_need
    scene = parameters.text_or_empty("blendfile"), need
    best = devices.device_choice(program, programs, need, context.card)
    cuda = devices.device_choice(program, devices.without_optix(programs), need, context.card)
    try:
        await render(cuda if scene in programs.without_optix else best)
    except CommandFailed as error:
        if Notice(errors.USED_CARD, {"type": OPTIX}) not in error.parts or cuda[0] != CUDA:
            raise
        await context.log(f"note: {error} CUDA continues.")
        try:
            await render(cuda)
        except CommandFailed as again:
            raise (error if again.has(errors.NO_OSL_CARD, errors.NO_OPTIX) else again) from None
        programs.without_optix.add(scene)


async def _render_within_memory(
    parameters: Parameters,
    image: ImagePart | None,
    context: CommandContext,
    program: Sequence[str],
    device_choice: Sequence[str],
) -> None:
    """Render; if the graphics card's memory is too small, retry with denoising on the processor."""
    render = partial(_render_with_working_backend, parameters, image, context, program)
    file, known = parameters.text_or_empty("blendfile"), context.programs.denoised_by_processor
    if file not in known:
        try:
            await render(device_choice)
        except CommandFailed as error:
            if not (context.denoises_on_card and error.has(errors.CARD_TOO_SMALL)):
                raise
            await context.log(f"note: {error} So the processor denoises.")
        else:
            return
    await render(devices.denoising_by_processor(device_choice))
    known.add(file)


async def _render_with_working_backend(
    parameters: Parameters,
    image: ImagePart | None,
    context: CommandContext,
    program: Sequence[str],
    device_choice: Sequence[str],
) -> None:
    """Render, and retry with OpenGL if Vulkan fails. If that helps, later tasks use OpenGL."""
    render = partial(_render_on_shared_card, parameters, image, context, device_choice)
    file, known = parameters.text_or_empty("blendfile"), context.programs.without_vulkan
    blender = context.programs.started_by(program)
    has_choice = blender is not None and blender.may_choose_backend
    if not has_choice or drawing.has_own_choice(parameters.arguments("exeArgs")):
        await render(program)
        return
    if file not in known:
        try:
            await render(program)
        except CommandFailed as error:
            setup = blender and blender.drawing
            may_be_vulkan = not setup or setup.backend != drawing.OPENGL
            has_crashed = context.draws and error.has(errors.CRASHED)
            if not (may_be_vulkan and (has_crashed or error.has(errors.DEVICE_LOST))):
                raise
            await context.log(f"note: {error} So OpenGL draws instead of Vulkan.")
        else:
            return
    await render((*program, drawing.BACKEND_OPTION, drawing.OPENGL))
    if file not in known:
        known.add(file)
        await context.remark(Notice(remarks.DRAWN_BY_OPENGL))


async def _render_on_shared_card(
    parameters: Parameters,
    image: ImagePart | None,
    context: CommandContext,
    device_choice: Sequence[str],
    program: Sequence[str],
) -> None:
    """Render, and retry alone on the graphics card if Blender fails while others share the card.

    A full card shows in countless ways, so a failure only counts once the Blender was alone.
    """
    render = partial(_render, parameters, image, context, program, device_choice)
    card, blender = context.shared_card, context.resident_blender
    try:
        async with card.together(blender, context.card):
            await render()
    except Failed as error:
        if blender.on_card == 1:
            raise
        card.step_back(blender.on_card)
        # A batch is not retried here; its failed frame is rendered again later, as a single task.
        if context.frame_finished is not None:
            raise
        await context.log(f"note: this is rendered again, alone on the graphics card. {error}")
        async with card.alone(blender):
            await render()


async def _render(
    parameters: Parameters,
    image: ImagePart | None,
    context: CommandContext,
    program: Sequence[str],
    device_choice: Sequence[str],
) -> None:
    before = parameters.text_list("argsBefore")
    blendfile = parameters.text_or_empty("blendfile")
    args = parameters.text_list("args")
    own_args = parameters.arguments("exeArgs")
    profile, variables = await artist_profile(parameters, context.folders)
    setup = _drawing_setup(context.programs, program, own_args)
    has_factory_settings = "--factory-startup" in (*own_args, *profile)
    program = (
        *program,
        *drawing.drawing_arguments(setup, context.card, has_factory_settings=has_factory_settings),
    )
    shown_file = parameters.optional_text("shownFile")
    node_folders, rules = map(parameters.optional_text, ("nodeFolders", "outputRules"))
    if not blendfile:
        before, args = [], [*before, *args]

    is_range = image is not None and image.slices is not None
    if image is not None and is_range and context.folders is not None:
        # An open Blender's request needs an output path, although a part of an image never uses it.
        output = f"{context.folders.outputs}/{RANGES_FOLDER}/######"
        args += ("--render-output", output, "--render-frame", str(image.frame))

    patterns = await asyncio.to_thread(frame_files.expected_frame_patterns, args, blendfile)
    request = split_frame_request([*own_args, *before], args) if blendfile else None
    outdated = await _outdated_frames(patterns, context, is_open=request is not None)
    frames = frame_files.count_frames(args)
    device = device_choice if frames or parameters.optional_text("device") == "best" else ()
    saves = not (set(_OUTPUT).isdisjoint(args) or saves_only_passes(rules))
    cache = parameters.optional_text(TEXTURE_CACHE_PARAMETER)
    file = _file_arguments(
        device, blendfile, shown_file, cache, context, renders=bool(frames), saves=saves
    )
    begin = [*own_args, *profile]
    outputs = _output_arguments(context.folders, node_folders, rules)
    staging = context.staging_name
    stages = (
        call_arguments(calls.stage_outputs, staging, outdated, context.job_id) if staging else ()
    )
    opens = [*begin, *outputs, *before, *file, *stages]
    argv = _command_line(program, [*opens, *_portable_arguments(args)])
    is_quiet = not _QUIET.isdisjoint(argv)
    context.stopwatch.is_complete &= not is_quiet
    required = 0 if is_quiet or is_range else frames
    run = BlenderRun(
        context, variables, required, patterns, blendfile, shown_file, max(1, len(setup.cards))
    )
    makes_results = bool(frames) or parameters.flag("ownCheckout")
    await run.prepare(makes_results=makes_results)
    is_batch = context.frame_finished is not None
    if request is None:
        if is_batch:
            raise OpenBlenderFailed("Its arguments need a Blender of its own.")
        # Only an open Blender renders parts of an image. Without one, the image's last task does.
        if not is_range:
            await run.alone(argv)
        return
    arguments = [*begin, *before, *file, *_portable_arguments(request.setup)]
    serve = call_arguments(calls.serve_frames)

    async def in_open_blender() -> None:
        await run.in_open_blender(
            argv,
            _command_line(program, [*arguments, *serve, *request.script_args]),
            # A Blender started ahead of its job is of no use: Cycles reads options only at start.
            [] if request.script_args else _without_file(program, [*begin, *before]),
            {
                "file": blendfile,
                "files_may_change": context.folders is None,
                "arguments": arguments,
                "output": request.output,
                "frames": request.frames,
                "frames_before": False,
                "previews_all": context.is_repeated,
                "in_safe_mode": False,
                "batch_limit_s": BATCH_LIMIT_S if is_batch else None,
                "outputs": "" if context.folders is None else context.folders.outputs,
                "staging": staging,
                "job": context.job_id,
                "outdated": outdated,
                "node_folders": node_folders,
                "checkout": "" if context.folders is None else context.folders.checkout,
                "output_rules": rules,
                "holds": _hold_request(context.hold_order),
                "kept_scene": _scene_request(context.scene_order),
                "raw_passes": await _pass_request(context),
                "image": _image_request(image, request.setup, context),
            },
            # With add-ons or Cycles' options, no other job may share this Blender: add-ons may
            # remember anything, and Cycles reads its options only once.
            () if profile or request.script_args else [*file, *_without_choices(request.setup)],
        )

    try:
        await in_open_blender()
    except OpenBlenderFailed as error:
        if is_batch or context.resident_blender.on_card > 1:
            raise
        await context.log(f"note: a new Blender renders this again, as an open one failed: {error}")
        context.pass_order = None  # Retry without raw passes, which may have caused the failure.
        is_plain = isinstance(error, CannotStayOpen) and not is_range
        outdated = await _outdated_frames(patterns, context, is_open=not is_plain)
        plain = _command_line(program, [*opens, *REPORT_OPEN_FILE, *_portable_arguments(args)])
        try:
            await (run.alone(plain) if is_plain else in_open_blender())
        except OpenBlenderFailed as again:
            raise CommandFailed.like(again) from again


def _drawing_setup(
    programs: Programs, program: Sequence[str], own_args: Sequence[str]
) -> drawing.DrawingSetup:
    """Return how a Blender draws on this machine; an empty setup if the arguments choose that."""
    blender = None if drawing.has_own_choice(own_args) else programs.started_by(program)
    return (blender and blender.drawing) or drawing.DrawingSetup()


def _without_choices(setup: Sequence[str]) -> list[str]:
    """Return arguments without the scene and overrides, in which jobs submitted together differ."""
    pairs = pairwise(("", *setup))
    return [word for option, word in pairs if option not in _SCENE and not is_override_script(word)]


def _file_arguments(
    device_choice: Sequence[str],
    blendfile: str,
    shown_file: str,
    texture_cache: str,
    context: CommandContext,
    *,
    renders: bool,
    saves: bool,
) -> list[str]:
    checkout = "" if context.folders is None else context.folders.checkout
    guard = () if checkout else call_arguments(calls.guard_shared_files)
    if not blendfile or not (shown_file or device_choice or checkout):
        return [*guard, blendfile] if blendfile else [*guard]
    file = [*call_arguments(calls.prepare_blender, checkout), *guard, blendfile]
    if shown_file or renders:
        values = shown_file, checkout, texture_cache
        file += call_arguments(calls.prepare_scenes, *values, has_output=saves)
    if device_choice:
        file += call_arguments(calls.use_best_device, *device_choice)
    return file


def _hold_request(order: HoldOrder | None) -> HoldRequest | None:
    if order is None:
        return None
    return HoldRequest(
        round=order.round, frames=order.frames, known=order.known, is_checked=order.is_checked
    )


def _scene_request(order: SceneOrder | None) -> SceneRequest | None:
    if order is None:
        return None
    return SceneRequest(round=order.round, frames_ahead=order.frames_ahead)


async def _pass_request(context: CommandContext) -> PassRequest | None:
    if (order := context.pass_order) is None or context.file_provider is None:
        return None
    folder, room_bytes = await context.file_provider.room_for_raw_passes()
    submitted = [one.version for one in order.submitted]
    return PassRequest(
        folder=folder,
        room_bytes=room_bytes,
        names=order.names,
        checked=order.checked,
        submitted=submitted,
    )


def _image_request(
    image: ImagePart | None, setup: Sequence[str], context: CommandContext
) -> ImageRequest | None:
    """Return the request for a part of an image; None if the task renders ordinary frames.

    Parts that were rendered with other overrides go to another folder, so they are never combined.
    """
    if image is None:
        return None
    digest = hashlib.sha256(repr((image.name, setup)).encode()).hexdigest()[:12]
    outputs = "" if context.folders is None else context.folders.outputs
    return ImageRequest(
        slices=image.slices,
        subframe=image.subframe,
        is_whole=image.is_whole or not outputs,
        folder=f"{outputs}/{RANGES_FOLDER}/{digest}",
    )


def _command_line(program: Sequence[str], arguments: Sequence[str]) -> list[str]:
    """Return the command line of a Blender that ends if a script among its arguments fails.

    On a machine that is confined to some cores, the threads are limited, as Blender would start one
    for each core of the host. A job's own `--threads` comes later, and so wins.
    """
    threads = ("--threads", str(resources.CORES)) if resources.IS_CONFINED else ()
    end = () if _SCRIPTS_OF_JOBS.isdisjoint(arguments) else ("--python-exit-code", "1")
    return [*program, *threads, *end, *arguments]


async def artist_profile(
    parameters: Parameters, folders: TaskFolders | None
) -> tuple[Sequence[str], Mapping[str, str]]:
    """Return arguments and environment variables for the artist's add-ons and colours.

    A job in a shared folder brings neither. Unless it is known to have Blender's usual colours, the
    machine's configuration stands in for the artist's.
    """
    if folders is not None:
        return await asyncio.to_thread(profile_of_checkout, folders.checkout)
    return (), {} if parameters.flag(USUAL_COLOURS_PARAMETER) else machines_colours()


def _without_file(program: Sequence[str], before: Sequence[str]) -> list[str]:
    """Return the command line of a Blender that opens a file with its first request."""
    serve = call_arguments(calls.serve_frames_without_file)
    return _command_line(program, [*before, *serve])


def early_command_line(
    values: Mapping[str, Any],
    programs: Programs,
    version: tuple[int, int],
    need: DeviceNeed = NO_DEVICE_NEED,
) -> Sequence[str]:
    """Return the command line of a Blender for files of a version, before the file is known.

    `values` has the parameters `exe` and `exeArgs` of `blender-render`. `need` names the scene's
    devices, as far as they are known. Raises `CommandFailed`.
    """
    parameters = Parameters("blender-render", values)
    exe = parameters.text("exe")
    program: Sequence[str] = (exe,)
    if exe in BEST_BLENDER:
        requirement = BlenderRequirement(version, newer_allowed=True)
        program = best_blender(programs, requirement, need).argv
    own_args = parameters.arguments("exeArgs")
    setup = _drawing_setup(programs, program, own_args)
    options = drawing.drawing_arguments(setup, has_factory_settings="--factory-startup" in own_args)
    return _without_file((*program, *options), own_args)


def _output_arguments(folders: TaskFolders | None, node_folders: str, rules: str) -> Sequence[str]:
    """Return arguments that make Blender save all results of the job in its output folder."""
    if folders is None and not rules:
        return ()
    outputs, checkout = ("", "") if folders is None else (folders.outputs, folders.checkout)
    values = outputs, node_folders, checkout, rules
    return call_arguments(calls.follow_outputs, *values)


def _portable_arguments(args: Sequence[str]) -> list[str]:
    """Return arguments that have the same meaning in every Blender.

    Job types name formats as in Blender's Python API, but its command line does not know all of
    these names. Newer Blenders treat braces in an output path as a template. A script that chooses
    a type of graphics card fails in a Blender without that type; the best device renders then.
    """
    portable: list[str] = []
    words = iter(args)
    for word in words:
        if word == "--":  # The remaining arguments belong to scripts.
            return [*portable, word, *words]
        value = next(words, None) if word in (*_OUTPUT, *_FORMAT, "--python-expr") else None
        if value is None:
            portable.append(word)
        elif word == "--python-expr" and is_override_script(value):
            portable += call_arguments(calls.hold_overrides, value)
        elif word == "--python-expr":
            may_fail = "compute_device_type" in value and _EXIT_CODE not in args
            script = word, value
            portable += (_EXIT_CODE, "0", *script, _EXIT_CODE, "1") if may_fail else script
        elif word in _FORMAT:
            portable += call_arguments(calls.set_format, value)
        else:
            portable += (word, value)
            if not {"{", "}"}.isdisjoint(value):
                portable += call_arguments(calls.escape_output_path)
    return portable


async def _outdated_frames(
    patterns: Sequence[str], context: CommandContext, *, is_open: bool
) -> list[str]:
    """Return the existing frames that Blender must not skip.

    Only an open Blender in a shared folder can be told which frames to render again. Any other one
    skips all existing frames or none, so unfinished frames are moved out of its way instead.
    """
    names_unfinished, known = is_open and bool(context.staging_name), context.known_outputs
    if not names_unfinished:
        await _move_unfinished_frames_aside(patterns, context)
    if not context.staging_name:
        return []

    def find() -> list[str]:
        outdated = frame_files.outdated_frames(
            patterns, known=known, stale=context.stale_outputs, from_scratch=context.from_scratch
        )
        unfinished = (
            frame_files.unfinished_frames(patterns, known=known) if names_unfinished else []
        )
        return [*outdated, *unfinished]

    return await drives.wait(next(iter(patterns), ""), find)


async def _move_unfinished_frames_aside(patterns: Sequence[str], context: CommandContext) -> None:
    move = partial(frame_files.move_unfinished_frames_aside, patterns, known=context.known_outputs)
    try:
        lines = await drives.wait(next(iter(patterns), ""), move)
    except OSError as error:
        raise CommandFailed(
            f"An unfinished frame of an earlier attempt cannot be renamed: {error}"
        ) from error
    for line in lines:
        await context.log(line)


class FrameRequest(NamedTuple):
    setup: tuple[str, ...]  # These are the arguments after the file, without output and frames.
    output: str  # This is an absolute path.
    frames: tuple[int, ...]
    script_args: tuple[str, ...] = ()  # These are the arguments from "--" on.


def split_frame_request(before: Sequence[str], args: Sequence[str]) -> FrameRequest | None:
    """Turn a command line into a request for an open Blender; None if it needs a one-off Blender.

    `before` and `args` are the arguments before and after the file. The frames must come last, and
    scripts may only set properties.
    """
    own, script_args = split_at_script_arguments(args)
    options = _parse(own)
    if _parse(before) is None or not options or options[-1][0] not in _FRAMES:
        return None
    if not all(arg.startswith(_CYCLES_OPTION) for arg in script_args[1::2]):
        return None
    names = [option[0] for option in options]
    outputs = [at for at, name in enumerate(names) if name in _OUTPUT]
    if len(outputs) != 1 or sum(name in _FRAMES for name in names) != 1:
        return None
    if any(name in _SCENE for name in names[outputs[0] :]):
        return None  # A later option switches scenes, so the output path belongs to another scene.
    output = options[outputs[0]][1]
    (command,) = render_commands(own)
    if not command.frames or not _is_absolute(output):
        return None
    setup = [word for at, option in enumerate(options[:-1]) if at != outputs[0] for word in option]
    return FrameRequest(tuple(setup), output, tuple(command.frames), tuple(script_args))


def _parse(args: Sequence[str]) -> list[tuple[str, ...]] | None:
    """Group arguments into options with their values; None if an open Blender cannot take one.

    That is so for unknown options, and for scripts that may do more than set properties.
    """
    options: list[tuple[str, ...]] = []
    words = iter(args)
    for word in words:
        if word in _SWITCHES:
            options.append((word,))
            continue
        value = next(words, None)
        known = word in _WITH_VALUE or word in _FRAMES or word == "--python-expr"
        if not known or value is None or (word == "--python-expr" and not only_sets_up(value)):
            return None
        options.append((word, value))
    return options


def _is_absolute(path: str) -> bool:
    if path.startswith("//"):  # In Blender, "//" means relative to the .blend.
        return False
    return PurePosixPath(path).is_absolute() or PureWindowsPath(path).is_absolute()


def only_sets_up(code: str) -> bool:
    """Return whether a script only changes Blender's data before the first frame."""
    if is_override_script(code):
        return True
    try:
        nodes = list(ast.walk(ast.parse(code)))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return False
    for node in nodes:
        match node:
            case ast.Import(names=names) if {one.name for one in names} - _HARMLESS_MODULES:
                return False
            case ast.Name(id=name) | ast.Attribute(attr=name) if name in _LASTING_NAMES:
                return False
            case _:
                pass
    return not any(isinstance(node, (ast.ImportFrom, *_DEFINITIONS)) for node in nodes)
