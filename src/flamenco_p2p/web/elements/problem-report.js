// @ts-check
/** "Report a problem": the node tests its machine, and the report is shown and saved. Nothing is sent. */

import { isOnNodesMachine } from '../lib/browser/route.js';
import { Component } from '../lib/component.js';
import { copyText } from '../lib/farm/actions.js';
import { get, request } from '../lib/farm/api.js';
import { html } from '../vendor/lit-html.js';

/** @typedef {{is_running?: boolean, step?: string, text?: string, file?: string}} Report */

const PATH = '/api/p2p/v1/node/report';
const POLL_MS = 500;

export const reportButton = () => html`<button @click=${openReport}>Report a problem</button>`;

export const openReport = () => /** @type {ProblemReport} */ (document.querySelector('problem-report')).show();

class ProblemReport extends Component {
  /** @type {Report} */
  #report = {};
  #error = '';

  draw() {
    return html`<dialog class="report" aria-label="Report a problem">
      <form method="dialog"><h2>Report a problem</h2>${this.#content()}</form>
    </dialog>`;
  }

  #content() {
    const { is_running: isRunning, step, text } = this.#report;
    const close = html`<button>Close</button>`;
    if (!isOnNodesMachine) {
      return html`<p>A report is made on the machine that has the problem. There, press <strong>Report a Problem</strong> in Blender’s panel, or in the menu of its own page.</p>${close}`;
    }
    if (this.#error) return html`<p class="fails" role="alert">${this.#error}</p>${close}`;
    if (isRunning) {
      return html`<p>This machine renders three test frames and checks its network. That takes a minute or two.</p>
        <p class="dim" role="status">${step}</p>${close}`;
    }
    if (!text) return '';
    return html`<p role="status">The report is saved with your downloads. Nothing was sent. Send the file to whoever looks after your farm, or open an issue on the website where you got this program. Say what you did.</p>
      <pre tabindex="0" aria-label="The report">${text}</pre>
      <p class="actions"><button type="button" @click=${() => save(this.#report)}>Save again</button>
        <button type="button" @click=${() => copyText(text, 'The report is copied.')}>Copy</button> ${close}</p>`;
  }

  async show() {
    this.#open();
    if (!isOnNodesMachine || this.#report.is_running) return;
    this.#error = '';
    this.#set({ is_running: true });
    try {
      this.#set(await request('POST', PATH));
      while (this.#report.is_running) {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
        this.#set(await get(PATH));
      }
      if (!this.#report.text) throw new Error('The node has restarted meanwhile. Try again.');
      save(this.#report);
    } catch (error) {
      this.#error = /** @type {Error} */ (error).message;
      this.#set({});
    }
    this.#open(); // it may have been closed while the test ran
  }

  /** @param {Report} report */
  #set(report) {
    this.#report = report;
    this.redraw();
  }

  #open() {
    const dialog = /** @type {HTMLDialogElement} */ (this.querySelector('dialog'));
    if (!dialog.open) dialog.showModal();
  }
}

/** @param {Report} report */
function save({ text = '', file = '' }) {
  const href = URL.createObjectURL(new Blob([text], { type: 'text/plain;charset=utf-8' }));
  Object.assign(document.createElement('a'), { href, download: file }).click();
}

customElements.define('problem-report', ProblemReport);
