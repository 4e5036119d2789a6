// @ts-check
/** Machines that ask to join the locked farm, on top of every view. */

import { changeAccess, currentAccess } from '../lib/farm/access.js';
import { farm } from '../lib/farm/farm.js';
import { html, repeat } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';

const SHOWN = 5;

class JoinRequests extends Component {
  #mayAdmit = true;

  get topics() {
    return ['farm', 'clock'];
  }

  draw() {
    if (!farm.cluster?.locked || !this.#mayAdmit || document.hidden) return null;
    const access = currentAccess();
    if (access?.locked && access.role !== 'everything') this.#mayAdmit = false;
    return repeat((access?.requests ?? []).slice(0, SHOWN), (/** @type {any} */ one) => one.id, (/** @type {any} */ one) => html`<p>
      <span role="status"><strong>${one.name}</strong> asks to join</span>
      <span class="dim">${one.kind === 'worker' ? 'Flamenco’s worker' : html`<code title="The machine shows the same fingerprint">${one.fingerprint}</code>`}, ${one.address}</span>
      ${access.machines.some((/** @type {any} */ old) => old.name === one.name) ? html`<span>A machine of this name is let in already.</span>` : ''}
      <span class="answers"><button @click=${() => changeAccess('POST', `/requests/${one.id}`, `“${one.name}” is admitted.`)}>Admit</button>
      <button class="quiet" @click=${() => changeAccess('DELETE', `/requests/${one.id}`, `“${one.name}” stays out.`)}>Decline</button></span></p>`);
  }
}

customElements.define('join-requests', JoinRequests);
