"""Take the graph of one view layer through frames, and through all moments of their pictures."""

from __future__ import annotations

from typing import Any, NamedTuple

from ..scene.motion_times import motion_times
from .digests import Digests
from .driver_obstacles import check_failures
from .finished import finished_digest, storage_of
from .obstacles import check_sampling
from .rendered import rendered_digest, seed_of
from .survey import Survey


class LayerKey(NamedTuple):
    """The share of one view layer in a frame's key."""

    rendered: list[bytes]  # for each moment
    finished: bytes
    storage: list[object]
    seed: tuple[int, ...]
    numbered_by: str


class LayerKeys:
    """Makes the keys of a view layer, while an engine has its graph."""

    def __init__(self, engine: Any, graph: Any, survey: Survey) -> None:
        self._engine = engine
        self._graph = graph
        self._survey = survey
        self._digests = Digests(graph, survey)

    def key_of(self, frame: int) -> LayerKey:
        scene = self._graph.scene
        camera = scene.camera
        self.evaluate(frame, 0.0)
        if scene.camera != camera:  # Blender follows the markers after the evaluation
            self.evaluate(frame, 0.0)
        return self.key_as_evaluated(frame)

    def key_as_evaluated(self, frame: int) -> LayerKey:
        """Return the key of the frame that the graph is in, without evaluating it again."""
        graph = self._graph
        digests = self._digests
        camera = graph.scene.camera
        check_sampling(graph.scene_eval, self._survey.engine)
        seed = seed_of(graph.scene_eval, self._survey.engine)
        rendered = [rendered_digest(digests, camera)]
        finished = finished_digest(digests)
        storage = storage_of(graph.scene_eval)
        digests.note_settings(seed=seed, channels_depth_compression=storage)
        numbered_by = digests.numbered_by
        for moment in self._other_moments(frame):
            self.evaluate(*moment)
            rendered.append(rendered_digest(digests, camera))
        return LayerKey(rendered, finished, storage, seed, numbered_by)

    def evaluate(self, frame: int, subframe: float) -> None:
        check_failures(self._graph, [self._graph.scene])  # a cut makes the scene forget them
        self._engine.frame_set(frame, subframe)
        self._digests.note_evaluation()

    def _other_moments(self, frame: int) -> list[tuple[int, float]]:
        # The last of these times is the return to the frame itself.
        moments = motion_times(self._graph, self._survey.engine)[:-1]
        layer = self._graph.view_layer_eval
        for_denoising = getattr(getattr(layer, "cycles", None), "denoising_store_motion_passes", 0)
        if not moments and (layer.use_pass_vector or for_denoising):
            return [(frame - 1, 0.0), (frame + 1, 0.0)]
        return moments
