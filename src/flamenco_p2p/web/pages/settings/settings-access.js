// @ts-check
/** Lock and unlock the farm, and manage the machines and links of a locked one. */

import { actionButton } from '../../elements/action-button.js';
import { copyText, runAction } from '../../lib/farm/actions.js';
import { ACCESS, changeAccess, currentAccess } from '../../lib/farm/access.js';
import { refetch, request } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { formatDuration } from '../../lib/format.js';

const ROLES = { look: 'Look: jobs, logs and frames', submit: 'Submit: also add and control jobs', everything: 'Everything: also settings and access' };
const USE_RESOLUTION_S = 600;

class FarmAccess extends Component {
  /** @type {{code: string, address: string, until: number} | null} */
  #code = null;
  /** The link that was just made; its key is not known anywhere else. @type {{id: string, url: string} | null} */
  #link = null;

  get topics() {
    return ['farm', 'clock'];
  }

  draw() {
    const access = currentAccess();
    if (!access) return null;
    if (access.role !== 'everything') {
      return html`<p>${access.locked ? `This farm is locked. Your link has the role “${access.role}”.` : 'This farm is open. Only its own machines can lock it.'}</p>`;
    }
    return access.locked ? this.#locked(access) : this.#open(access);
  }

  /** @param {any} access */
  #open(access) {
    return html`<p>This farm is <strong>open</strong>: everybody on a network that it trusts can submit jobs, and so run programs on all its machines.</p>
      <h2>If you lock it</h2>
      <ul class="effects">${access.effects.map((/** @type {string} */ effect) => html`<li>${effect}</li>`)}</ul>
      ${machineList(access)}
      <p><button class="primary" @click=${() => lock(access)}>Lock the farm</button></p>
      <h2>Join a locked farm</h2>
      <p class="dim">With a code from that farm, this machine joins it, and brings its jobs along.</p>
      ${joinForm()}`;
  }

  /** @param {any} access */
  #locked(access) {
    const left = this.#code ? (this.#code.until - Date.now()) / 1000 : 0;
    const link = access.links.some((/** @type {any} */ { id }) => id === this.#link?.id) ? this.#link : null;
    return html`<p class="line"><span>This farm is <strong>locked</strong>: only these machines and links can use it.</span> ${actionButton(unlock, [access])}</p>
      ${farm.cluster?.removed ? html`<h2>Join again</h2><p class="dim">The other machines have removed this one.</p>${joinForm()}` : ''}
      <h2>Machines</h2>
      ${machineList(access)}
      <p class="line"><button @click=${() => this.#makeCode()}>Make a code</button> <span class="dim">New machines nearby ask to join by themselves. Others need a code.</span></p>
      ${this.#code && left > 0 ? html`<div class="secret" role="status"><strong class="code">${this.#code.code}</strong>
        <p class="small">It works once, and expires in ${Math.ceil(left / 60)} min. Enter it there under Settings, <strong>Access</strong>, with the address ${this.#code.address}, or run
          <code>flamenco-p2p join ${this.#code.code} ${this.#code.address}</code></p></div>` : ''}
      <h2>Links</h2>
      <p class="dim">A link is the farm’s address for a browser, a script or Blender on any other computer.</p>
      <ul class="rows">${repeat(access.links, (/** @type {any} */ one) => one.id, (/** @type {any} */ one) => html`<li>
        <span><strong>${one.name}</strong> <span class="dim">${one.role}, ${lastUse(one.used)}</span></span>${actionButton(revoke, [one])}</li>`)}</ul>
      <form class="line" @submit=${(/** @type {SubmitEvent} */ event) => this.#makeLink(event)}>
        <input name="name" aria-label="For whom" placeholder="For whom" required maxlength="80" autocomplete="off">
        <select name="role" aria-label="Role">${Object.entries(ROLES).map(([role, words]) => html`<option value=${role}>${words}</option>`)}</select>
        <button>Make a link</button></form>
      ${link ? html`<div class="secret" role="status"><p class="line"><code>${link.url}</code> <button @click=${() => copyText(link.url, 'The link is copied.')}>Copy</button></p>
        <p class="small">It is shown only now. Whoever has it, or records the traffic of this network, can use it.</p></div>` : ''}`;
  }

  async #makeCode() {
    const made = await changeAccess('POST', '/codes', 'Enter the code on the new machine.', {});
    if (made) this.#code = { ...made, until: Date.now() + 1000 * made.valid_s };
    this.redraw();
  }

  /** @param {SubmitEvent} event */
  async #makeLink(event) {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.target);
    const made = await changeAccess('POST', '/links', 'The link is ready.', Object.fromEntries(new FormData(form)));
    if (!made) return;
    this.#link = made;
    form.reset();
    this.redraw();
  }
}

/** @param {any} access */
const machineList = ({ locked, machines, workers }) => html`<ul class="rows" aria-label="Machines that are let in">
  ${repeat(machines, (/** @type {any} */ one) => one.node + one.id, (/** @type {any} */ one) => html`<li>
    <span><strong>${one.name}</strong> <span class="dim"><code>${one.fingerprint}</code> ${one.online ? '' : 'not connected'} ${one.outside ? 'outside' : ''} ${one.temporary ? 'temporary' : ''} ${one.replaced ? '(replaced: the next lock leaves it out)' : ''}</span></span>
    ${one.node === farm.node ? html`<p class="dim">serves this page</p>` : locked ? actionButton(removeMachine, [one]) : ''}</li>`)}
  ${repeat(workers, (/** @type {any} */ one) => one.id, (/** @type {any} */ one) => html`<li>
    <span><strong>${one.name}</strong> <span class="dim">Flamenco’s worker, ${one.address}</span></span>${actionButton(removeWorker, [one])}</li>`)}</ul>`;

/** @param {string | null} used */
function lastUse(used) {
  if (!used) return 'never used';
  const seconds = (Date.now() - Date.parse(used)) / 1000;
  return seconds < USE_RESOLUTION_S ? 'used just now' : `used ${formatDuration(seconds)} ago`;
}

/** A browser on another computer gets a link, so that it does not lock itself out. @param {any} access */
async function lock({ machines }) {
  const answer = await changeAccess('POST', '/lock', 'The farm is locked.', { machines: machines.map((/** @type {any} */ { id }) => id) });
  if (answer?.link) location.assign(`/as/${answer.link.key}${location.pathname}`);
}

const joinForm = () => html`<form class="line" @submit=${join}>
  <input name="code" aria-label="Code" placeholder="Code" required autocomplete="off" size="11">
  <input name="address" aria-label="Address of the farm" placeholder="Address, unless it is nearby" autocomplete="off" size="26">
  <button>Join</button></form>`;

/** @param {SubmitEvent} event */
async function join(event) {
  event.preventDefault();
  const body = Object.fromEntries(new FormData(/** @type {HTMLFormElement} */ (event.target)));
  let name = '';
  await runAction([body], async () => ({ name } = await request('POST', '/api/p2p/v1/node/join', body)), () => `This machine joins “${name}”.`);
  refetch(ACCESS);
}

/** @typedef {import('../../elements/action-button.js').Action<any>} Action */

/** @type {Action} */
const unlock = {
  name: 'Unlock', fits: Boolean, confirm: () => 'Let everybody on the network in, and end all links?',
  act: () => changeAccess('POST', '/unlock', 'The farm is unlocked.'),
};
/** @type {Action} */
const removeMachine = {
  name: 'Remove', fits: Boolean, confirm: ([{ name }]) => `Remove “${name}” for good?`,
  act: ([{ id, name }]) => changeAccess('DELETE', `/machines/${id}`, `“${name}” is removed. It keeps what it has seen: change the passwords for mail, chat and MQTT, if any.`),
};
/** @type {Action} */
const removeWorker = {
  name: 'Remove', fits: Boolean, confirm: ([{ name }]) => `Remove “${name}”?`,
  act: ([one]) => runAction([one], () => request('DELETE', `/api/v3/worker-mgt/workers/${one.id}`), () => `“${one.name}” is removed.`),
};
/** @type {Action} */
const revoke = { name: 'Revoke', fits: Boolean, act: ([{ id, name }]) => changeAccess('DELETE', `/links/${id}`, `The link “${name}” is revoked.`), destructive: true };

customElements.define('farm-access', FarmAccess);
