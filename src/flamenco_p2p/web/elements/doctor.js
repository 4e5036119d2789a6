// @ts-check
/** A button that runs a machine's doctor, and the problems found, each with its remedy. */

import { request } from '../lib/farm/api.js';
import { html } from '../vendor/lit-html.js';
import { Component, withCode } from '../lib/component.js';
import { counted } from '../lib/format.js';
import { chip } from './status.js';

/** @typedef {{name: string, verdict: string, finding: string, remedy?: string}} Finding */

/** @type {Record<string, string>} */
const MARKS = { problem: 'failed', warning: 'soft-failed' };

class MachineDoctor extends Component {
  #node = '';
  #isRunning = false;
  #error = '';
  /** @type {Finding[] | null} */
  #findings = null;

  /** The id of the machine's node. @param {string} node */
  set node(node) {
    if (node === this.#node) return;
    this.#node = node;
    this.#findings = null;
    this.#error = '';
    this.redraw();
  }

  draw() {
    const problems = (this.#findings ?? []).filter(({ verdict }) => verdict !== 'ok');
    const passed = (this.#findings?.length ?? 0) - problems.length;
    return html`<p><button title="Checks its network, firewall, disk and clock; contacts only the farm’s own machines" ?disabled=${this.#isRunning} @click=${() => this.#check()}>${this.#isRunning ? 'Running…' : 'Run diagnostics'}</button>
        <span class="dim" role="status">${this.#findings ? (problems.length ? '' : `${counted(passed, 'check')} passed.`) : ''}</span></p>
      ${this.#error ? html`<p class="fails" role="alert">${this.#error}</p>` : ''}
      <ul class="findings">${problems.sort((a, b) => a.verdict.localeCompare(b.verdict)).map((one) => html`<li>${chip(MARKS[one.verdict], one.verdict)}
        <div>${withCode(one.finding)}<p class="dim">${withCode(one.remedy)}</p></div></li>`)}</ul>`;
  }

  async #check() {
    const node = this.#node;
    this.#isRunning = true;
    this.#error = '';
    this.redraw();
    try {
      const { findings } = await request('POST', `/api/p2p/v1/nodes/${node}/doctor`);
      if (node === this.#node) this.#findings = findings;
    } catch (error) {
      this.#error = /** @type {Error} */ (error).message;
    }
    this.#isRunning = false;
    this.redraw();
  }
}

customElements.define('machine-doctor', MachineDoctor);
