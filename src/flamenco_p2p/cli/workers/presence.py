"""Read whether a machine is there from the farm's answers."""

from __future__ import annotations

from flamenco_p2p.cli.lookup import AnyJson
from flamenco_p2p.cli.output import print_line
from flamenco_p2p.farm.workers import MachineState


def state_of(worker: AnyJson) -> str:
    """Return a machine's state; older nodes only tell the status of its worker."""
    return str(worker["presence"]["state"] if "presence" in worker else worker["status"])


def presence_line(worker: AnyJson) -> str:
    """Return why a machine does not render; empty if it does, or could."""
    if "presence" not in worker or state_of(worker) in (MachineState.RENDERING, MachineState.READY):
        return ""
    return f"{worker['name']} is {worker['presence']['text']}."


def print_if_disconnected(cluster: AnyJson) -> None:
    """Say that this machine has no network, before other lines seem to blame the others."""
    if sentence := cluster.get("disconnected"):
        print_line(sentence)
