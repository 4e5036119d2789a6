// @ts-check
/**
 * Base class of all elements of the page: draws itself again when one of its topics changes.
 *
 * `topics` lists what it shows, and `draw` returns a lit-html template. Requests made while drawing
 * (farm/api.js) are followed, too.
 */

import { html, render } from '../vendor/lit-html.js';
import { onNextFrame, subscribe } from './farm/topics.js';

/** The topics of the component that is being drawn. @type {Set<string> | null} */
let drawnTopics = null;

/** Also draw the present component again when this topic changes. @param {string} topic */
export const followTopic = (topic) => void drawnTopics?.add(topic);

export class Component extends HTMLElement {
  /** @type {() => void} */
  #unsubscribe = () => {};
  #topicsKey = '';
  /** What ends when it leaves the page. @type {(() => void)[]} */
  #endings = [];

  /** The topics that it shows. @returns {string[]} */
  get topics() {
    return [];
  }

  /** Return its content. @returns {unknown} */
  draw() {
    return null;
  }

  /** Called after drawing, for content that is no markup, such as a canvas. */
  afterDraw() {}

  #update = () => {
    if (!this.isConnected) return;
    const outerTopics = drawnTopics;
    const ownTopics = (drawnTopics = new Set(this.topics));
    try {
      render(this.draw(), this);
    } finally {
      drawnTopics = outerTopics;
    }
    this.#subscribe([...ownTopics]);
    this.afterDraw();
  };

  /** @param {string[]} topics */
  #subscribe(topics) {
    const text = topics.join('\n');
    if (text === this.#topicsKey) return;
    this.#unsubscribe();
    this.#unsubscribe = subscribe(topics, this.#update);
    this.#topicsKey = text;
  }

  connectedCallback() {
    this.#update();
  }

  disconnectedCallback() {
    this.#unsubscribe();
    this.#topicsKey = '';
    for (const end of this.#endings.splice(0)) end();
  }

  /** Handle events until it leaves the page. @param {EventTarget | null} target @param {string} type @param {(event: any) => unknown} listener */
  listen(target, type, listener) {
    target?.addEventListener(type, listener);
    this.#endings.push(() => target?.removeEventListener(type, listener));
  }

  /** Report its first size, and each new one, until it leaves the page. @param {(box: DOMRectReadOnly) => void} report */
  watchSize(report = () => this.redraw()) {
    const observer = new ResizeObserver(([{ contentRect }]) => report(contentRect));
    observer.observe(this);
    this.#endings.push(() => observer.disconnect());
  }

  /** Repeat an action until it leaves the page. @param {number} interval_ms @param {() => void} action */
  repeat(interval_ms, action) {
    const timer = setInterval(action, interval_ms);
    this.#endings.push(() => clearInterval(timer));
  }

  /** Draw again with the next frame. */
  redraw() {
    onNextFrame(this.#update);
  }
}

/** Return a sentence of the farm, with what stands between backticks as code; other values as they are. @param {unknown} text */
export const withCode = (text) =>
  typeof text !== 'string' ? text : text.split(/`([^`]+)`/).map((part, at) => (at % 2 ? html`<code>${part}</code>` : part));

/** Return an entry of a `<dl>`. @param {string} name @param {unknown} value */
export const row = (name, value) => html`<dt>${name}</dt><dd>${value}</dd>`;
