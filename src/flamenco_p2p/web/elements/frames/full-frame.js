// @ts-check
/** The shown frame from its own file, over the whole window. `frame-view` says what to show. */

import './zoom-canvas.js';
import { route } from '../../lib/browser/route.js';
import { Component } from '../../lib/component.js';
import { html } from '../../vendor/lit-html.js';
import { FullPicture, kindOf, shortName } from '../../lib/jobs/full-picture.js';
import { showFrame, shownFrame, stepWithKeys } from '../../lib/jobs/shown-frame.js';

/**
 * @typedef {import('../../lib/jobs/full-picture.js').Source} Source
 * @typedef {{name: string, frame: number | null, own: Source | null, other: Source | null, note: string, comparison: unknown}} Subject
 * @typedef {{target: HTMLInputElement}} Input
 */

const PAN_PX = 120;
/** @type {Record<string, number[]>} */
const PANS = { ArrowLeft: [PAN_PX, 0], ArrowRight: [-PAN_PX, 0], ArrowUp: [0, PAN_PX], ArrowDown: [0, -PAN_PX] };

export class FullFrame extends Component {
  /** @type {Subject | null} */
  #subject = null;
  #own = new FullPicture(() => this.redraw());
  #other = new FullPicture(() => this.redraw());
  #choice = { file: '', pass: '', exposure: 0 };
  /** Follows its slider; `#choice` waits until that is released. */
  #exposure = 0;
  #split = 50; // percent
  /** Where to begin, as `centre` of the canvas; null while it is closed. @type {number[] | null} */
  #openedAt = null;
  #job = '';

  /** @param {Subject} subject */
  update(subject) {
    this.#subject = subject;
    if (!this.#openedAt) return;
    if (route.id === this.#job) this.redraw();
    else this.#close();
  }

  /** @param {number[]} centre */
  open(centre) {
    if (!this.#openedAt) history.pushState(null, ''); // for Back, which closes it
    if (route.id !== this.#job) [this.#choice, this.#exposure] = [{ file: '', pass: '', exposure: 0 }, 0];
    [this.#openedAt, this.#job] = [centre, route.id];
    this.redraw();
  }

  connectedCallback() {
    super.connectedCallback();
    this.listen(window, 'popstate', () => {
      if (!this.#openedAt) return;
      const frame = this.#subject?.frame ?? null;
      if (route.id === this.#job && frame !== shownFrame().frame) showFrame(frame);
      this.#close();
    });
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    this.#close();
  }

  #close() {
    this.#openedAt = null;
    for (const picture of [this.#own, this.#other]) picture.show(null, this.#choice);
    this.redraw();
  }

  get #canvas() {
    return /** @type {import('./zoom-canvas.js').ZoomCanvas | null} */ (this.querySelector('zoom-canvas'));
  }

  draw() {
    if (!this.#openedAt || !this.#subject) return '';
    const { name, frame, own, other, note, comparison } = this.#subject;
    this.#own.show(own, this.#choice);
    const { bitmap, file, view, pass = '' } = this.#own.loaded;
    this.#other.show(other, { ...this.#choice, pass: this.#choice.pass || pass });
    const isLoading = this.#own.isLoading || this.#other.isLoading;
    const facts = [name, file && `${bitmap?.width} × ${bitmap?.height}`, file?.name.split('.').at(-1)?.toUpperCase(), view];
    return html`<dialog class="full-frame" aria-label="Frame in full size" aria-busy=${String(isLoading)} @close=${() => this.#openedAt && history.back()}
        @keydown=${(/** @type {KeyboardEvent} */ event) => this.#onKey(event)}>
      <div class="viewport" .style="--wiped: ${this.#split}%">
        <zoom-canvas role="img" tabindex="0" aria-label=${`Frame ${frame}: + and - zoom, arrow keys step, and pan with Shift`} @zoom=${() => this.redraw()}></zoom-canvas>
        ${other ? html`<input class="wipe" type="range" step="any" aria-label="Border between the jobs" .value=${String(this.#split)}
          @input=${(/** @type {Input} */ { target }) => this.#moveSplit(target.valueAsNumber)}>
          <span class="job-label">Other job</span><span class="job-label own">This job</span>` : ''}
        <p role="status" ?hidden=${!isLoading && !note && !this.#warning()}>${isLoading ? 'Loading…' : `${note} ${this.#warning()}`}</p>
      </div>
      <div class="toolbar">
        <div class="subject"><strong>Frame ${frame}</strong><span class="small dim ellipsis">${facts.filter(Boolean).join(' · ')}</span></div>
        ${this.#choices()}
        <div>${comparison}</div>
        ${this.#zoomButtons()}
        <button title="Close (Esc)" @click=${() => this.querySelector('dialog')?.close()}>Close</button>
      </div>
    </dialog>`;
  }

  afterDraw() {
    const [dialog, canvas] = [this.querySelector('dialog'), this.#canvas];
    if (!dialog || !canvas || !this.#openedAt) return;
    if (!dialog.dataset.opened) {
      dialog.dataset.opened = 'true'; // `open` ends before the event `close` arrives
      dialog.showModal();
      canvas.centre = this.#openedAt;
    }
    canvas.show(this.#own.loaded.bitmap, this.#other.loaded.bitmap, this.#split / 100);
  }

  /** Return why the picture is not what people take it for, if that is so. */
  #warning() {
    const [own, other] = [this.#own.loaded, this.#other.loaded];
    if (own.error) return `${own.bitmap ? 'This is only the preview. ' : ''}${own.error}`;
    if (other.error) return `The other job shows only its preview. ${other.error}`;
    if (own.file?.changed) return 'The file was changed after this job, perhaps by a later one.';
    if (other.file?.changed) return 'The other job’s file was changed later, perhaps by this one.';
    if (own.note || other.note) return own.note || `The other job: ${other.note}`;
    if (!other.file) return '';
    if (own.file?.version === other.file.version) return 'Both jobs have the same file.';
    if (own.pass !== other.pass) return `The other job shows ${other.pass ?? 'its image as it was saved'}.`;
    return own.bitmap?.width === other.bitmap?.width ? '' : `The other job is scaled from ${other.bitmap?.width} × ${other.bitmap?.height}.`;
  }

  #choices() {
    const { files, file, passes, pass } = this.#own.loaded;
    const chosen = this.#own.isLoading ? this.#choice : null;
    return html`${files.length > 1 ? html`<select aria-label="File" @change=${(/** @type {Input} */ { target }) => this.#choose({ file: target.value })}>
        ${files.map((one) => html`<option value=${kindOf(one)} .selected=${kindOf(one) === (chosen?.file || kindOf(file ?? files[0]))}>${shortName(one, files)}</option>`)}</select>` : ''}
      ${passes ? html`<select aria-label="Pass" @change=${(/** @type {Input} */ { target }) => this.#choose({ pass: target.value })}>
        ${passes.map((one) => html`<option value=${one} .selected=${one === (chosen?.pass || pass)}>${one}</option>`)}</select>
        <label class="small">Exposure <input type="range" min="-8" max="8" step="0.5" .value=${String(this.#exposure)}
          @input=${(/** @type {Input} */ { target }) => this.#slide(target.valueAsNumber)} @change=${() => this.#choose({ exposure: this.#exposure })}>
          <span class="number" aria-hidden="true">${this.#exposure > 0 ? '+' : ''}${this.#exposure.toFixed(1)}</span></label>` : ''}`;
  }

  #zoomButtons() {
    const button = (/** @type {string} */ key, /** @type {string} */ text, name = text) =>
      html`<button class="quiet" data-quick aria-label=${name} title=${`${name} (${key})`} @click=${() => this.#zoom(key)}>${text}</button>`;
    return html`<div role="group" aria-label="Zoom">${button('-', '−', 'Zoom out')}<span class="number small">${Math.round(100 * (this.#canvas?.zoom ?? 1))} %</span>
      ${button('+', '+', 'Zoom in')}${button('0', 'Fit')}${button('1', '1:1')}</div>`;
  }

  /** @param {Partial<import('../../lib/jobs/full-picture.js').Choice>} change */
  #choose(change) {
    this.#choice = { ...this.#choice, ...change };
    this.redraw();
  }

  /** @param {number} exposure */
  #slide(exposure) {
    this.#exposure = exposure;
    this.redraw();
  }

  /** @param {number} split */
  #moveSplit(split) {
    this.#split = split;
    this.redraw();
  }

  /** @param {string} key */
  #zoom(key) {
    const canvas = this.#canvas;
    if (!canvas) return;
    const [lower, higher] = [Math.ceil(Math.log2(canvas.zoom)) - 1, Math.floor(Math.log2(canvas.zoom)) + 1];
    const zoom = { '-': 2 ** lower, '+': 2 ** higher, '=': 2 ** higher, 0: canvas.fittingZoom, 1: 1 }[key];
    if (zoom) canvas.zoomTo(zoom);
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    event.stopPropagation(); // the page's shortcuts would act on what is hidden
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    this.#zoom(event.key);
    if (/** @type {Element} */ (event.target).matches('input, select')) return;
    if (!event.shiftKey) stepWithKeys(event);
    else if (event.key in PANS) this.#canvas?.pan(...PANS[event.key]);
  }
}

customElements.define('full-frame', FullFrame);
