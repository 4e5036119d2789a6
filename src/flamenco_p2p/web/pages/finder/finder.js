// @ts-check
/** The finder, opened with Ctrl K: type a few letters, press Enter, and it opens or does what was found. */

import { html, nothing } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { farmSettings } from '../../lib/farm/settings.js';
import { findResults } from './results.js';

/** @typedef {import('./results.js').Result} Result */

class FarmFinder extends Component {
  #text = '';
  #chosen = 0;
  /** @type {Result[]} */
  #results = [];
  /** The settings among which it has looked. @type {object[] | null} */
  #settings = null;
  /** What waits for an answer to its question. @type {{result: Result, question: string} | null} */
  #asked = null;

  get #dialog() {
    return /** @type {HTMLDialogElement} */ (this.querySelector('dialog'));
  }

  show() {
    if (this.#dialog.open) return;
    this.#find('');
    this.#dialog.showModal();
  }

  draw() {
    if (this.#dialog?.open && this.#settings !== farmSettings()) { // their descriptions have arrived
      this.#settings = farmSettings();
      if (!this.#asked) this.#results = findResults(this.#text);
    }
    const options = this.#asked
      ? [{ key: 'yes', kind: '', name: this.#asked.question.replace(/\?$/, '? Yes'), detail: '' }, { key: 'no', kind: '', name: 'No', detail: '' }]
      : this.#results;
    return html`<dialog class="finder-dialog" aria-label="Find and do" @click=${(/** @type {any} */ { target }) => target.localName === 'dialog' && target.close()}>
      <input type="text" data-quick role="combobox" aria-label="Find a job, frame, machine, setting or action" placeholder="Job, frame, machine, setting or action" autocomplete="off" spellcheck="false"
        aria-expanded="true" aria-controls="found" aria-activedescendant=${options.length ? `found-${this.#chosen}` : nothing} .value=${this.#text}
        @input=${(/** @type {any} */ { target }) => this.#find(target.value)} @keydown=${(/** @type {KeyboardEvent} */ event) => this.#press(event, options.length)}>
      <ul id="found" role="listbox" aria-label="Found">${options.map((one, at) => html`<li role="option" id=${`found-${at}`} aria-selected=${String(at === this.#chosen)}
        @click=${() => this.#run(at)}><span class="ellipsis">${one.name}</span> <span class="small dim ellipsis">${one.detail ?? ''}</span> <span class="small dim">${one.kind}</span></li>`)}</ul>
    </dialog>`;
  }

  afterDraw() {
    this.querySelector('[aria-selected="true"]')?.scrollIntoView({ block: 'nearest' });
  }

  /** @param {string} text */
  #find(text) {
    [this.#text, this.#chosen, this.#asked, this.#results] = [text, 0, null, findResults(text)];
    this.redraw();
  }

  /** @param {KeyboardEvent} event @param {number} count */
  #press(event, count) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && count) this.#chosen = (this.#chosen + step + count) % count;
    else if (event.key === 'Enter' && count) this.#run(this.#chosen);
    else return;
    event.preventDefault();
    this.redraw();
  }

  /** Do what was chosen; if work would be lost, ask first, with "No" chosen. @param {number} at */
  #run(at) {
    if (this.#asked) {
      const { result } = this.#asked;
      this.#dialog.close();
      if (at === 0) void result.run();
      return;
    }
    const result = this.#results[at];
    const question = result.confirm?.();
    if (question) {
      [this.#asked, this.#chosen] = [{ result, question }, 1];
      return this.redraw();
    }
    this.#dialog.close();
    void result.run();
  }
}

customElements.define('farm-finder', FarmFinder);
