"""Follow the edges of a graph, such as the dependencies of tasks, jobs or data-blocks."""

from collections.abc import Callable, Hashable, Iterable


def reachable[Node: Hashable](
    first: Iterable[Node], following: Callable[[Node], Iterable[Node]]
) -> list[Node]:
    """Return the nodes in `first` and all that can be reached from them, the nearest first."""
    found = list(dict.fromkeys(first))
    seen = set(found)
    for node in found:  # The list grows during the loop, which makes this a breadth-first search.
        more = [one for one in dict.fromkeys(following(node)) if one not in seen]
        seen.update(more)
        found += more
    return found
