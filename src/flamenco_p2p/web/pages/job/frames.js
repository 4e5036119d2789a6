// @ts-check
/** All frames of the open job as a contact sheet. Only visible rows are in the document. */

import { statusStyle, statusText } from '../../elements/status.js';
import { thumbnailUrl } from '../../elements/job-parts.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { framesLabel, readFrames, selectedFrames, selectionBy, showFrame, showSelection, shownFrame } from '../../lib/jobs/shown-frame.js';
import { NO, rangesText, taskId } from '../../lib/jobs/tasks.js';
import { frameProgress, workOn } from '../../lib/machines/machines.js';
import { cachedGet, polledGet } from '../../lib/farm/api.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { counted } from '../../lib/format.js';
import { menuPosition, openMenuAt } from '../../elements/action-button.js';
import { renderFrames } from './task.js';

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

/** A field that selects frames by their numbers, and shows which ones are selected. */
class FrameChoice extends Component {
  /** What is being typed; null: nothing. @type {string | null} */
  #typed = null;

  get topics() {
    return ['shown-frame', 'tasks'];
  }

  draw() {
    const isWrong = this.#typed !== null && !readFrames(this.#typed);
    return html`<label>Select frames <input autocomplete="off" spellcheck="false" placeholder="12, 40-45" aria-invalid=${isWrong ? 'true' : nothing}
      .value=${this.#typed ?? rangesText(selectedFrames())}
      @input=${(/** @type {any} */ { target }) => this.#type(target.value)} @blur=${() => ((this.#typed = null), this.redraw())}></label>`;
  }

  /** @param {string} text */
  #type(text) {
    this.#typed = text;
    showSelection(readFrames(text) ?? []);
    this.redraw();
  }
}

customElements.define('frame-choice', FrameChoice);

/* The frames that look wrong beside their neighbours, as the farm has found by itself. */

const MAX_SHOWN = 12;

/** Return why each suspicious frame is suspicious, for a component that is being drawn. @returns {Map<number, string>} */
export function suspiciousFrames() {
  const { tasks } = farm;
  if (!tasks?.thumbnails.size) return new Map();
  let times = 0; // changes with each thumbnail that is added or replaced
  for (const at of tasks.thumbnails.values()) times += at % 1e9;
  const version = `${times} ${farm.jobs.get(tasks.job)?.updated} ${farm.taskResets}`;
  const { data } = polledGet(`/api/p2p/v1/jobs/${tasks.job}/doubtful-frames`, version);
  return new Map((data?.frames ?? []).map((/** @type {{frame: number, fault: string}} */ { frame, fault }) => [frame, fault]));
}

class SuspiciousFrames extends Component {
  get topics() {
    return ['tasks', 'thumbnails', `jobs/${route.id}`];
  }

  draw() {
    const suspicious = suspiciousFrames();
    if (!suspicious.size) return '';
    const frames = [...suspicious.keys()];
    return html`<span>${counted(frames.length, 'frame')} ${frames.length === 1 ? 'looks' : 'look'} suspicious:</span>
      ${frames.slice(0, MAX_SHOWN).map((frame) => html`<button class="quiet" @click=${() => showFrame(frame)}>${frame} <span class="dim">${suspicious.get(frame)}</span></button>`)}
      <button @click=${() => rerender(rangesText(frames))}>Re-render ${framesLabel(frames)}</button>`;
  }
}

customElements.define('suspicious-frames', SuspiciousFrames);

/**
 * The context menu of a frame, or of all selected frames: opened by right click, long touch or the
 * menu key.
 *
 * Everything in it can also be done elsewhere on the page.
 */
class FrameMenu extends Component {
  /** @type {number | null} */
  #frame = null;
  #position = { x: 0, y: 0 };
  #isOpening = false;

  connectedCallback() {
    super.connectedCallback();
    this.listen(this.parentElement, 'contextmenu', this.#open);
  }

  #open = (/** @type {any} */ event) => {
    const button = event.target.closest('.sheet [data-frame]');
    const strip = event.target.closest('frame-strip');
    const byKey = event.button !== 2;
    const frame = button ? Number(button.dataset.frame) : byKey ? shownFrame().frame : strip?.frameAt(event.clientX);
    if ((!button && !strip) || frame === null || frame === undefined) return;
    event.preventDefault();
    this.#position = menuPosition(event);
    this.#frame = frame;
    this.#isOpening = true;
    this.redraw();
  };

  draw() {
    const { tasks } = farm;
    const frame = this.#frame;
    if (!tasks || frame === null) return '';
    const chosen = selectedFrames();
    const frames = chosen.includes(frame) ? chosen : [frame];
    const task = tasks.rows[tasks.frames.rows[tasks.indexOfFrame(frame)]]?.[NO];
    if (task === undefined) return '';
    const outputs = cachedGet(`/api/p2p/v1/jobs/${tasks.job}/outputs?after=${task}/&limit=100`, tasks.thumbnails.get(frame)).data?.outputs ?? [];
    const thumbnail = tasks.thumbnails.get(frame);
    const own = cachedGet(`/api/p2p/v1/tasks/${taskId(tasks.job, task)}/pictures?frame=${frame}`, thumbnail).data?.pictures[0]; // not a pass
    const file = outputs.find((/** @type {any} */ one) => one.frame === frame && own && one.path.endsWith(own.name))?.url ?? (thumbnail && thumbnailUrl(tasks.job, frame, thumbnail));
    const close = () => /** @type {HTMLElement} */ (this.firstElementChild).hidePopover();
    return html`<div popover class="menu" aria-label=${`Frame ${frame}`}
      @click=${close} @toggle=${(/** @type {any} */ { newState }) => newState === 'closed' && ((this.#frame = null), this.redraw())}>
      <button autofocus @click=${() => rerender(rangesText(frames))}>Re-render ${framesLabel(frames)}</button>
      <a class="button" href=${withQuery({ tab: 'log', task: String(task), frame: null, attempt: null, line: null })}>Open log</a>
      <a class="button" ?hidden=${!file} href=${file ?? nothing} target="_blank" rel="noopener">Open picture</a>
    </div>`;
  }

  afterDraw() {
    if (this.#isOpening) openMenuAt(/** @type {HTMLElement} */ (this.firstElementChild), this.#position);
    this.#isOpening = false;
  }
}

customElements.define('frame-menu', FrameMenu);

/** Re-render frames of the open job. @param {string} frames */
function rerender(frames) {
  const job = farm.jobs.get(route.id);
  return job && renderFrames(job, frames);
}
