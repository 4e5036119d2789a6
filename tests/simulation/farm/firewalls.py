"""Which machines cannot dial which, although they are in one part of the farm."""

from tests.simulation.farm.virtual_time import now_s

CALLS_BACK_AFTER_S = 3.0


class Firewalls:
    def __init__(self, machines, network, record):
        self._machines, self._network, self._record = machines, network, record
        self.walls = {}  # by the machine behind each
        self._first_failed_s = {}  # by the two nodes: a restarted one has to find out again

    def lasting(self):
        """Return the machines that cannot be dialled, and do not call back."""
        return [machine for machine, wall in self.walls.items() if not wall.calls_back]

    def lets_through(self, caller, target):
        """Try a request between two connected machines; return whether it arrives."""
        if not self._drops(caller, target):
            return True
        failed_s = self._first_failed_s.setdefault((caller.node, target.node), now_s())
        if not self.walls[target].calls_back or now_s() < failed_s + CALLS_BACK_AFTER_S:
            self._record.counts["requests that a firewall has dropped"] += 1
            return False
        if not self._drops(target, caller):
            self._record.counts["requests by a call back"] += 1
            return True
        has_third = any(self._is_open_to(one, caller, target) for one in self._machines)
        self._record.counts["requests through a third machine"] += has_third
        return has_third

    def lets_ask_manager(self, caller, manager):
        """The parts are formed without regard to walls, so one that would never open is ignored."""
        if manager in self.lasting() or self._drops(manager, caller):
            return True
        return self.lets_through(caller, manager)

    def _drops(self, caller, target):
        return target in self.walls and caller.name in self.walls[target].against

    def _is_open_to(self, third, *callers):
        return third not in callers and all(
            self._network.reaches(one, third) and not self._drops(one, third) for one in callers
        )
