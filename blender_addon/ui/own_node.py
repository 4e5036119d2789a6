"""The buttons that start, update and remove this machine's node."""

import functools
import os
import webbrowser

import bpy
from bpy.props import BoolProperty

from ..core import own_program
from ..core.background import Background
from ..core.errors import FarmError, NodeOfOtherVersion
from ..core.farm_client import FarmClient
from ..core.find_node import origin
from ..core.own_node import NO_DOWNLOAD, describe_start, start_node
from . import problem_report
from .session import preferences, session
from .widgets import close_popups, draw_button, draw_text

DIALOG_WIDTH = 420


def draw(layout, width, view):
    """Draw the buttons that start or update this machine's node, unless it runs and is current."""
    column = layout.column(align=True)
    if (starting := session().starting) is not None:
        column.label(text=starting.progress, icon="SORTTIME")
        return
    _draw_start(column, width, view)
    if (error := _start_error(view)) is not None:
        _draw_problem(column, width, error, "ERROR")
    if offers_report(view):
        problem_report.draw(column)


def offers_report(view):
    """Return whether this machine's node has a fault, for which `draw` offers Report a Problem."""
    return view.is_frozen or _start_error(view) is not None


def _start_error(view):
    """Return why the node's last start has failed; None if it has not, or runs properly by now."""
    error = session().start_error
    is_over = _runs_here(view) and not view.setup.is_outdated
    return None if is_over or isinstance(error, own_program.NotRemoved) else error


def _draw_start(column, width, view):
    setup = view.setup
    if _runs_here(view) or (view.mismatch is not None and view.mismatch.node.is_here):
        if setup.is_outdated:
            column.operator("flamenco_p2p.start_node", text="Update This Machine", icon="IMPORT")
    elif (obstacle := setup.obstacle) is not None:
        # If the add-on is connected to a farm, it is no problem that it carries no node: the artist
        # may only want to submit.
        if obstacle != NO_DOWNLOAD or (view.node is None and view.mismatch is None):
            _draw_problem(column, width, obstacle, "INFO")
        if view.node is not None:
            column.operator("flamenco_p2p.get_node", icon="URL")
    # The node may hang, or it was killed and a silent program has taken its port. Only a new start
    # can tell.
    elif view.is_frozen:
        column.operator("flamenco_p2p.start_node", text="Start the Node Again", icon="PLAY")
    else:
        column.operator("flamenco_p2p.start_node", icon="PLAY").has_checkbox = True
        draw_text(column, width, "Everyone on your network can then run jobs here.")
        if (stored := preferences()) is not None:
            column.prop(stored, "start_at_login")


def draw_preferences(layout, width, view):
    current = session()
    if current.starting is not None:
        return
    if _runs_here(view):
        if current.starts_at_login is None:
            # The checkbox shows as off until the node has answered.
            current.starts_at_login = False
            _ask_autostart(None)
        layout.prop(preferences(), "start_at_login")
    if view.setup.is_unpacked:
        draw_button(layout, "flamenco_p2p.remove_node", "Remove from This Machine", "TRASH")
        if isinstance(current.start_error, own_program.NotRemoved):
            _draw_problem(layout.column(align=True), width, current.start_error, "ERROR")
            text = "Remove Anyway"
            draw_button(layout, "flamenco_p2p.remove_node", text, "TRASH", lose_results=True)


def _runs_here(view):
    return view.node is not None and view.node.is_here


def _draw_problem(column, width, error, icon):
    draw_text(column, width, error.problem, icon)
    if error.remedy:
        draw_text(column, width, error.remedy, "BLANK1")


def starts_at_login(stored):
    """Return the value of *Start at Login*: the running node's, or else the stored preference."""
    current = session()
    if current.starts_at_login is None or not _runs_here(current.watch.view):
        return stored.wants_start_at_login
    return current.starts_at_login


def set_start_at_login(stored, is_on):
    stored.wants_start_at_login = is_on
    if _runs_here(session().watch.view):
        _ask_autostart({"is_on": is_on})


def _start(reporter, at_login, blender, farm):
    """Start this machine's node, and return a sentence on the outcome.

    `at_login` says whether the node should start at login. None leaves that setting as it is.
    """
    client = FarmClient(start_node(reporter, blender=blender, farm=farm))
    try:
        client.cluster()
    except NodeOfOtherVersion as error:  # The panel shows what to do.
        return f"The node runs, with version {error.version}"
    try:
        # An autostart that is already on is left alone, as it may be set to start at boot rather
        # than at login.
        if at_login is not None and client.autostart() != at_login:
            client.autostart({"is_on": at_login})
    except FarmError as error:
        raise FarmError("The node runs, but Start at Login has failed.", str(error)) from error
    return describe_start(client, reporter, farm)


def _remove(_reporter, lose_results):
    own_program.remove(os.environ, lose_results=lose_results)
    return "The node is removed"


def _ask_autostart(change):
    current = session()
    client = current.client

    def show(is_on):
        current.starts_at_login, current.stale = is_on, True

    current.run_in_background("autostart", lambda: client.autostart(change), show)


def _change_node(operator, text, work):
    """Start or remove this machine's node in a thread, unless such a change is running already.

    The timer shows `text`, and later the result. Without a window, this function waits for the end.
    """
    close_popups()
    if (current := session()).starting is None:
        current.starting = Background("changes the node", work, text)
        current.start_error, current.stale = None, True
    if bpy.app.background:
        done, current.starting = current.starting, None
        if done.wait() and done.error is not None:
            operator.report({"ERROR"}, str(done.error))
            return {"CANCELLED"}
    return {"FINISHED"}


class FLAMENCO_P2P_OT_start_node(bpy.types.Operator):
    """Let this machine render for the farm, also after Blender is closed. It joins the farm \
of this network, or founds one.
Unless the farm is locked, everyone on the network can send it jobs, which run programs as you.
If Windows asks about “Python”, allow public and private networks.
To undo this, see the add-on's preferences"""

    bl_idname = "flamenco_p2p.start_node"
    bl_label = "Add This Machine to the Farm"

    # True if the checkbox Start at Login was shown beside the button.
    has_checkbox: BoolProperty(options={"HIDDEN", "SKIP_SAVE"})

    def execute(self, _context):
        farm = session().watch.fallback_address or origin().get("url", "")
        named = {"blender": bpy.app.binary_path, "farm": farm}
        stored = preferences() if self.has_checkbox else None
        work = functools.partial(_start, at_login=stored and stored.start_at_login, **named)
        return _change_node(self, "Starting the node", work)


class FLAMENCO_P2P_OT_get_node(bpy.types.Operator):
    """Open the farm's page that has the add-on with a node, and other ways to install one"""

    bl_idname = "flamenco_p2p.get_node"
    bl_label = "Get a Node for This Machine"

    @classmethod
    def poll(cls, _context):
        return session().watch.view.node is not None

    def execute(self, _context):
        url = f"{session().client.node.url}/get"
        session().run_in_background("opens a page", lambda: webbrowser.open(url))
        return {"FINISHED"}


class FLAMENCO_P2P_OT_remove_node(bpy.types.Operator):
    """Leave the farm, and delete this machine's node with its program and data"""

    bl_idname = "flamenco_p2p.remove_node"
    bl_label = "Remove the Node from This Machine"

    lose_results: BoolProperty(options={"HIDDEN", "SKIP_SAVE"})

    def invoke(self, context, _event):
        return context.window_manager.invoke_props_dialog(self, width=DIALOG_WIDTH)

    def draw(self, _context):
        column = self.layout.column(align=True)
        column.label(text="Your scenes and delivered frames stay, and so does this add-on.")
        column.label(text="The farm's list of jobs stays only if it has another machine.")
        if self.lose_results:
            column.label(text="Results that have not arrived yet may be lost.", icon="ERROR")

    def execute(self, _context):
        remove = functools.partial(_remove, lose_results=self.lose_results)
        return _change_node(self, "Removing the node", remove)
