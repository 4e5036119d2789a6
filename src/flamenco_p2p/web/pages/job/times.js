// @ts-check
/**
 * How long each frame took: a bar per frame, coloured by machine, with a line at the median and a mark
 * on slow frames.
 */

import { thumbnail } from '../../elements/job-parts.js';
import { cachedGet } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { colour, fitCanvas } from '../../lib/browser/theme.js';
import { Component } from '../../lib/component.js';
import { showFrame, shownFrame, stepWithKeys } from '../../lib/jobs/shown-frame.js';
import { NO, STATUS, WORKER, taskId } from '../../lib/jobs/tasks.js';
import { counted, formatDuration, formatSize, joinNames } from '../../lib/format.js';

const SLOW_FACTOR = 2.5; // slower than this times the median
const HUES = [240, 170, 300, 90, 20, 210, 130, 330];

const MARK = 7; // height of the mark above a bar, in pixels
const MAX_SLOW = 8;
const MAX_MACHINES = 12;
const SETTLE_MS = 400;

/** @typedef {{seconds: Float64Array, medianSeconds: number, longest: number, machines: Map<string, {hue: string, times: number[]}>}} FrameTimes */

class JobTimes extends Component {
  #times = measureFrames(null);
  /** The index of the frame under the pointer; -1: none. */
  #hovered = -1;
  /** The timer until the pointer counts as resting; 0: it rests. */
  #moveTimer = 0;

  get topics() {
    return ['tasks', 'workers', 'shown-frame', 'theme', 'thumbnails'];
  }

  connectedCallback() {
    super.connectedCallback();
    this.watchSize();
  }

  draw() {
    const tasks = farm.tasks;
    this.#times = measureFrames(tasks);
    const { seconds, medianSeconds, longest, machines } = this.#times;
    if (!tasks || !longest) return html`<p class="nothing">There are no times yet. They appear when a frame or chunk is done in full size.</p>`;
    const slow = [...seconds.keys()].filter((at) => seconds[at] > SLOW_FACTOR * medianSeconds).sort((a, b) => seconds[b] - seconds[a]);
    const { frames } = tasks.frames;
    const names = new Map([...farm.workers.values()].map(({ id, name }) => [id.slice(-8), name]));
    const here = this.#hovered < 0 ? tasks.indexOfFrame(shownFrame().frame ?? NaN) : this.#hovered;
    const known = [...seconds.keys()].filter((at) => seconds[at]);
    const quickest = known.reduce((least, at) => (seconds[at] < seconds[least] ? at : least));
    const slowest = known.reduce((most, at) => (seconds[at] > seconds[most] ? at : most));
    const frameCard = (/** @type {string} */ what, /** @type {number} */ at, settled = true) => {
      const [frame, row] = [frames[at], tasks.rows[tasks.frames.rows[at]]];
      const picture = tasks.thumbnails.get(frame);
      const where = joinNames(tasks.workAt(at).map(([tail]) => names.get(tail) ?? 'a removed machine'));
      const took = seconds[at] ? `${formatDuration(seconds[at])} on ${where}` : row[STATUS] === 'completed' ? 'done, without a render time' : 'no time yet';
      const memory = settled && seconds[at] && !tasks.isInPieces(at) ? memoryOf(tasks.job, row) : 0;
      return html`<li><button @click=${() => showFrame(frame)}>${thumbnail(picture ? { job_id: tasks.job, frame, task: row[NO], at: picture } : undefined)}
        <span><span class="dim">${what}</span><strong>Frame ${frame}</strong><span>${took}${memory ? `, ${formatSize(memory)} of memory` : ''}</span></span></button></li>`;
    };
    return html`<p>Frames usually take <strong>${formatDuration(medianSeconds)}</strong>${tasks.frames.pieces.size ? ', summed over their steps' : ''}. ${slow.length
        ? html`${counted(slow.length, 'frame')} took much longer: ${slow.slice(0, MAX_SLOW).map(
            (at) => html`<button class="quiet" @click=${() => showFrame(frames[at])}>${frames[at]} <span class="dim">${formatDuration(seconds[at])}</span></button>`,
          )}`
        : ''}</p>
      <canvas tabindex="0" role="slider" aria-label="How long each frame took" aria-valuemin=${frames[0]} aria-valuemax=${frames.at(-1)}
        aria-valuenow=${frames[Math.max(0, here)]} aria-valuetext=${here < 0 ? 'No frame selected' : `Frame ${frames[here]}, ${formatDuration(seconds[here])}`}
        @keydown=${stepWithKeys} @pointermove=${(/** @type {MouseEvent} */ event) => this.#hover(this.#indexAt(event))} @pointerleave=${() => this.#hover(-1)}
        @click=${(/** @type {MouseEvent} */ event) => showFrame(frames[this.#indexAt(event)])}></canvas>
      <ul class="frame-cards small">${here < 0 ? '' : this.#hovered < 0 ? frameCard('Selected', here, shownFrame().settled) : frameCard('Pointed at', here, !this.#moveTimer)}${frameCard('Fastest', quickest)}${frameCard('Slowest', slowest)}</ul>
      <ul class="legend small">${[...machines].slice(0, MAX_MACHINES).map(([tail, { hue, times }]) => html`<li><i .style="background: ${hue}"></i>${names.get(tail) ?? 'a removed machine'}
        <span class="dim">${tasks.frames.pieces.size ? `${formatDuration(times.reduce((sum, one) => sum + one))} for its parts of ` : `${formatDuration(median(times))} a frame, `}${counted(times.length, 'frame')}</span></li>`)}
        ${machines.size > MAX_MACHINES ? html`<li class="dim">and ${counted(machines.size - MAX_MACHINES, 'more machine')}</li>` : ''}</ul>
      <p class="dim small" ?hidden=${farm.workers.size < 2}>A frame that two machines have rendered, as while they were disconnected, counts for one of them.</p>`;
  }

  /** Return the index of the frame at the pointer. @param {MouseEvent} event */
  #indexAt(event) {
    const count = farm.tasks?.frames.frames.length ?? 0;
    const { left, width } = /** @type {Element} */ (event.target).getBoundingClientRect();
    return Math.max(0, Math.min(count - 1, Math.floor(((event.clientX - left) / width) * count)));
  }

  /** @param {number} at */
  #hover(at) {
    if (at === this.#hovered) return;
    this.#hovered = at;
    clearTimeout(this.#moveTimer);
    this.#moveTimer = window.setTimeout(() => {
      this.#moveTimer = 0;
      this.redraw();
    }, SETTLE_MS);
    this.redraw();
  }

  afterDraw() {
    const canvas = this.querySelector('canvas');
    const room = canvas && fitCanvas(canvas);
    if (!room || !farm.tasks) return;
    const { ctx, width, height } = room;
    const { seconds, medianSeconds, longest, machines } = this.#times;
    const { frames } = farm.tasks.frames;
    const here = this.#hovered < 0 ? farm.tasks.indexOfFrame(shownFrame().frame ?? NaN) : this.#hovered;
    const columns = Math.min(frames.length, Math.ceil(width));
    const step = width / columns;
    for (let column = 0; column < columns; column++) {
      const first = Math.floor((column * frames.length) / columns);
      const end = Math.max(first + 1, Math.floor(((column + 1) * frames.length) / columns));
      let at = first; // frames that share a column: show the slowest
      for (let other = first + 1; other < end; other++) if (seconds[other] > seconds[at]) at = other;
      if (!seconds[at]) continue;
      const high = Math.max(1, (seconds[at] / longest) * (height - 4 - MARK));
      ctx.fillStyle = here >= first && here < end ? colour('foreground') : (machines.get(farm.tasks.workAt(at)[0][0])?.hue ?? '');
      ctx.fillRect(column * step, height - high, Math.max(1, step - (step > 4 ? 1 : 0)), high);
      if (seconds[at] > SLOW_FACTOR * medianSeconds) this.#drawMark(ctx, (column + 0.5) * step, height - high - 2);
    }
    const line = height - (medianSeconds / longest) * (height - 4 - MARK);
    ctx.strokeStyle = colour('foreground');
    ctx.setLineDash([4, 4]);
    ctx.beginPath();
    ctx.moveTo(0, line);
    ctx.lineTo(width, line);
    ctx.stroke();
    ctx.setLineDash([]);
  }

  /** Draw a small arrow above a slow frame. @param {CanvasRenderingContext2D} ctx @param {number} x @param {number} y */
  #drawMark(ctx, x, y) {
    ctx.fillStyle = colour('fails');
    ctx.beginPath();
    ctx.moveTo(x, y);
    ctx.lineTo(x - 4, y - MARK + 2);
    ctx.lineTo(x + 4, y - MARK + 2);
    ctx.fill();
  }
}

/**
 * Return the peak memory of a task in bytes; 0 if unknown.
 * @param {string} job @param {import('../../lib/jobs/tasks.js').Cell} row
 */
function memoryOf(job, row) {
  const { attempts = [] } = cachedGet(`/api/p2p/v1/tasks/${taskId(job, row[NO])}/attempts`, `${row[STATUS]} ${farm.taskResets}`).data ?? {};
  return attempts.findLast((/** @type {any} */ one) => one.outcome === 'completed' && one.worker.id.endsWith(row[WORKER]))?.memory_bytes ?? 0;
}

/** Return how long each frame took, and on which machine. @param {import('../../lib/jobs/tasks.js').Tasks | null} tasks @returns {FrameTimes} */
function measureFrames(tasks) {
  /** @type {FrameTimes['machines']} */
  const machines = new Map();
  const frames = tasks?.frames.frames ?? [];
  const seconds = new Float64Array(frames.length);
  for (let at = 0; tasks && at < frames.length; at++) {
    seconds[at] = tasks.secondsAt(at);
    if (!seconds[at]) continue;
    for (const [tail, own] of tasks.workAt(at)) {
      let machine = machines.get(tail);
      if (!machine) machines.set(tail, (machine = { hue: `oklch(0.7 0.11 ${HUES[machines.size % HUES.length]})`, times: [] }));
      machine.times.push(own);
    }
  }
  const known = seconds.filter(Boolean);
  return { seconds, machines, medianSeconds: median(known), longest: known.reduce((most, each) => Math.max(most, each), 0) };
}

/** @param {ArrayLike<number>} values */
function median(values) {
  const sorted = Float64Array.from(values).sort();
  return sorted.length ? (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2 : 0;
}
customElements.define('job-times', JobTimes);
