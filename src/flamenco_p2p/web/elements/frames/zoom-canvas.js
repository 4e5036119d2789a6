// @ts-check
/**
 * A picture with zoom and pan, and another one left of a border. It sends `zoom` when that changes.
 *
 * All lengths are pixels of the screen, not of CSS, so that 100 % is exact on any display.
 */

import { Component } from '../../lib/component.js';
import { html } from '../../vendor/lit-html.js';

const MAX_ZOOM = 64;
const WHEEL_PER_DOUBLING = 300;

export class ZoomCanvas extends Component {
  zoom = 1;
  /** @type {{own?: ImageBitmap, other?: ImageBitmap, split: number}} */
  #shown = { split: 0 };
  /** The point of the picture in the middle, from 0 to 1. */
  centre = [0.5, 0.5];
  #size = [1, 1];
  /** @type {Map<number, PointerEvent>} */
  #pointers = new Map();

  /** @param {ImageBitmap | undefined} own @param {ImageBitmap | undefined} other @param {number} split from 0 to 1 */
  show(own, other, split) {
    const before = this.#shown;
    this.#shown = { own, other, split };
    if (own !== before.own || other !== before.other || split !== before.split) this.afterDraw();
  }

  connectedCallback() {
    super.connectedCallback();
    this.watchSize();
    this.listen(this, 'wheel', (event) => {
      event.preventDefault();
      this.zoomTo(this.zoom * 2 ** (-event.deltaY / WHEEL_PER_DOUBLING), event);
    });
    this.listen(this, 'dblclick', (event) => this.zoomTo(this.zoom === 1 ? this.fittingZoom : 1, event));
    this.listen(this, 'pointerdown', (event) => {
      if (event.button) return;
      this.setPointerCapture(event.pointerId);
      this.#pointers.set(event.pointerId, event);
    });
    this.listen(this, 'pointermove', (event) => this.#drag(event));
    this.listen(this, 'lostpointercapture', (event) => this.#pointers.delete(event.pointerId));
  }

  get #pictureSize() {
    return [this.#shown.own?.width || 1, this.#shown.own?.height || 1];
  }

  get fittingZoom() {
    return Math.min(...this.#pictureSize.map((length, axis) => this.#size[axis] / length));
  }

  /** @param {number} zoom @param {MouseEvent} [pointer] the point that stays in its place */
  zoomTo(zoom, pointer) {
    if (!this.#shown.own?.width) return;
    const [x, y] = pointer ? [pointer.offsetX - this.clientWidth / 2, pointer.offsetY - this.clientHeight / 2] : [0, 0];
    this.pan(-x, -y);
    this.zoom = Math.min(MAX_ZOOM, Math.max(zoom, Math.min(1, this.fittingZoom)));
    this.pan(x, y);
    this.dispatchEvent(new Event('zoom'));
  }

  /** Move the picture by pixels of CSS. @param {number[]} by */
  pan(...by) {
    if (!this.#shown.own?.width) return;
    this.centre = this.#pictureSize.map((length, axis) => this.centre[axis] - (by[axis] * devicePixelRatio) / (length * this.zoom));
    this.redraw();
  }

  /** One pointer pans, two pinch. @param {PointerEvent} event */
  #drag(event) {
    const before = this.#pointers.get(event.pointerId);
    if (!before) return;
    const second = [...this.#pointers.values()].find((one) => one !== before);
    this.#pointers.set(event.pointerId, event);
    if (!second) return this.pan(event.x - before.x, event.y - before.y);
    const distance = (/** @type {PointerEvent} */ { x, y }) => Math.hypot(x - second.x, y - second.y) || 1;
    this.zoomTo((this.zoom * distance(event)) / distance(before), second);
  }

  draw() {
    return html`<canvas></canvas>`;
  }

  afterDraw() {
    const canvas = this.querySelector('canvas');
    const context = canvas?.getContext('2d');
    if (!canvas || !context) return;
    this.#size = [this.clientWidth, this.clientHeight].map((length) => Math.round(length * devicePixelRatio));
    [canvas.width, canvas.height] = this.#size;
    [canvas.style.width, canvas.style.height] = this.#size.map((length) => `${length / devicePixelRatio}px`);
    const { own, other, split } = this.#shown;
    if (!own?.width) return;
    const [width, height] = this.#pictureSize.map((length) => length * this.zoom);
    const [left, top] = [width, height].map((length, axis) => {
      const margin = Math.min(0.5, this.#size[axis] / length / 2);
      this.centre[axis] = Math.min(1 - margin, Math.max(margin, this.centre[axis]));
      return Math.round(this.#size[axis] / 2 - this.centre[axis] * length);
    });
    context.imageSmoothingEnabled = this.zoom < 2 && this.zoom !== 1;
    context.imageSmoothingQuality = 'high';
    context.fillRect(left, top, width, height); // transparent is black, as in the previews
    context.drawImage(own, left, top, width, height);
    if (!other?.width) return;
    context.rect(0, 0, Math.round(canvas.width * split), canvas.height);
    context.clip();
    context.fillRect(left, top, width, height);
    const otherHeight = (other.height * width) / other.width;
    context.drawImage(other, left, Math.round(top + (height - otherHeight) / 2), width, otherHeight);
  }
}

customElements.define('zoom-canvas', ZoomCanvas);
