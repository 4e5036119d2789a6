"""Finds problems in the open scene that would appear on other machines, with buttons to fix them.

The scene is checked in very short time slices, so that Blender stays responsive. The scene's files
are checked by the node; see `saved_file`.
"""

import time
from dataclasses import dataclass, field

import bpy
from bpy.props import EnumProperty

from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.scene_warnings import SceneFacts, is_solved, scene_warnings
from flamenco_p2p.common.notices import warnings, words
from flamenco_p2p.in_blender.devices.device_choice import denoises_with_optix, wants_card
from flamenco_p2p.in_blender.scene import simulations
from flamenco_p2p.in_blender.scene.compositor import composed_scenes
from flamenco_p2p.in_blender.scene.sequencer import renders_sequencer
from flamenco_p2p.in_blender.submission.addon_code import root_of
from flamenco_p2p.in_blender.submission.frame_order import order_settings
from flamenco_p2p.in_blender.submission.registrations import registered_classes

from ..core.formatting import join_names
from ..core.growing_image import IMAGE_JOB_TYPE
from .session import copied_addons, session
from .widgets import close_popups

SLICE_S = 0.002
# The scene is checked again after this pause, since Blender calls no handler after a bake, or after
# an image was painted or saved.
PAUSE_S = 1.0
CHUNK = 200  # A check handles this many objects before it looks at the time again.

NODE_TREES = {"ShaderNodeTree", "CompositorNodeTree", "TextureNodeTree", "GeometryNodeTree"}
SAVE_AS = "wm.save_as_mainfile"
MEND = "flamenco_p2p.mend"
MENDS = (
    ("CAMERA", "Camera", "Make the scene's first camera the active one"),
    ("LAYER", "View Layer", "Enable rendering of the current view layer"),
    ("FORMAT", "Format", "Save frames as PNG"),
    ("IMAGES", "Images", "Pack changed images into the .blend; their files do not change"),
    ("SIMULATIONS", "Simulations", "Select the objects whose simulation is not baked"),
    ("DENOISER", "Denoiser", "Denoise with OpenImageDenoise, which needs no card from NVIDIA"),
)
BUTTONS = {
    warnings.CAMERA_TO_CHOOSE: ("Use the First", MEND, {"what": "CAMERA"}),
    warnings.NO_LAYER: ("Enable This One", MEND, {"what": "LAYER"}),
    warnings.OPTIX_DENOISER: ("Use OpenImageDenoise", MEND, {"what": "DENOISER"}),
    warnings.UNBAKED: ("Select", MEND, {"what": "SIMULATIONS"}),
    warnings.SEVERAL_UNBAKED: ("Select", MEND, {"what": "SIMULATIONS"}),
    warnings.UNBAKED_BODIES: ("Bake", "ptcache.bake_all", {"bake": True}),
}


@dataclass(frozen=True)
class Finding:
    """A problem of the scene, and the button that fixes it.

    `blocks` is true if the problem must be fixed before the scene can be submitted.
    """

    sentence: str
    button: str = ""
    operator: str = MEND
    arguments: dict = field(default_factory=dict)
    blocks: bool = False
    hint: bool = False
    details: str = ""
    # If the node checks saved files for the same problem, this is the node's name for it.
    kind: str = ""

    @property
    def order(self):
        """The sort key that puts the worst problems first."""
        return (not self.blocks, self.hint)


def _check_file(_scene):
    if not bpy.data.filepath:
        yield Finding("This file was never saved", "Save As", SAVE_AS, {}, blocks=True)


def _findings(facts, *, is_own=True, **job):
    """Yield the findings for facts about a scene, by the rules that the node has for saved files.

    `is_own` is false for another scene than the open one. Its findings get no buttons, since the
    buttons change only the open scene.
    """
    for warning in scene_warnings(facts):
        kind, weight = warnings.KINDS[warning.code]
        if not (is_own and is_solved(kind, **job)):
            button = BUTTONS.get(warning.code, ()) if is_own else ()
            blocks = weight is warnings.Weight.BLOCKS
            yield Finding(
                words(warning).line, *button, blocks=blocks, hint=not (blocks or button), kind=kind
            )


def check_camera(scene, overridden=()):
    if scene.flamenco_p2p.job_type == SCRIPT_JOB_TYPE or renders_sequencer(scene):
        return
    for one in composed_scenes(scene):
        facts = SceneFacts(
            one.name,
            has_camera=bool(one.camera) or any(marker.camera for marker in one.timeline_markers),
            cameras=[each.name for each in one.objects[:CHUNK] if each.type == "CAMERA"],
            has_layer=any(layer.use for layer in one.view_layers),
        )
        yield from _findings(facts, is_own=one == scene, overridden=overridden)


def _comes_with_job(base, identifier):
    """Return whether the add-on that provides a render engine or node tree is copied with the job.

    Only a node on this machine can copy add-ons.
    """
    registered, node = registered_classes(base).get(identifier), session().watch.view.node
    if registered is None or (node is not None and not node.is_here):
        return False
    return root_of(registered.__module__) in copied_addons()


def _check_engine(scene):
    if not _comes_with_job(bpy.types.RenderEngine, scene.render.engine):
        yield from _findings(SceneFacts(scene.name, engine=scene.render.engine))
    yield from _findings(SceneFacts(scene.name, has_optix_denoiser=denoises_with_optix(scene)))
    if wants_card(scene) and not scene.flamenco_p2p.allow_cpu and _has_other_workers():
        yield Finding("Only graphics cards render this scene, if there are any", hint=True)


def _has_other_workers():
    return any(one.is_ready and not one.here for one in session().watch.view.workers)


def _check_nodes(_scene):
    kinds = {tree.bl_idname for tree in bpy.data.node_groups[:CHUNK]} - NODE_TREES
    for kind in sorted(kinds):
        if not _comes_with_job(bpy.types.NodeTree, kind):
            yield Finding(f"Every machine needs the add-on for {kind}", hint=True)


def _check_images(_scene):
    if count := sum(1 for _ in unsaved_images()):
        subject = "An image has" if count == 1 else f"{count} images have"
        yield Finding(f"{subject} unsaved changes", "Pack", arguments={"what": "IMAGES"})


def _check_simulations(scene):
    count = 0
    for start in range(0, len(scene.objects), CHUNK):
        count += len(_objects_to_bake(scene.objects[start : start + CHUNK]))
        yield None  # This lets the caller end the time slice.
    has_bodies = False
    for start in range(0, len(simulations.simulated_objects(scene.rigidbody_world)), CHUNK):
        # The artist may have removed the rigid body world since the last time slice.
        world = scene.rigidbody_world
        objects = simulations.simulated_objects(world)[start : start + CHUNK]
        if any(body.should_bake for body in simulations.unbaked_bodies(world, objects)):
            has_bodies = True
            break
        yield None
    facts = SceneFacts(scene.name, unbaked=count, has_unbaked_bodies=has_bodies)
    yield from _findings(facts, job_type=scene.flamenco_p2p.job_type)


def _check_animation(scene):
    job_type = session().watch.view.job_type(scene.flamenco_p2p.job_type)
    if job_type is None or job_type.name in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE):
        return
    settings = order_settings(scene, job_type.name, {})
    why = settings.get("in_order_because")
    if settings and job_type.setting("whole_shot_first") is None:
        why = "the job type has no other way, or the farm's manager needs an update"
    yield from _findings(SceneFacts(scene.name, in_order_because=why))
    if scene.render.use_single_layer and sum(one.use for one in scene.view_layers) > 1:
        yield Finding("Animations ignore Render Single Layer, and get all layers", hint=True)


CHECKS = (
    _check_file,
    check_camera,
    _check_images,
    _check_simulations,
    _check_animation,
    _check_engine,
    _check_nodes,
)


def unsaved_images():
    for image in bpy.data.images:
        if image.is_dirty and image.source in {"FILE", "GENERATED", "TILED"}:
            yield image


def unsaved_images_warning():
    if not (names := [f"“{image.name}”" for image in unsaved_images() if image.users]):
        return ""
    remedy = "Save or pack the images, and submit again."
    return f"Submitted without the unsaved changes of {join_names(names)}. {remedy}"


def _objects_to_bake(objects):
    """Return the objects whose simulations the artist should bake, each once."""
    found = simulations.unbaked_simulations(objects)
    return list(dict.fromkeys(unbaked.owner for unbaked in found if unbaked.should_bake))


class SceneCheck:
    """One pass of all checks over a scene, which runs in short time slices."""

    def __init__(self, scene):
        self._found = []
        self._remaining = self._run_all(scene.name)

    def run_slice(self):
        """Run the checks for one time slice. Return the findings if they are done, else None."""
        until = time.perf_counter() + SLICE_S
        for finding in self._remaining:
            if finding is not None:
                self._found.append(finding)
            if time.perf_counter() > until:
                return None
        return tuple(sorted(self._found, key=lambda one: one.order))

    def _run_all(self, name):
        for check in CHECKS:
            if (scene := bpy.data.scenes.get(name)) is None:
                return
            yield from check(scene)
            yield None


class Checks:
    """Checks the visible scene again and again, and keeps the latest findings."""

    def __init__(self):
        self.findings = ()
        self._check = None
        self._finished_s = float("-inf")
        self._scene = ""

    @property
    def is_done(self):
        return self._finished_s > float("-inf")

    def restart(self):
        self._check, self._finished_s = None, float("-inf")

    def run_slice(self, scene):
        """Continue the check for a moment; return whether the findings have changed."""
        if scene.name != self._scene:
            self._scene, self._check = scene.name, None
        if self._check is None:
            if time.perf_counter() - self._finished_s < PAUSE_S:
                return False
            self._check = SceneCheck(scene)
        try:
            found = self._check.run_slice()
        # The artist has removed the data that was being checked.
        except (ReferenceError, RuntimeError):
            self._check = None
            return False
        if found is None:
            return False
        self._check, self._finished_s = None, time.perf_counter()
        changed, self.findings = found != self.findings, found
        return changed


checks = Checks()


class FLAMENCO_P2P_OT_mend(bpy.types.Operator):
    """Fix this problem"""

    bl_idname = "flamenco_p2p.mend"
    bl_label = "Fix"
    bl_options = {"REGISTER", "UNDO", "INTERNAL"}

    what: EnumProperty(items=MENDS)

    @classmethod
    def description(cls, _context, properties):
        return next(text for what, _, text in MENDS if what == properties.what)

    def execute(self, context):
        scene = context.scene
        if self.what == "CAMERA":
            scene.camera = next(one for one in scene.objects if one.type == "CAMERA")
        elif self.what == "LAYER":
            context.view_layer.use = True
        elif self.what == "FORMAT":
            images = scene.render.image_settings
            # Since Blender 5, the media type limits the choice of formats.
            if hasattr(images, "media_type"):
                images.media_type = "IMAGE"
            images.file_format = "PNG"
        elif self.what == "DENOISER":
            try:
                scene.cycles.denoiser = "OPENIMAGEDENOISE"
            except TypeError:
                why = "This Blender lacks OpenImageDenoise. Blender from blender.org has it"
                self.report({"WARNING"}, why)
                return {"CANCELLED"}
        elif self.what == "IMAGES":
            for image in list(unsaved_images()):
                image.pack()
        else:
            found = _objects_to_bake(scene.objects)
            for one in context.view_layer.objects:
                one.select_set(one in found)
            context.view_layer.objects.active = found[0] if found else None
        close_popups()
        return {"FINISHED"}


@bpy.app.handlers.persistent
def forget_findings(*_):
    checks.findings = ()  # The findings were about the file that was open before.
