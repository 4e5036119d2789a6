// @ts-check
/** All frames of the open job as a contact sheet. Only visible rows are in the document. */

import { statusStyle, statusText } from '../../elements/status.js';
import { suspiciousFrames } from '../../elements/frames/suspicious-frames.js';
import { thumbnailUrl } from '../../elements/frames/thumbnail.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { selectedFrames } from '../../lib/jobs/frame-selection.js';
import { selectionBy, showFrame, shownFrame } from '../../lib/jobs/shown-frame.js';
import { NO, taskId } from '../../lib/jobs/tasks.js';
import { frameProgress, workOn } from '../../lib/machines/machines.js';

const WIDE = 168; // least width of a frame, in pixels
const GAP = 8;
const CAPTION = 20;

class JobFrames extends Component {
  /** @type {Element | null} */
  #pane = null;

  get topics() {
    return ['tasks', 'work', 'thumbnails', 'shown-frame', 'route'];
  }

  connectedCallback() {
    this.#pane = this.closest('job-view');
    super.connectedCallback();
    this.watchSize();
    this.listen(this.#pane, 'scroll', () => this.redraw());
  }

  /** Where a range begins that is selected with the mouse; touches scroll the page. @type {number | null} */
  #rangeStart = null;
  #isDragging = false;
  #startRange = (/** @type {any} */ event) => {
    const frame = event.target.closest('[data-frame]')?.dataset.frame;
    this.#rangeStart = frame === undefined || event.button || event.pointerType === 'touch' || selectionBy(event) === 'range' ? null : Number(frame);
    this.#isDragging = false;
  };
  #extendRange = (/** @type {any} */ event) => {
    const frame = Number(event.target.closest('[data-frame]')?.dataset.frame ?? NaN);
    if (!(event.buttons & 1) || this.#rangeStart === null || Number.isNaN(frame)) return;
    if (!this.#isDragging && frame === this.#rangeStart) return;
    if (!this.#isDragging) showFrame(this.#rangeStart, selectionBy(event));
    this.#isDragging = true;
    showFrame(frame, 'range');
  };

  draw() {
    const tasks = farm.tasks;
    if (!tasks) return '';
    const { frames } = tasks.frames;
    if (!frames.length) return tasks.isComplete ? html`<p class="nothing">This job has no separate frames.</p>` : '';
    const width = this.clientWidth || 600;
    const columns = Math.max(2, Math.floor((width + GAP) / (WIDE + GAP)));
    const wide = (width - GAP * (columns - 1)) / columns;
    const high = (wide * 9) / 16 + CAPTION + GAP;
    const above = this.#pane ? this.#pane.getBoundingClientRect().top - this.getBoundingClientRect().top : 0;
    const first = Math.max(0, Math.floor(above / high) - 1) * columns;
    const last = (Math.ceil((above + (this.#pane?.clientHeight ?? 800)) / high) + 2) * columns; // two rows more, so that their pictures are there in time
    const visible = Array.from(frames.subarray(first, last), (frame, at) => ({ frame, at: first + at }));
    const here = shownFrame().frame;
    const chosen = new Set(selectedFrames());
    const suspicious = suspiciousFrames();
    return html`<div class="sheet" role="group" aria-label="All frames" @pointerdown=${this.#startRange} @pointerover=${this.#extendRange}
      .style="height: ${Math.ceil(frames.length / columns) * high}px">
      ${repeat(
        visible,
        ({ frame }) => frame,
        ({ frame, at }) => {
          const status = tasks.statusAt(at);
          const thumbnail = tasks.thumbnails.get(frame);
          const style = statusStyle(status);
          const why = suspicious.get(frame);
          return html`<button class=${`frame ${style.tone}`} data-status=${status} data-frame=${frame} ?data-suspicious=${why}
            aria-pressed=${String(frame === here || chosen.has(frame))} title=${why ? `Suspicious: ${why}` : nothing}
            aria-label=${`Frame ${frame}, ${statusText(status)}${why ? `, suspicious: ${why}` : ''}`} @click=${(/** @type {MouseEvent} */ event) => showFrame(frame, selectionBy(event))}
            .style="width: ${wide}px; height: ${high - GAP}px;
            transform: translate(${(at % columns) * (wide + GAP)}px, ${Math.floor(at / columns) * high}px)">
            <span class="picture" .style="--rendered: ${status === 'active' ? 100 * (doneOf(tasks, at) ?? 0) : 0}%">${thumbnail ? html`<img src=${thumbnailUrl(tasks.job, frame, thumbnail)} alt="" loading="lazy" decoding="async" draggable="false">` : style.mark}</span>
            <span class="caption">${frame}</span></button>`;
        },
      )}
    </div>`;
  }
}
/** Return which part of a frame is rendered. @param {import('../../lib/jobs/tasks.js').Tasks} tasks @param {number} at its index */
const doneOf = (tasks, at) => frameProgress(workOn(taskId(tasks.job, tasks.rows[tasks.frames.rows[at]][NO])))?.done;

customElements.define('job-frames', JobFrames);
