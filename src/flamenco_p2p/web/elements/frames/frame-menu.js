// @ts-check
/**
 * The context menu of a frame, or of all selected frames: opened by right click, long touch or the
 * menu key.
 *
 * Everything in it can also be done elsewhere on the page.
 */

import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { withQuery } from '../../lib/browser/route.js';
import { framesLabel, selectedFrames } from '../../lib/jobs/frame-selection.js';
import { shownFrame } from '../../lib/jobs/shown-frame.js';
import { NO, rangesText } from '../../lib/jobs/tasks.js';
import { thumbnailUrl } from './thumbnail.js';

const WIDE = 240, HIGH = 150; // approximate size in pixels

class FrameMenu extends Component {
  /** @type {number | null} */
  #frame = null;
  #position = { x: 0, y: 0 };
  #isOpening = false;
  /** Re-renders frames. @type {(frames: string) => unknown} */
  rerender = () => {};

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
    const box = event.target.getBoundingClientRect();
    const [x, y] = byKey ? [box.left, box.bottom] : [event.clientX, event.clientY];
    this.#position = { x: Math.max(0, Math.min(x, innerWidth - WIDE)), y: Math.max(0, Math.min(y, innerHeight - HIGH)) };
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
    const outputs = cachedGet(`/api/p2p/v1/jobs/${tasks.job}/outputs?after=${task}/&limit=100`, tasks.thumbnails.get(frame)).data?.outputs ?? [];
    const thumbnail = tasks.thumbnails.get(frame);
    const file = outputs.find((/** @type {any} */ one) => one.frame === frame)?.url ?? (thumbnail && thumbnailUrl(tasks.job, frame, thumbnail));
    const close = () => /** @type {HTMLElement} */ (this.firstElementChild).hidePopover();
    return html`<div popover class="menu" aria-label=${`Frame ${frame}`} .style="left: ${this.#position.x}px; top: ${this.#position.y}px"
      @click=${close} @toggle=${(/** @type {any} */ { newState }) => newState === 'closed' && ((this.#frame = null), this.redraw())}>
      <button autofocus @click=${() => this.rerender(rangesText(frames))}>Re-render ${framesLabel(frames)}</button>
      <a class="button" href=${withQuery({ tab: 'log', task: String(task), frame: null, attempt: null, line: null })}>Open log</a>
      <a class="button" ?hidden=${!file} href=${file ?? nothing} target="_blank" rel="noopener">Open picture</a>
    </div>`;
  }

  afterDraw() {
    if (this.#isOpening) /** @type {HTMLElement} */ (this.firstElementChild).showPopover();
    this.#isOpening = false;
  }
}

customElements.define('frame-menu', FrameMenu);
