// @ts-check
/** The offer to update the machines, how far that is, and the Blenders that machines copy or fetch. Hidden if there is nothing to say. */

import { chip } from './status.js';
import { actionButton } from './action-button.js';
import { runAction } from '../lib/farm/actions.js';
import { cachedGet, knownAnswer, refetch, request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { html, repeat } from '../vendor/lit-html.js';
import { Component, withCode } from '../lib/component.js';

/** @typedef {{node: string, name: string, version: string, state: string, text: string, notes: string[], blender_offer?: string}} MachineUpdate */

const PATH = '/api/p2p/v1/update';
const BUSY_INTERVAL_MS = 2000;
const CALM_TICKS = 10;
const MAX_SHOWN = 8;
/** The machines that are listed, the first ones first, with their icon. @type {Record<string, string>} */
const LISTED = { failed: 'failed', updating: 'active', 'by-hand': 'soft-failed', waiting: 'queued' };

class FarmUpdate extends Component {
  #ticks = 0;

  get topics() {
    return ['farm', 'settings', 'workers'];
  }

  connectedCallback() {
    super.connectedCallback();
    this.repeat(BUSY_INTERVAL_MS, () => {
      const update = knownAnswer(PATH);
      const isBusy = update?.is_running || notesOf(update).length > 0 || hasMachineWithoutBlender();
      if (!document.hidden && (isBusy || ++this.#ticks % CALM_TICKS === 0)) refetch(PATH);
    });
  }

  draw() {
    const nodes = farm.cluster?.nodes ?? [];
    const mayFetch = [...farm.workers.values()].some((worker) => worker.node && !worker.blenders?.some(({ kind }) => kind === 'embedded'));
    const update = nodes.length > 1 || mayFetch ? cachedGet(PATH, nodes.map(({ id, online, version }) => `${id} ${online} ${version}`).join()).data : undefined;
    /** @type {MachineUpdate[]} */
    const listed = Object.keys(LISTED).flatMap((state) => update?.machines.filter((/** @type {MachineUpdate} */ one) => one.state === state) ?? []);
    const notes = notesOf(update);
    /** @type {MachineUpdate[]} */
    const lacking = update?.machines.filter((/** @type {MachineUpdate} */ one) => one.blender_offer) ?? [];
    const hasNews = notes.length > 0 || lacking.length > 0;
    const isDue = Boolean(update?.offer) || listed.length > 0;
    const offersUndo = Boolean(update?.former_version) && (isDue || this.hasAttribute('data-lasting'));
    this.hidden = !isDue && !hasNews && !offersUndo;
    if (this.hidden) return '';
    if (!isDue && !hasNews) return html`<details class="dim"><summary>Version</summary><p>${update.headline}</p>${undo(update)}</details>`;
    return html`<section aria-label="Programs of the machines">
      ${isDue ? html`<h2>Update</h2><p>${update.headline}</p>` : html`<h2>Programs</h2>`}
      <ul>${repeat(listed.slice(0, MAX_SHOWN), ({ node }) => node, ({ name, state, text }) => html`<li class="small">${chip(LISTED[state], '')}<p>${name} <span class="dim">${withCode(text)}</span></p></li>`)}
        ${repeat(notes.slice(0, MAX_SHOWN), (_, at) => at, (note) => html`<li class="small dim">${note}</li>`)}</ul>
      ${lacking.slice(0, MAX_SHOWN).map(({ node, name, blender_offer: offer }) => html`<p>${name} lacks a Blender, and can get ${offer} from the Internet. ${fetchBlenderButton(node)}</p>`)}
      ${listed.length > MAX_SHOWN ? html`<p class="small dim">and ${listed.length - MAX_SHOWN} more</p>` : ''}
      ${isDue && !farm.readOnly ? button(update) : ''}
      ${offersUndo ? undo(update) : ''}
    </section>`;
  }
}

/** @param {any} update @returns {string[]} */
const notesOf = (update) => update?.machines.flatMap((/** @type {MachineUpdate} */ one) => one.notes) ?? [];

const hasMachineWithoutBlender = () => [...farm.workers.values()].some((worker) => worker.node && worker.status === 'awake' && !worker.blenders?.length);

/** Return the button with which a machine fetches the embedded Blender. @param {string} node */
export function fetchBlenderButton(node) {
  const begin = () => runAction([`/api/p2p/v1/nodes/${node}/blender`], (path) => request('POST', path), () => 'The machine fetches Blender. The overview shows how far it is.');
  return farm.readOnly ? '' : html`<button @click=${() => begin().then(() => refetch(PATH))}>Fetch Blender</button>`;
}

/** Return the way back to the version before the last update, or why there is none. @param {any} update */
function undo({ former_version: former, why_no_undo: obstacle }) {
  if (obstacle) return html`<p class="small dim">${obstacle}</p>`;
  const act = () => runAction([PATH], () => request('POST', `${PATH}/undo`), () => `The machines go back to ${former}, each after its frame.`).then(() => refetch(PATH));
  const confirm = () => `Some frames may be rendered again, and you must quit the program on the machine that you have updated by hand. Let the other machines go back to ${former}?`;
  return html`<p>${actionButton({ name: 'Undo the update', fits: Boolean, confirm, act }, farm.readOnly ? [] : [former])}</p>`;
}

/** @param {any} update */
function button(update) {
  /** @param {string} method @param {unknown} body @param {string} text */
  const send = async (method, body, text) => {
    await runAction([PATH], (path) => request(method, path, body), () => text);
    refetch(PATH);
  };
  if (update.offer) {
    return html`<p><button class="primary" title="One machine tries the new version first. Then the others switch, each between two frames. A machine goes back if the new version fails."
      @click=${() => send('POST', {}, 'The update has begun.')}>${update.offer}</button> <a class="small" href="/docs/updates#update-the-farm">How it works</a></p>`;
  }
  const isAnyWaiting = update.machines.some((/** @type {MachineUpdate} */ one) => one.state === 'waiting');
  return isAnyWaiting ? html`<p><button @click=${() => send('DELETE', undefined, 'No further machine switches to the new version.')}>Cancel the update</button></p>` : '';
}

customElements.define('farm-update', FarmUpdate);
