// @ts-check
/**
 * Job types for their authors: the list with errors, and a test that shows a script's tasks without
 * submitting a job.
 */

import { cachedGet, refetch, request } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { counted } from '../../lib/format.js';

const PATH = '/api/p2p/v1/job-types';

class FarmJobTypes extends Component {
  #open = '';
  /** @type {any} */
  #result = null;

  connectedCallback() {
    refetch(PATH);
    super.connectedCallback();
  }

  draw() {
    const { data, error } = cachedGet(PATH);
    return html`<p class="dim">The scripts are in the folder <code>job-types</code> of the data folder, on each machine that can become the manager. They are read anew at every use.</p>
      ${error ? html`<p role="alert">${error}</p>` : ''}
      <ul class="rows">${repeat(data?.job_types ?? [], (/** @type {any} */ one) => one.name, (/** @type {any} */ one) => html`<li>
        <span><strong>${one.label || one.name}</strong> <span class="small dim">${one.description ?? ''}</span>
          ${one.problem ? html`<p class="fails small">${one.problem}</p>` : ''}</span>
        <button ?hidden=${Boolean(one.problem)} aria-expanded=${String(one.name === this.#open)} @click=${() => {
          this.#open = one.name === this.#open ? '' : one.name;
          this.#result = null;
          this.redraw();
        }}>Test</button></li>`)}</ul>
      <button @click=${() => refetch(PATH)}>Refresh</button>
      ${this.#open ? this.#testForm() : ''}`;
  }

  #testForm() {
    const example = [...farm.jobs.values()].reverse().find((job) => job.type === this.#open);
    const settings = example ? example.settings : { frames: '1-10' };
    return html`<form class="trial" @submit=${(/** @type {any} */ event) => this.#runTest(event)}>
        <label>Settings of the job${example ? html`, copied from “${example.name}”` : ''}
          <textarea name="settings" rows="10" spellcheck="false" .value=${JSON.stringify(settings, null, 2)}></textarea></label>
        <p><button class="primary">Show its tasks</button></p>
      </form>
      <div aria-live="polite">${this.#result === null ? '' : typeof this.#result === 'string'
        ? html`<p class="fails">${this.#result}</p>`
        : html`<p>${counted(this.#result.total, 'task')}</p>${this.#result.warnings.map((/** @type {string} */ one) => html`<p class="warns small">${one}</p>`)}
            <ol class="made">${this.#result.tasks.map((/** @type {any} */ task) => html`<li><details><summary>${task.name} <span class="dim small">${task.type}${
              task.after.length ? `, after ${counted(task.after.length, 'other')}` : ''}</span></summary>
              <pre>${JSON.stringify(task.commands, null, 2)}</pre></details></li>`)}</ol>`}</div>`;
  }

  /** @param {SubmitEvent} event */
  async #runTest(event) {
    event.preventDefault();
    const text = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('settings'));
    try {
      this.#result = await request('POST', `${PATH}/${this.#open}/try`, { settings: JSON.parse(text.trim()) }); // also removes a byte-order mark
    } catch (error) {
      this.#result = /** @type {Error} */ (error).message;
    }
    this.redraw();
  }
}

customElements.define('farm-job-types', FarmJobTypes);
