"""Reduces a failing run: fewer machines, less time, fewer kinds of faults.

A greedy search keeps each change after which the run still breaks the same rule. The result need
not be minimal.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace

from tests.simulation.consensus.options import Options
from tests.simulation.consensus.run import simulate

ATTEMPTS = 4


def shrink(options: Options, report: Callable[[str], None]) -> Options:
    """Return the options of a smaller run that breaks the same rule, or else the given ones."""
    first = simulate(options)
    if not first.broken:
        report("all held; there is nothing to shrink")
        return options
    options = replace(options, duration_s=min(options.duration_s, first.virtual_s + 1))
    progress = True
    while progress:
        progress = False
        for smaller, change in _smaller(options):
            smaller_options = _still_breaks(smaller, first.broken)
            if smaller_options is not None:
                report(f"smaller: {change}")
                options, progress = smaller_options, True
                break
    return options


def _still_breaks(options: Options, rule: str) -> Options | None:
    for offset in range(ATTEMPTS):
        candidate = replace(options, rng_offset=offset)
        if simulate(candidate).broken == rule:
            return candidate
    return None


def _smaller(options: Options) -> Iterator[tuple[Options, str]]:
    if options.nodes > 1:
        yield replace(options, nodes=options.nodes - 1), f"{options.nodes - 1} nodes"
    if options.duration_s > 8:
        shorter_s = round(options.duration_s * 0.7, 1)
        yield replace(options, duration_s=shorter_s), f"{shorter_s} s"
    if options.step_faults:
        yield replace(options, step_faults=False), "no faults at protocol steps"
    for fault in options.faults:
        others = tuple(other for other in options.faults if other != fault)
        yield replace(options, faults=others), f"without {fault}"
    if options.loss or options.double or options.stray:
        yield replace(options, loss=0.0, double=0.0, stray=0.0), "no messages are lost"
    if options.drift:
        yield replace(options, drift=0.0), "clocks are right"
    if options.spikes:
        yield replace(options, spikes=False), "no slow syncs"
