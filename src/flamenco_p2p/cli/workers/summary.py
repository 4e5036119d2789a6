"""Describe workers in words: whether they are there, and whether they keep failing."""

from __future__ import annotations

from flamenco_p2p.cli.farm_requests import AnyJson
from flamenco_p2p.cli.output import print_line
from flamenco_p2p.farm.workers import MachineState
from flamenco_p2p.rules import shell_words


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


# --- Say which workers fail what others complete, and how to use them again.


def trouble_line(worker: AnyJson) -> str:
    """Return what people should know about a worker's failures, with the command that helps."""
    if "trouble" not in worker:
        return ""
    return f"{worker['name']}: {worker['trouble']} To use it again: {wake_command(worker)}"


def wake_command(worker: AnyJson) -> str:
    """Return the command that wakes a worker."""
    return shell_words.join(("flamenco-p2p", "worker", worker["name"], "wake"))
