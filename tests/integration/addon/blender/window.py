"""Steps in a Blender with a window, each of which waits until the last one has had its effect."""

import time
import traceback

import bpy

LOOK_S = 0.3
REST_S = 0.1
SETTLE_S = 1.0


def area(window=None):
    """Return the first window with its properties, or another one with its largest area."""
    if window is not None:
        return window, max(window.screen.areas, key=lambda one: one.width * one.height)
    window = bpy.context.window_manager.windows[0]
    return window, next(one for one in window.screen.areas if one.type == "PROPERTIES")


def click(operator, **arguments):
    """Click on a button. With an override of the context, Blender could crash beside threads."""
    operator("INVOKE_DEFAULT", **arguments)


def open_panels(widths):
    """Show the properties in these widths side by side, in the place of the largest area."""
    window = bpy.context.window_manager.windows[0]
    areas = window.screen.areas
    for width in widths:
        place = max(areas, key=lambda one: one.width * one.height)
        with bpy.context.temp_override(window=window, area=place, region=place.regions[-1]):
            bpy.ops.screen.area_split(direction="VERTICAL", factor=width / place.width)
        yield lambda: True  # only drawn areas have a size
        min(areas, key=lambda one: abs(one.width - width)).type = "PROPERTIES"
        yield lambda: True
    for place in areas:
        if place.type == "PROPERTIES":
            place.spaces.active.context = "OUTPUT"
    yield lambda: True


def hide_viewports():
    """Show something plain instead of the scene: without a graphics card it takes most time."""
    for place in bpy.context.window_manager.windows[0].screen.areas:
        if place.type in {"VIEW_3D", "DOPESHEET_EDITOR", "OUTLINER"}:
            place.type = "INFO"


def run(steps, patience_s):
    """Continue with the next step whenever the condition is true that the last one has yielded."""
    state = {"true": None, "since": time.monotonic()}

    def run_next():
        try:
            if state["true"] is not None:
                if time.monotonic() - state["since"] > patience_s:
                    raise TimeoutError("the condition did not become true")
                if not state["true"]():
                    return LOOK_S
                state["true"] = None  # wait until it is drawn
                return SETTLE_S
            state["true"], state["since"] = next(steps), time.monotonic()
        except StopIteration:
            bpy.ops.wm.quit_blender()
        except Exception:
            traceback.print_exc()
            bpy.ops.wm.quit_blender()
        return LOOK_S

    hide_viewports()
    # A Blender that accepts simulated events never rests, and would take a core from the farm.
    bpy.app.timers.register(lambda: time.sleep(REST_S) or 0.0, persistent=True)
    bpy.app.timers.register(run_next, first_interval=SETTLE_S, persistent=True)
