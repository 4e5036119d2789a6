// @ts-check
/** Charts of a machine: its last hours, and its load. */

import { html } from '../vendor/lit-html.js';
import { colour, fitCanvas } from '../lib/browser/theme.js';
import { Component } from '../lib/component.js';
import { navigate } from '../lib/browser/route.js';
import { counted, formatDuration, formatTime } from '../lib/format.js';
import { busyText } from '../lib/machines/machine-history.js';

/*
 * What a machine did in the last hours, and when it will sleep, as a bar.
 *
 * Filled: it rendered, each job in its own shade; red notch: a task failed; hatched: it slept; thin
 * line: it was off; empty: it was idle. Pointing at the bar shows details, a click opens the job.
 */

/** @typedef {import('../lib/machines/machine-history.js').History} History */

const SHADES = [1, 0.62, 0.8, 0.48, 0.9, 0.55];
const HATCH = 5; // pixels between the lines
const NEAR = 3; // a click this many pixels beside a thin span still hits it

class TimeBar extends Component {
  /** @type {History | undefined} */
  #history;
  /** @type {DOMRectReadOnly | undefined} */
  #box;

  /** @param {History | undefined} history */
  set history(history) {
    if (history === this.#history) return;
    this.#history = history;
    this.redraw();
  }

  get topics() {
    return ['theme'];
  }

  connectedCallback() {
    super.connectedCallback();
    // Asking a hundred bars for their size would lay out the page a hundred times.
    this.watchSize((box) => {
      this.#box = box;
      this.afterDraw();
    });
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    this.#box = undefined;
  }

  draw() {
    return html`<canvas aria-hidden="true" @pointermove=${(/** @type {any} */ event) => this.#showTooltip(event)}
      @click=${(/** @type {any} */ event) => this.#openJob(event)}></canvas>`;
  }

  afterDraw() {
    const history = this.#history;
    if (!this.#box || !history) return;
    const room = fitCanvas(/** @type {HTMLCanvasElement} */ (this.querySelector('canvas')), this.#box);
    if (!room) return;
    const { ctx, width, height } = room;
    const step = width / (history.length + history.ahead);
    const now = history.length * step;
    for (const [, start, end, asleep] of history.rests) {
      ctx.fillStyle = ctx.strokeStyle = colour(asleep ? 'rests' : 'border');
      if (asleep) hatch(ctx, start * step, end * step, height);
      else ctx.fillRect(start * step, height / 2 - 1, Math.max(1, (end - start) * step), 2);
    }
    const done = colour('done');
    const fails = colour('fails');
    for (const [, job, start, end, failed] of history.spans) {
      const from = start * step;
      const wide = Math.max(failed ? 2 : 1, end * step - from - 0.5);
      ctx.fillStyle = failed ? fails : done;
      ctx.globalAlpha = failed ? 1 : SHADES[job % SHADES.length];
      ctx.clearRect(from, 0, wide, height);
      ctx.fillRect(from, 0, wide, height);
      if (failed) ctx.clearRect(from, height / 3, wide, 2);
    }
    ctx.globalAlpha = 1;
    ctx.fillStyle = colour('accent');
    ctx.fillRect(now - 0.5, 0, 1, height);
  }

  /** Return what the machine did at the pointer. @param {PointerEvent} event */
  #spanAt({ offsetX, target }) {
    const history = this.#history;
    if (!history) return {};
    const second = (history.length + history.ahead) / /** @type {HTMLElement} */ (target).clientWidth;
    const at = offsetX * second;
    const away = (/** @type {import('../lib/machines/machine-history.js').Span} */ [, , start, end]) => Math.max(start - at, at - end, 0);
    const span = history.spans.filter((one) => away(one) < NEAR * second).sort((a, b) => away(a) - away(b))[0];
    return { history, span, rest: history.rests.find(([, start, end]) => start <= at && at < end) };
  }

  /** @param {PointerEvent} event */
  #showTooltip(event) {
    const { history, span, rest } = this.#spanAt(event);
    const canvas = /** @type {HTMLElement} */ (event.target);
    canvas.toggleAttribute('data-leads', Boolean(span));
    if (!history) return;
    const when = (/** @type {number} */ start, /** @type {number} */ end) => `${formatTime(history.since + start * 1000)} – ${formatTime(history.since + end * 1000)}`;
    if (span) canvas.title = `${history.jobs[span[1]].name}\n${when(span[2], span[3])}, ${formatDuration(span[3] - span[2])}${span[4] ? ', failed' : ''}`;
    else canvas.title = rest ? `${rest[3] ? 'asleep' : 'off, stopped or not responding'}\n${when(rest[1], rest[2])}` : '';
  }

  /** @param {PointerEvent} event */
  #openJob(event) {
    const { history, span } = this.#spanAt(event);
    if (!history || !span) return;
    event.stopPropagation();
    const [, job, , , failed, task] = span;
    navigate(`/jobs/${history.jobs[job].id}?${task ? `${failed ? 'tab=log&' : ''}task=${task}` : failed ? 'tab=problems' : ''}`.replace(/\?$/, ''));
  }
}

/** @param {CanvasRenderingContext2D} ctx @param {number} from @param {number} to @param {number} height */
function hatch(ctx, from, to, height) {
  ctx.save();
  ctx.beginPath();
  ctx.rect(from, 0, to - from, height);
  ctx.clip();
  ctx.beginPath();
  for (let x = Math.floor(from / HATCH) * HATCH - height; x < to; x += HATCH) {
    ctx.moveTo(x, height);
    ctx.lineTo(x + height, 0);
  }
  ctx.stroke();
  ctx.restore();
}
customElements.define('time-bar', TimeBar);

/** Return how busy, fast and reliable a machine was. @param {History} history */
export function comparison(history) {
  const { speed, tries, failed } = history;
  const speedText = speed === undefined ? '' : speed > 0.95 && speed < 1.05 ? 'average speed' : speed > 1 ? `${speed.toFixed(1)} × the average speed` : `takes ${(1 / speed).toFixed(1)} × as long as average`;
  return html`Busy ${busyText(history)}${speedText ? `, ${speedText}` : ''}${failed ? html`, <span class="fails">${failed} of ${counted(tries, 'attempt')} failed</span>` : ''}`;
}

/* How busy a machine was in the last minutes, as small lines of percentages. */

const MAX_VALUES = 80; // values that fit

/** Return a line, "" if there are too few values. @param {string} name @param {number[]} values */
function sparkline(name, values) {
  const known = values.filter((value) => value >= 0);
  if (known.length < 2) return '';
  const points = known.map((value, at) => `${MAX_VALUES - known.length + at + 1},${100 - value}`).join(' ');
  const label = `${name}: ${known.at(-1)} %, at most ${Math.max(...known)} % recently`;
  return html`<span class="spark" role="img" aria-label=${label} title=${label}><svg viewBox="0 -4 80 108" preserveAspectRatio="none"><polyline points=${points}></polyline></svg>
    <span class="small">${name} <span class="dim">${known.at(-1)} %</span></span></span>`;
}

/** Return all lines of a machine, in a box that keeps its height before they are loaded. @param {any} machine from `/api/p2p/v1/machines?past` */
export function sparklines(machine) {
  /** @type {number[][]} */
  const busy = machine?.past?.busy ?? [];
  const names = ['Processor', 'Memory', 'Disk', 'Graphics', 'Graphics memory'];
  const lines = [0, 3, 4, 1, 2].map((at) => sparkline(names[at], busy.map((one) => one[at]))).filter(Boolean);
  return html`<div class="sparks">${lines}</div>`;
}
