"""`autostart`: start this machine's node when its user logs in, or with the machine."""

import os
import sys
from typing import Final

import click

from flamenco_p2p.autostart import linux, switch
from flamenco_p2p.cli.output import print_json, print_line, print_note, wants_json
from flamenco_p2p.cli.target import data_dir_option, json_option, target_node
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.data_folder import read_start_options
from flamenco_p2p.rules.root_service import GIVE_OWN_USER, RUNS_AS_ROOT
from flamenco_p2p.rules.workers.sleep import ALLOW_AWAKE

_WINDOWS_BEFORE_LOGIN: Final = (
    "Windows gives programs that start before a login neither a graphics card nor your network "
    "drives. So this machine renders with its processor, and leaves jobs in shared folders to "
    "others; jobs whose files are copied work. For both, let Windows log you in automatically, and "
    "use `flamenco-p2p autostart on`."
)


@click.command()
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
@click.option("--boot", is_flag=True, help="With “on”: start before anyone logs in, for servers.")
@json_option
@data_dir_option()
def autostart(*, state: str | None, boot: bool) -> None:
    """Start this machine's node automatically when you log in.

    Without “on” or “off”, this shows the current setting.
    """
    target = target_node()
    if target.manager is not None:
        raise Refused("Only this machine's node can be set.", remedy="Leave out --manager.")
    if boot and state != "on":
        raise click.UsageError("--boot needs “on”: flamenco-p2p autostart on --boot")
    if state == "on":
        switch.switch_on(target.data_dir, at_boot=boot)
    elif state == "off":
        switch.switch_off()
    now = switch.read_state()
    if wants_json():
        print_json(now)
    elif now.is_on:
        when = "with the machine" if now.at_boot else "when you log in"
        print_line(f"This machine's node starts {when}. What starts it: {now.started_by}")
    else:
        print_line("This machine's node does not start by itself.")
    if state == "on" and (options := read_start_options(target.data_dir)):
        print_note(f"It keeps the options of the running node: {' '.join(options)}")
    _print_limits(boot=boot)


def _print_limits(*, boot: bool) -> None:
    if linux.has_unit_of_root():
        print_note(f"{RUNS_AS_ROOT} {GIVE_OWN_USER}")
    if boot and sys.platform == "win32":
        print_note(_WINDOWS_BEFORE_LOGIN)
    elif boot and sys.platform == "linux" and os.geteuid() != 0:
        print_note(f"Without a login, this machine may fall asleep while it renders. {ALLOW_AWAKE}")
