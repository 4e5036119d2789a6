"""A Blender that only has costs. Its record and its decisions on keys and passes are real."""

from dataclasses import dataclass, field

from flamenco_p2p.common.protocol.keys import FrameKey, KeySet
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.holds import HoldOrder, HoldReport
from flamenco_p2p.farm.jobs import PassOrder
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.holds.equal_frames import EqualFrames
from flamenco_p2p.in_blender.holds.key_budget import KeyBudget
from flamenco_p2p.in_blender.raw_passes.saving_cost import SavingCost
from flamenco_p2p.rules.frames.batches import BATCH_LIMIT_S
from tests.simulation.plan.cases import OPENING_S, Case

LONGEST_KEYS_S, LONGEST_KEYS_IN_BATCH_S = 30.0, 3.0


@dataclass
class Frame:
    times: TaskTimes
    holds: HoldReport = field(default_factory=HoldReport)
    raw_passes: PassReport = field(default_factory=PassReport)


class Blender:
    """Follows `in_blender/rendering/render_session`. `spent_s`: its own clock."""

    def __init__(self, case: Case, slowness: float) -> None:
        self._case, self._slowness = case, slowness
        self.costs = Costs()
        self._saving = SavingCost(self.costs)
        self._budget = KeyBudget(len(case.frames), self.costs, stepped_share=case.stepped_share)
        self._equal = EqualFrames(case.frames)
        self._pictures: set[int] = set()
        self._call: tuple[bool, bool] | None = None  # whether it finishes again, and saves passes
        self._last = 0
        self.spent_s = 0.0
        self.evaluations = self.jumps_back = self.raw_passes = 0

    def render(
        self, frames: list[int], holds: HoldOrder | None, passes: PassOrder | None
    ) -> list[Frame]:
        """Return the frames that it reaches."""
        self.costs.begin_request()
        self._is_batch, self._began_s = len(frames) > 1, None
        done, frame_s = [], 0.0
        for frame in frames:
            is_copy = holds is not None and self._has_picture(frame)
            is_reused = passes is not None and frame in dict(passes.names)
            if self._call is None:
                self._saving.note_closed_animation()
            call = is_reused, passes is not None and not is_reused and self._saving.goes_on
            is_ready = is_copy or (self._call == call and self._reaches(frame))
            if not self._has_time_for(frame_s + (not is_ready) * self.costs.interruption_s):
                break
            began_s = self.spent_s
            done.append(self._copy(frame) if is_copy else self._render(frame, call, holds))
            frame_s = self.costs.steady_s
            if self._began_s is None:
                self._began_s = began_s if is_ready else self.spent_s
        return done

    @property
    def has_found_holds(self) -> bool:
        return self._equal.held > 0

    def _has_time_for(self, seconds: float) -> bool:
        return self._began_s is None or self.spent_s - self._began_s + seconds < BATCH_LIMIT_S

    def _spend(self, seconds: float) -> float:
        self.spent_s += seconds * self._slowness
        return seconds * self._slowness

    def _reaches(self, frame: int) -> bool:
        return frame == self._last + 1 if self._case.left_out_s else frame > self._last

    def _evaluate(self) -> float:
        self.evaluations += 1
        return self._spend(self._case.set_s)

    def _close(self) -> float:
        was_open, self._call = self._call is not None, None
        return self._evaluate() if was_open else 0.0

    def _render(self, frame: int, call: tuple[bool, bool], holds: HoldOrder | None) -> Frame:
        case, costs, (is_reused, saves) = self._case, self.costs, call
        opening_s = 0.0 if self.spent_s else self._spend(OPENING_S)
        is_steady = self._call == call and self._reaches(frame)
        if self._call != call:
            self._close()
        seconds = 0.0
        if self._call is not None and frame <= self._last:
            self.jumps_back += 1
            seconds += self._close()
            if case.left_out_s:
                opening_s, self._last = self._spend(OPENING_S), 0
        if self._call is None:
            seconds += (evaluating_s := self._evaluate())
            if not (case.left_out_s or is_reused):
                costs.evaluating_s, costs.keeps_set = evaluating_s, True
                costs.reading_s = case.key_s * self._slowness
        if case.left_out_s and (left_out := frame - self._last - 1):
            costs.left_out_s = self._spend(left_out * case.left_out_s) / left_out
        seconds += self._spend(case.reused_s if is_reused else case.frame_s)
        self._call, self._last = call, frame
        result = Frame(TaskTimes(rendering=seconds, starting=opening_s))
        if is_reused:
            costs.reused_s = seconds if is_steady else costs.reused_s
            result.raw_passes = PassReport(names=((frame, "a" * 40),), finished_again=1)
            return result
        costs.add_frame(seconds, is_steady=is_steady)
        if self._keep_passes(is_written=saves):
            self.raw_passes += 1
            result.raw_passes = PassReport(names=((frame, "a" * 40),))
        if holds is not None:
            result.holds = self._offer_for_holds(frame, holds)
        return result

    def _keep_passes(self, *, is_written: bool) -> bool:
        half_s = self._case.passes_share * self._case.frame_s / 2  # to write them, or to keep them
        writing_s = self._spend(half_s) if is_written else 0.0
        if is_written and self._saving.is_worth:
            self._saving.add_kept(writing_s + self._spend(half_s))
            return self._saving.is_worth
        self._saving.add_not_kept(writing_s)
        return False

    def _has_picture(self, frame: int) -> bool:
        return frame in self._equal.keys and self._case.picture_of(frame) in self._pictures

    def _copy(self, frame: int) -> Frame:
        self.costs.reused_s = self._spend(self._case.reused_s)
        self._budget.add_copy(self.costs.frame_s)
        return Frame(TaskTimes(saving=self.costs.reused_s), HoldReport(copied=1))

    def _offer_for_holds(self, frame: int, order: HoldOrder) -> HoldReport:
        case, costs, equal = self._case, self.costs, self._equal
        self._budget.add_render(case.frames.index(frame))
        most_s = LONGEST_KEYS_IN_BATCH_S if self._is_batch else LONGEST_KEYS_S
        end_s, seems_held = None, case.kind in ("twos", "still")
        has_time = self._has_time_for(costs.interruption_s + costs.first_key_s)
        while has_time and (
            due := self._budget.next_pass(
                interrupts=end_s is None, has_key=frame in equal.keys, seems_held=seems_held
            )
        ):
            interrupts, held = end_s is None, equal.held
            self._close()
            end_s = end_s or self.spent_s + costs.first_key_s + most_s
            if (left_s := end_s - self.spent_s) < max(costs.first_key_s, 1e-6):
                break
            seconds = self._evaluate()
            count = int((min(due.limit_s, left_s) - seconds) / (case.key_s * self._slowness))
            keyed = equal.without_key(frame, max(1, min(due.frames, count)))
            equal.add({one: _key(case.picture_of(one)) for one in keyed})
            seconds += self._spend(len(keyed) * case.key_s)
            found = equal.held - held
            self._budget.add_pass(seconds, interrupts=interrupts, keyed=len(keyed), held=found)
        if frame in equal.keys:
            self._pictures.add(case.picture_of(frame))
        if equal.held <= order.known:
            return HoldReport()
        facts = equal.facts()
        return HoldReport(found=equal.held, spans=(*facts["spans"],), repeats=(*facts["repeats"],))


def _key(picture: int) -> FrameKey:
    return FrameKey(KeySet(*[str(picture)] * len(KeySet._fields)), str(picture))
