// @ts-check
/** All frames of the open job as a contact sheet. Only visible rows are in the document. */

import { statusStyle, statusText } from '../../elements/status.js';
import { thumbnailUrl } from '../../elements/job-parts.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { readFrames, selectedFrames, selectionBy, showFrame, showSelection, shownFrame } from '../../lib/jobs/shown-frame.js';
import { NO, rangesText, taskId } from '../../lib/jobs/tasks.js';
import { frameProgress, workOn } from '../../lib/machines/machines.js';
import { cachedGet, polledGet } from '../../lib/farm/api.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { counted } from '../../lib/format.js';
import { openMenu } from '../../elements/menu.js';
import { frameActions, outOfDateFrames } from './changes.js';
import { retouchedFrames } from './folder.js';
import { keptFrom } from './task.js';

const WIDE = 190; // least width of a frame, in pixels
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
    this.listen(this.parentElement, 'contextmenu', openFrameMenu);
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
    const [suspicious, isOutOfDate, isRetouched] = [suspiciousFrames(), outOfDateFrames(), retouchedFrames()];
    return html`${suspiciousLine(suspicious)}<div class="sheet" role="group" aria-label="All frames" @pointerdown=${this.#startRange} @pointerover=${this.#extendRange}
      .style="height: ${Math.ceil(frames.length / columns) * high}px">
      ${repeat(
        visible,
        ({ frame }) => frame,
        ({ frame, at }) => {
          const status = tasks.statusAt(at);
          const thumbnail = tasks.thumbnails.get(frame);
          const style = statusStyle(status);
          const [why, kept] = [suspicious.get(frame), keptFrom(frame)?.name];
          return html`<button class=${`frame ${style.tone}`} data-status=${status} data-frame=${frame} ?data-suspicious=${why}
            aria-pressed=${String(frame === here || chosen.has(frame))} title=${why ? `Suspicious: ${why}` : nothing}
            aria-label=${`Frame ${frame}, ${statusText(status)}${why ? `, suspicious: ${why}` : ''}${kept ? `, kept from ${kept}` : ''}${isOutOfDate(frame) ? ', out of date' : ''}${isRetouched(frame) ? ', retouched' : ''}`} @click=${(/** @type {MouseEvent} */ event) => showFrame(frame, selectionBy(event))}
            .style="width: ${wide}px; height: ${high - GAP}px;
            transform: translate(${(at % columns) * (wide + GAP)}px, ${Math.floor(at / columns) * high}px)">
            <span class="picture" .style="--rendered: ${status === 'active' ? 100 * (doneOf(tasks, at) ?? 0) : 0}%">${thumbnail ? html`<img src=${thumbnailUrl(tasks.job, frame, thumbnail)} alt="" loading="lazy" decoding="async" draggable="false">` : style.mark}</span>
            <span class="caption ellipsis">${frame}${isRetouched(frame) ? html` · <strong>retouched in the folder</strong>` : ''}${isOutOfDate(frame) ? html` · <span class="warns">out of date</span>` : kept ? ` · from ${kept}` : ''}</span></button>`;
        },
      )}
    </div>`;
  }
}
/** Return which part of a frame is rendered. @param {import('../../lib/jobs/tasks.js').Tasks} tasks @param {number} at its index */
const doneOf = (tasks, at) => frameProgress(workOn(taskId(tasks.job, tasks.rows[tasks.frames.rows[at]][NO])))?.done;

customElements.define('job-frames', JobFrames);

/** The bar of the selected frames: a field with their numbers, and the ways to render them again. */
class FrameSelection extends Component {
  /** What is being typed; null: nothing. @type {string | null} */
  #typed = null;

  get topics() {
    return ['route', 'shown-frame', 'tasks'];
  }

  draw() {
    const [{ frame, followsNewest }, chosen] = [shownFrame(), selectedFrames()];
    const frames = chosen.length || this.#typed !== null || frame === null ? chosen : [frame];
    return followsNewest && !chosen.length ? '' : html`<div class="bulk-actions" role="toolbar" aria-label="Selected frames">
      <label>Frames <input aria-label="Select frames" autocomplete="off" spellcheck="false" size="12" placeholder="12, 40-45" .value=${this.#typed ?? rangesText(frames)}
        aria-invalid=${this.#typed && !readFrames(this.#typed) ? 'true' : nothing}
        @input=${(/** @type {any} */ { target }) => showSelection(readFrames((this.#typed = target.value)) ?? [])} @blur=${() => ((this.#typed = null), this.redraw())}></label>
      ${frameButtons(frames)}<button class="quiet" @click=${() => showFrame(null)}>Clear selection</button></div>`;
  }
}

customElements.define('frame-selection', FrameSelection);

/** @param {number[]} frames of the open job */
function frameButtons(frames) {
  const job = farm.jobs.get(route.id);
  return job && frameActions(job, frames).map(({ name, run }, at, all) => html`<button class=${all[at + 1] ? 'primary' : nothing} @click=${run}>${name}</button>`);
}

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

/** @param {Map<number, string>} suspicious */
function suspiciousLine(suspicious) {
  const frames = [...suspicious.keys()];
  return frames.length ? html`<p class="tools small suspicious"><span>${counted(frames.length, 'frame')} ${frames.length === 1 ? 'looks' : 'look'} suspicious:</span>
    ${frames.slice(0, MAX_SHOWN).map((frame) => html`<button class="quiet" @click=${() => showFrame(frame)}>${frame} <span class="dim">${suspicious.get(frame)}</span></button>`)}
    <button @click=${() => showSelection(frames)}>Select</button></p>` : '';
}

/** Open the context menu of a frame, or of all selected frames. Everything in it can also be done elsewhere on the page. @param {any} event */
function openFrameMenu(event) {
  const [button, strip] = ['.sheet [data-frame]', 'frame-strip'].map((selector) => event.target.closest(selector));
  const frame = button ? Number(button.dataset.frame) : strip && (event.button === 2 ? strip.frameAt(event.clientX) : shownFrame().frame);
  if (frame !== null) openMenu(event, `Frame ${frame}`, () => frameMenu(frame));
}

/** @param {number} frame */
function frameMenu(frame) {
  const [{ tasks }, chosen] = [farm, selectedFrames()];
  const task = tasks?.rows[tasks.frames.rows[tasks.indexOfFrame(frame)]]?.[NO];
  if (!tasks || task === undefined) return '';
  const thumbnail = tasks.thumbnails.get(frame);
  const outputs = cachedGet(`/api/p2p/v1/jobs/${tasks.job}/outputs?after=${task}/&limit=100`, thumbnail).data?.outputs ?? [];
  const own = cachedGet(`/api/p2p/v1/tasks/${taskId(tasks.job, task)}/pictures?frame=${frame}`, thumbnail).data?.pictures[0]; // not a pass
  const file = outputs.find((/** @type {any} */ one) => one.frame === frame && own && one.path.endsWith(own.name))?.url ?? (thumbnail && thumbnailUrl(tasks.job, frame, thumbnail));
  return html`${frameButtons(chosen.includes(frame) ? chosen : [frame])}
    <a class="button" href=${withQuery({ tab: 'log', task: String(task), frame: null, attempt: null, line: null })}>Open log</a>
    <a class="button" ?hidden=${!file} href=${file ?? nothing} target="_blank" rel="noopener">Open picture</a>`;
}
