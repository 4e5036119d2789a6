// @ts-check
/** A field that selects frames by their numbers, and shows which ones are selected. */

import { html, nothing } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { readFrames, selectedFrames } from '../../lib/jobs/frame-selection.js';
import { showSelection } from '../../lib/jobs/shown-frame.js';
import { rangesText } from '../../lib/jobs/tasks.js';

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
