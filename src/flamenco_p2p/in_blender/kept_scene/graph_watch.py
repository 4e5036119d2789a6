"""Observe in Cycles' own dependency graph what no setting of a scene tells beforehand."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ..handlers import handling
from ..keys.dependency_cycles import has_cycle
from ..keys.driver_obstacles import check_failures
from .safe_scenes import Unsafe, Watched

_SHAPES = ("CURVE", "CURVES", "FONT", "MESH", "POINTCLOUD", "SURFACE")


class GraphWatch:
    """Finds the ways in which a graph that lasts may differ from a new one for each frame.

    In a dependency cycle it uses values of the frame before. A driver that has failed once, as by a
    division by zero, stays switched off. And Cycles mixes up the motion of instances that come
    and go.
    """

    def __init__(self, watched: Watched) -> None:
        self._watched = watched
        self._kinds: dict[Any, tuple[bool, ...]] = {}  # of geometry that each object's nodes make

    def renewing(self) -> AbstractContextManager[None]:
        """Return a context in which Cycles reads the shapes of blurred objects for each frame.

        Otherwise, when such an object comes to rest, Cycles turns its surface but not its normals.
        """

        def renew(*_: Any) -> None:
            for obj in self._watched.blurred:
                if obj.type in _SHAPES:
                    obj.update_tag(refresh={"DATA"})

        return handling(bpy.app.handlers.render_pre, renew)

    @contextmanager
    def watching(self, on_obstacle: Callable[[str], None], *, is_new: bool) -> Iterator[None]:
        """Report obstacles in a context, before Cycles renders. `is_new`: the graph."""

        def observe(_: Any, graph: Any) -> None:
            nonlocal is_new
            if graph.mode != "RENDER":
                return
            try:
                self._check(graph, is_new=is_new)
            except (NoKeys, Unsafe) as obstacle:
                on_obstacle(str(obstacle))
            except Exception as error:  # Blender would only print it, and go on
                on_obstacle(f"something that cannot be read ({error})")
            is_new = False

        with self.renewing(), handling(bpy.app.handlers.frame_change_post, observe):
            yield

    def _check(self, graph: Any, *, is_new: bool) -> None:
        if is_new and has_cycle(graph):
            raise Unsafe("a dependency cycle")
        check_failures(graph, self._watched.driven)
        for obj in self._watched.with_nodes:
            if (geometry := _geometry_of(obj.evaluated_get(graph))) is None:
                continue
            is_unlisted = (
                geometry.instances_pointcloud() or geometry.volume or geometry.grease_pencil
            )
            kinds = tuple(map(bool, (geometry.mesh, geometry.curves, geometry.pointcloud)))
            if is_unlisted or kinds != self._kinds.setdefault(obj, kinds):
                raise Unsafe(f"the changing result of the nodes of “{obj.name}”")


def _geometry_of(evaluated: Any) -> Any:
    """Return what an object's modifiers have made; None if it is hidden, and was not evaluated."""
    with suppress(TypeError):
        return evaluated.evaluated_geometry() if evaluated.is_evaluated else None
    return None
