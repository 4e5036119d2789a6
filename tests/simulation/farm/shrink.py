"""Reduces a failing scenario. A greedy search keeps each change after which the same law breaks."""

from tests.simulation.farm.run import Outcome, simulate
from tests.simulation.farm.scenario import Hardware, Plan


def shrink(outcome: Outcome) -> Outcome:
    for simpler in (_fewer_steps, _fewer_machines, _simpler_values, _fewer_steps):
        at = 0
        while at < len(candidates := [*simpler(outcome.scenario)]):
            if (tried := simulate(candidates[at])).law == outcome.law:
                outcome = tried
            else:
                at += 1
    return outcome


def _fewer_steps(scenario):
    """Leave out a step; the others keep their times."""
    steps = scenario.steps
    for at in reversed(range(len(steps))):
        wait_s = steps[at].wait_s
        later = [
            one._replace(wait_s=round(one.wait_s + wait_s, 3)) for one in steps[at + 1 : at + 2]
        ]
        yield scenario._replace(steps=(*steps[:at], *later, *steps[at + 2 :]))


def _fewer_machines(scenario):
    for gone in reversed(scenario.machines) if len(scenario.machines) > 1 else ():
        yield scenario._replace(machines=tuple(one for one in scenario.machines if one != gone))


def _simpler_values(scenario):
    for at, machine in enumerate(machines := scenario.machines):
        plain = Hardware(machine.name, machine.frame_s)
        if plain != machine:
            yield scenario._replace(machines=(*machines[:at], plain, *machines[at + 1 :]))
    for at, step in enumerate(steps := scenario.steps):
        if isinstance(step.value, Plan):
            for plan in (step.value._replace(video=False), step.value._replace(chunk=1)):
                if plan != step.value:
                    changed = step._replace(value=plan)
                    yield scenario._replace(steps=(*steps[:at], changed, *steps[at + 1 :]))
