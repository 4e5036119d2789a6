"""Tells a person who starts a node which farm it belongs to, or why it is alone."""

from __future__ import annotations

from collections.abc import Sequence

from flamenco_p2p.farm.cluster import ClusterView, NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.text import list_some
from flamenco_p2p.rules.cluster.node_urls import why_unreachable


def farm_line(
    view: ClusterView, others: Sequence[NodeView], join: Sequence[str], host: str = ""
) -> str:
    """Return a sentence about a node's farm.

    `others`: its other machines. `join`: those that the node was told to join. `host`: the address
    on which it listens.
    """
    if online := [node for node in others if node.online]:
        manager = next((f"“{one.name}”" for one in online if one.id == view.manager), None)
        names = list_some([node.name for node in online])
        return f"“{view.farm}”, with {names}; {manager or 'this machine'} manages it"
    if view.refusals:
        return f"“{view.farm}”, alone. {view.refusals[0]}"
    if view.strangers:
        other = view.strangers[0]
        return (
            f"“{view.farm}”, alone. Another farm, “{other.name}”, is at {other.url}. To become "
            f"part of it: flamenco-p2p accept {format_id(other.farm)[:8]}"
        )
    if others:
        return f"“{view.farm}”, whose other machines cannot be reached"
    if join:
        return f"“{view.farm}”, alone: no node answers at {', '.join(join)}, so it keeps trying"
    if why := why_unreachable(host):
        return f"“{view.farm}”, alone. {why}"
    return f"“{view.farm}”, alone until other machines start flamenco-p2p"
