// @ts-check
/**
 * The frame or task of the open job that the page shows, as a part of the address.
 *
 * Without one in the address, the newest frame is shown. While frames pass quickly, as in the player,
 * the address changes only once they rest. A task is given by its number or, as in Flamenco, by its
 * id.
 */

import { farm } from '../farm/farm.js';
import { navigate, route, withQuery } from '../browser/route.js';
import { extendSelection, selectFrames, toggleFrame } from './frame-selection.js';
import { isInTest } from './summary.js';
import { FRAMES, NO, STATUS, spansOf } from './tasks.js';
import { publish } from '../farm/topics.js';

/**
 * `attempt`: one attempt at the task, "" for all; `followsNewest`: no frame was selected; `settled`: the frame is not just passing by.
 * @typedef {{frame: number | null, task: number | null, attempt: string, followsNewest: boolean, settled: boolean}} ShownFrame
 */

const SETTLE_MS = 400;
/** The parts of the query that belong to the shown frame. */
const NONE = { frame: null, task: null, attempt: null, line: null };
/** @type {{job: string, frame: string | null, task: string | null} | null} */
let passingFrame = null;
let timer = 0;

/** @returns {ShownFrame} */
export function shownFrame() {
  const part = route.part ? String(parseInt(route.part.slice(-6), 16)) : null;
  const wanted =
    passingFrame?.job === route.id
      ? passingFrame
      : { frame: route.query.get('frame'), task: route.query.get('task') ?? part };
  const settled = wanted !== passingFrame;
  const more = { attempt: (settled && route.query.get('attempt')) || '', followsNewest: false, settled };
  const tasks = farm.tasks;
  if (wanted.frame !== null) {
    const at = tasks?.indexOfFrame(Number(wanted.frame)) ?? -1;
    const row = at < 0 ? undefined : tasks?.rows[tasks.frames.rows[at]];
    // A small test frame stands in for the frame in full size.
    const tests = row?.[STATUS] !== 'completed' && isInTest(farm.jobs.get(route.id)) ? tasks?.tests : [];
    const task = (tests?.find((one) => one[FRAMES] === wanted.frame) ?? row)?.[NO] ?? null;
    return { ...more, frame: Number(wanted.frame), task };
  }
  if (wanted.task !== null) {
    const frames = tasks?.get(Number(wanted.task))?.[FRAMES] ?? '';
    return { ...more, frame: spansOf(frames)[0]?.[0] ?? null, task: Number(wanted.task) };
  }
  const newest = farm.thumbnails.get(route.id);
  return { ...more, frame: newest?.frame ?? null, task: newest?.task ?? null, followsNewest: true };
}

/** Return the query without the parts that only make sense for the open job. */
export const queryForOtherJob = () => new URL(withQuery(NONE), location.href).search;

/** @param {string | null} frame @param {string | null} task */
function showLater(frame, task) {
  passingFrame = { job: route.id, frame, task };
  publish('shown-frame');
  clearTimeout(timer);
  timer = window.setTimeout(() => {
    const here = passingFrame?.job === route.id;
    passingFrame = null;
    if (here) navigate(withQuery({ ...NONE, frame, task }), { replace: true });
    publish('shown-frame');
  }, SETTLE_MS);
}

/** Return how an event selects frames: with Shift up to one, with Ctrl one more or less. @param {MouseEvent | KeyboardEvent} event @returns {'range' | 'toggle' | ''} */
export const selectionBy = ({ shiftKey, ctrlKey, metaKey }) => (shiftKey ? 'range' : ctrlKey || metaKey ? 'toggle' : '');

/** @param {number | null} frame null: always the newest one @param {'range' | 'toggle' | ''} [how] it also changes the selection */
export function showFrame(frame, how = '') {
  const before = shownFrame();
  if (frame === null || !how) selectFrames([]);
  else if (how === 'range') extendSelection(frame, before.frame ?? frame);
  else toggleFrame(frame, before.followsNewest ? null : before.frame);
  showLater(frame === null ? null : String(frame), null);
}

/** Select frames, and show the first of them. @param {number[]} frames */
export function showSelection(frames) {
  selectFrames(frames);
  if (frames.length) showLater(String(frames[0]), null);
}

/** @param {number} task */
export const showTask = (task) => showLater(null, String(task));

/** Step through the frames with arrows, Page Up and Down, Home and End. @param {KeyboardEvent} event */
export function stepWithKeys(event) {
  const frames = farm.tasks?.frames.frames;
  if (!frames?.length || !farm.tasks) return;
  const { frame } = shownFrame();
  const at = frame === null ? 0 : farm.tasks.indexOfFrame(frame);
  /** @type {Record<string, number>} */
  const targets = { ArrowLeft: at - 1, ArrowRight: at + 1, PageUp: at - 10, PageDown: at + 10, Home: 0, End: frames.length - 1 };
  if (!(event.key in targets)) return;
  event.preventDefault();
  showFrame(frames[Math.min(frames.length - 1, Math.max(0, targets[event.key]))], event.shiftKey ? 'range' : '');
}
