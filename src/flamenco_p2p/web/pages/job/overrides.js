// @ts-check
/** The values with which a job is rendered instead of those in its file, one in each line. */

import { saveBar, saveOnSubmit } from '../../elements/unsaved.js';
import { Draft } from '../../lib/browser/drafts.js';
import { html } from '../../vendor/lit-html.js';
import { setOverrides } from '../../lib/jobs/jobs.js';
import { Component } from '../../lib/component.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** A name may have “=” within brackets. */
const LINE = /^((?:[^=["]|\[[^\]]*\])+)=(.*)$/;

/** @param {unknown} value */
const asText = (value) => (typeof value === 'string' && typeof parse(value) === 'string' ? value : JSON.stringify(value));

/** Return a typed value: a number, true, a list, or else the text itself. @param {string} text */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** @param {Record<string, unknown>} overrides */
const asLines = (overrides) => Object.entries(overrides).map(([name, value]) => `${name}=${asText(value)}`).join('\n');

/** The farm names the mistake in a line that is no override. @param {string} text */
const fromLines = (text) =>
  Object.fromEntries(text.split('\n').map((line) => line.trim()).filter(Boolean).map((line) => {
    const [, name, value] = line.match(LINE) ?? ['', line, ''];
    return [name.trim(), parse(value.trim())];
  }));

class JobOverrides extends Component {
  /** @type {Job | undefined} */
  #job;
  #draft = new Draft(this, async () => (await setOverrides(/** @type {Job} */ (this.#job), fromLines(this.#draft.get('lines', '')))).length > 0);

  /** @param {Job} job */
  set job(job) {
    this.#job = job;
    this.redraw();
  }

  draw() {
    const saved = asLines(this.#job?.overrides ?? {});
    const text = this.#draft.get('lines', saved);
    return html`<form class="overrides" @submit=${saveOnSubmit(this.#draft)}>
      <textarea aria-label="Overrides" rows=${Math.max(1, text.split('\n').length)} spellcheck="false" placeholder="samples=64"
        title="Values to render with instead of those in the file, one in each line: samples, size, device, camera, view_layers, engine, or a property’s path such as cycles.max_bounces. Finished frames stay as they are."
        .value=${text} @input=${(/** @type {any} */ event) => this.#draft.set('lines', event.target.value, saved)}></textarea>
      ${this.#draft.isEmpty ? '' : saveBar(this.#draft)}</form>`;
  }
}
customElements.define('job-overrides', JobOverrides);
