// @ts-check
/** The menus in a job's header: its priority, and the machines that render it. */

import { navigate } from '../../lib/browser/route.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { finishRange, finishTime } from '../../lib/jobs/estimates.js';
import { setPriority, setTag } from '../../lib/jobs/jobs.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const PRIORITIES = [90, 70, 50, 30, 10];
const OUTLOOK_MS = 30_000;
const NEW_TAG = 'new';

/** @param {Job} job */
export const jobControls = (job) => html`<span class="controls">
  <select aria-label="Priority" title="Jobs with a higher priority are rendered first"
    @change=${async (/** @type {any} */ { target }) => (await setPriority([job], Number(target.value))).length || (target.value = job.priority)}>
    ${repeat([...new Set([...PRIORITIES, job.priority])].sort((a, b) => b - a), (one) => one, (one) => html`<option value=${one} .selected=${one === job.priority}>Priority ${one}</option>`)}</select>
  <select aria-label="Machines" title="Which machines render this job" @change=${(/** @type {any} */ { target }) => chooseMachines(job, target)}>
    <option value="" .selected=${!job.worker_tag}>All machines</option>
    ${job.worker_tag && !farm.tags.some(({ id }) => id === job.worker_tag) ? html`<option value=${job.worker_tag} selected hidden></option>` : ''}
    ${repeat(farm.tags, ({ id }) => id, (tag) => html`<option value=${tag.id} .selected=${tag.id === job.worker_tag}>Only “${tag.name}”</option>`)}
    <option value=${NEW_TAG}>Choose machines…</option></select></span>`;

/** Return what the next higher priority would do, if other jobs would be later for it. @param {Job} job */
export function priorityOutlook(job) {
  const isQueued = (/** @type {Job} */ { status }) => status === 'active' || status === 'queued';
  const higher = PRIORITIES.findLast((one) => one > job.priority);
  if (!higher || !isQueued(job) || ![...farm.jobs.values()].some((other) => other !== job && isQueued(other))) return '';
  const { data } = cachedGet(`/api/p2p/v1/jobs/${job.id}/outlook?priority=${higher}`, Math.floor(Date.now() / OUTLOOK_MS), OUTLOOK_MS);
  const [loser] = data?.delayed ?? [];
  const when = finishTime(data?.eta) || finishRange(data?.eta);
  if (!loser || !when) return '';
  const text = `At ${higher} it is done ${when}, and ${loser.person ? `${loser.person}’s ` : ''}“${loser.name}” ${Math.round(loser.later_s / 60)} min later.`;
  return html`<span class="small dim ellipsis" title=${text}>${text}</span>`;
}

/** @param {Job} job @param {HTMLSelectElement} menu */
async function chooseMachines(job, menu) {
  const { value } = menu;
  if (value !== NEW_TAG && (await setTag([job], value)).length) return;
  menu.value = job.worker_tag ?? '';
  if (value === NEW_TAG) navigate('/settings/tags'); // a tag names the machines that may render a job
}
