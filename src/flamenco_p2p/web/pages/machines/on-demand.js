// @ts-check
/** Machines on demand: what the farm asks of its provider, and why; shown below the list of machines. */

import '../../elements/time-ago.js';
import { request } from '../../lib/farm/api.js';
import { showToast } from '../../lib/farm/actions.js';
import { cachedGet, refetch } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { counted } from '../../lib/format.js';
import { withCode } from '../../lib/component.js';

const PATH = '/api/p2p/v1/provider';
const INTERVAL_MS = 3000;
const MAX_REQUESTS = 3;

/** Return the section, if the farm has a provider. */
export function onDemand() {
  // The answer changes without events, so each drawing asks for the next one.
  const status = farm.cluster?.has_provider && cachedGet(PATH, performance.now(), INTERVAL_MS).data;
  if (!status) return '';
  return html`<section class="usage on-demand"><h2>On demand <a class="small" href="/settings/on-demand">Limits</a></h2>
    <p class="small">${counted(status.running, 'temporary machine')} of at most ${status.max_machines}. ${hoursText(status)} ${status.summary}</p>
    ${status.trouble ? html`<p class="small"><span class="fails">${withCode(status.trouble)}</span> ${status.can_resume === false ? '' : html`<button @click=${resume}>Resume requests</button>`}</p>` : ''}
    <ul>${repeat(status.requests.slice(0, MAX_REQUESTS), (/** @type {any} */ one) => one.id, (one) => html`<li class="small">
      <time-ago class="dim" at=${one.time}></time-ago><span>${counted(one.machines, 'machine')} requested. ${one.outcome} <span class="dim">${one.reason}</span></span></li>`)}</ul></section>`;
}

/** @param {{hours_today?: number, hours_per_day?: number}} status A manager of version 0.2.0 counts no hours. */
function hoursText({ hours_today: used, hours_per_day: most }) {
  return used === undefined ? '' : `Machine hours today: ${used}${most ? ` of at most ${most}` : ', without a limit'}.`;
}

async function resume() {
  try {
    await request('POST', `${PATH}/resume`);
    showToast('Machines are requested again when tasks wait.');
  } catch (error) {
    showToast(/** @type {Error} */ (error).message, { isError: true });
  }
  refetch(PATH);
}
