// @ts-check
/**
 * All frames of the open job as a strip, which is also a slider: bright frames are done, glowing ones
 * are being rendered, dark ones are waiting, and a red notch marks a failure, an orange one a frame that is out of date.
 * A blue foot marks a frame that is retouched in its folder.
 *
 * With Shift and Ctrl, frames are selected. If there are more frames than pixels, each column shows
 * the most urgent status of its frames. With the attribute `shaded`, quicker frames are fainter.
 */

import { farm } from '../../lib/farm/farm.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { colour, fitCanvas } from '../../lib/browser/theme.js';
import { Component } from '../../lib/component.js';
import { selectedFrames, selectionBy, showFrame, shownFrame, stepWithKeys } from '../../lib/jobs/shown-frame.js';
import { outOfDateFrames } from '../../pages/job/changes.js';
import { retouchedFrames } from '../../pages/job/folder.js';
import { keptFrames } from '../../pages/job/task.js';
import { statusText } from '../status.js';

const GAP_FROM = 5; // frames at least this wide, in pixels, have a gap between them
const NOTCH = 5;
const KEPT_HEIGHT = 0.4;
const FAINTEST = 0.2;
/** The status with the highest rank is shown where several frames share a column. @type {Record<string, number>} */
const RANK = { failed: 5, 'soft-failed': 4, active: 3, queued: 2, paused: 2, canceled: 1, completed: 0 };

class FrameStrip extends Component {
  /** Kept frames are drawn lower, so that the changed ones stand out. @type {Set<number>} */
  #kept = new Set();

  get topics() {
    return ['tasks', 'route', 'shown-frame', 'thumbnails', 'theme'];
  }

  connectedCallback() {
    super.connectedCallback();
    this.watchSize();
    this.listen(this, 'pointerdown', (event) => {
      if (event.button || /** @type {Element} */ (event.target).localName !== 'canvas') return;
      this.setPointerCapture(event.pointerId);
      this.#showFrameAt(event, selectionBy(event));
    });
    this.listen(this, 'pointermove', (event) => {
      if (this.hasPointerCapture(event.pointerId)) this.#showFrameAt(event, selectionBy(event) && 'range');
    });
    this.listen(this, 'keydown', stepWithKeys);
  }

  draw() {
    const tasks = farm.tasks;
    const frames = tasks?.frames.frames ?? new Int32Array();
    const { frame } = shownFrame();
    const at = frame === null ? -1 : (tasks?.indexOfFrame(frame) ?? -1);
    this.#kept = keptFrames();
    const label = at < 0 || !tasks ? 'No frame selected' : `Frame ${frame}, ${this.#kept.has(frames[at]) ? 'kept' : statusText(tasks.statusAt(at))}`;
    const isRetouched = retouchedFrames();
    const legend = [this.#kept.size && 'Low bars are kept from an earlier version; tall ones are rendered', frames.some(isRetouched) && 'A blue foot marks a retouched frame'];
    return html`<canvas title=${legend.filter(Boolean).join('. ') || nothing}
        tabindex="0" role="slider" aria-label="Frames" aria-valuemin=${frames[0] ?? 0}
        aria-valuemax=${frames.at(-1) ?? 0} aria-valuenow=${frame ?? frames[0] ?? 0} aria-valuetext=${label + (outOfDateFrames()(frame ?? NaN) ? ', out of date' : '') + (isRetouched(frame ?? NaN) ? ', retouched' : '')}></canvas>`;
  }

  afterDraw() {
    const canvas = /** @type {HTMLCanvasElement} */ (this.querySelector('canvas'));
    const room = fitCanvas(canvas);
    const tasks = farm.tasks;
    if (!room || !tasks?.frames.frames.length) return;
    const { ctx, width, height } = room;
    const { frames } = tasks.frames;
    const step = width / frames.length;
    const gap = step >= GAP_FROM ? 1 : 0;
    /** @type {Record<string, string>} */
    const colours = { completed: colour('done'), active: colour('works'), failed: colour('fails') };
    const waits = colour('waits');
    const longest = this.hasAttribute('shaded') ? frames.reduce((most, _, at) => Math.max(most, tasks.secondsAt(at)), 0) : 0;
    const columns = Math.min(frames.length, Math.ceil(width));
    for (let column = 0; column < columns; column++) {
      const first = Math.floor((column * frames.length) / columns);
      const last = Math.max(first + 1, Math.floor(((column + 1) * frames.length) / columns));
      let status = tasks.statusAt(first);
      let done = 0;
      let seconds = 0;
      for (let at = first; at < last; at++) {
        const other = tasks.statusAt(at);
        if (other === 'completed') done++;
        if (longest) seconds = Math.max(seconds, tasks.secondsAt(at));
        if (RANK[other] > RANK[status]) status = other;
      }
      const x = (column * width) / columns;
      const wide = width / columns - gap;
      ctx.fillStyle = colours[status] ?? waits;
      if (status === 'failed' || status === 'soft-failed') {
        ctx.fillStyle = waits;
        ctx.fillRect(x, 0, wide, height);
        ctx.fillStyle = colours.failed;
        const least = Math.max(2, wide);
        if (status === 'failed') ctx.fillRect(x, 0, least, height);
        ctx.clearRect(x, NOTCH, least, status === 'failed' ? 2 : 0);
        if (status === 'soft-failed') ctx.fillRect(x, 0, least, NOTCH);
      } else if (status === 'canceled') {
        ctx.fillRect(x, height / 2 - 1, wide, 2);
      } else if (status === 'completed' && frames.subarray(first, last).every((frame) => this.#kept.has(frame))) {
        ctx.fillRect(x, height * (1 - KEPT_HEIGHT), wide, height);
      } else {
        if (longest && status === 'completed') ctx.globalAlpha = FAINTEST + (1 - FAINTEST) * (seconds / longest);
        ctx.fillRect(x, 0, wide, height);
        ctx.globalAlpha = 1;
        if (status !== 'completed' && done && status !== 'active') {
          ctx.fillStyle = colours.completed; // some frames of this column are done
          ctx.fillRect(x, height * (1 - done / (last - first)), wide, height);
        }
      }
    }
    this.#drawMarks(ctx, width, height, step);
  }

  /** @param {CanvasRenderingContext2D} ctx @param {number} width @param {number} height @param {number} step */
  #drawMarks(ctx, width, height, step) {
    const tasks = /** @type {import('../../lib/jobs/tasks.js').Tasks} */ (farm.tasks);
    const [people, isOutOfDate] = [colour('accent'), outOfDateFrames()];
    ctx.fillStyle = colour('works');
    tasks.frames.frames.forEach((each, at) => isOutOfDate(each) && ctx.fillRect(at * step, 0, Math.max(1, step - 1), NOTCH));
    const isRetouched = retouchedFrames();
    ctx.fillStyle = people;
    tasks.frames.frames.forEach((each, at) => isRetouched(each) && ctx.fillRect(at * step, height - NOTCH, Math.max(2, step - 1), NOTCH));
    const chosen = selectedFrames();
    if (chosen.length) {
      ctx.fillStyle = people;
      ctx.globalAlpha = 0.4;
      for (const each of chosen) ctx.fillRect(tasks.indexOfFrame(each) * step, 0, step, height);
      ctx.globalAlpha = 1;
    }
    const { frame } = shownFrame();
    const at = frame === null ? -1 : tasks.indexOfFrame(frame);
    if (at < 0) return;
    const wide = Math.max(step, 3);
    const x = Math.min(Math.max(1, at * step + step / 2 - wide / 2), width - wide - 1);
    ctx.strokeStyle = colour('background');
    ctx.lineWidth = 5;
    ctx.strokeRect(x, 1, wide - 1, height - 2);
    ctx.strokeStyle = people;
    ctx.lineWidth = 2;
    ctx.strokeRect(x, 1, wide - 1, height - 2);
  }

  /** @param {PointerEvent} event @param {'range' | 'toggle' | ''} how */
  #showFrameAt(event, how) {
    const frame = this.frameAt(event.clientX);
    if (frame !== null) showFrame(frame, how);
  }

  /** Return the frame at a position. @param {number} x in pixels of the window */
  frameAt(x) {
    const frames = farm.tasks?.frames.frames;
    const { left, width } = this.getBoundingClientRect();
    return frames?.length ? frames[Math.min(frames.length - 1, Math.max(0, Math.floor(((x - left) / width) * frames.length)))] : null;
  }
}
customElements.define('frame-strip', FrameStrip);
