// @ts-check
/** The menu of a job, of a set or of the selected jobs, and the bar with the actions for the selected ones. */

import { actionButtons } from '../../elements/action-button.js';
import { farm } from '../../lib/farm/farm.js';
import { choice } from '../../elements/menu.js';
import { html } from '../../vendor/lit-html.js';
import { awaitableJobs, startAfter } from '../../lib/jobs/conditions.js';
import { DELETED_JOB_ACTIONS, PRIORITIES, actionsFor, setPriority, setTag } from '../../lib/jobs/jobs.js';
import { ENDED_KINDS, finishRange, finishTime, forecast, summaryOf, titleOf } from '../../lib/jobs/summary.js';
import { findSet, jobsIn } from '../../lib/jobs/sets.js';
import { counted } from '../../lib/format.js';
import { offerButtons, offersOf } from '../../elements/job-notices.js';
import { isFollowed, toggleFollow } from '../../lib/jobs/job-notifications.js';
import { copyText } from '../../lib/farm/actions.js';
import { polledGet } from '../../lib/farm/api.js';
import { navigate, route } from '../../lib/browser/route.js';
import { fromOldFiles } from '../job/changes.js';
import { revertObstacle } from '../job/version.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** @param {Job[]} selected jobs and sets @param {boolean} areDeleted */
export const bulkActions = (selected, areDeleted) => html`<div class="bulk-actions" role="toolbar" aria-label="Selected jobs">
  <span>${counted(jobsIn(selected).length, 'job')}</span>
  ${actionButtons(areDeleted ? DELETED_JOB_ACTIONS : actionsFor(selected), jobsIn(selected))}
  ${areDeleted ? '' : queueMenus(jobsIn(selected))}
</div>`;

/** @param {Job[]} selected */
export const deletedJobsMenu = (selected) => html`${actionButtons(DELETED_JOB_ACTIONS, jobsIn(selected))}${copyLinks(selected)}`;

/** Return all that can be done to jobs and sets; for the open one, without its main action. @param {string[]} ids */
export function jobMenu(ids) {
  const selected = ids.flatMap((id) => farm.jobs.get(id) ?? findSet(id) ?? []);
  if (!selected.length) return '';
  const [all, job] = [jobsIn(selected), selected.length === 1 ? selected[0] : undefined];
  const { main, offers = [] } = job ? offersOf(job) : {};
  const [isOpen, from] = [job?.id === route.id, job ? fromOldFiles(job) : ''];
  const actions = actionsFor(selected).filter(({ name, label }) => !offers.some((one) => [name, job && label?.(job)].includes(one.label)))
    .map((one) => (one.renders ? { ...one, name: one.name + from } : one));
  return html`${job && !isOpen ? html`<a class="button" href=${`/jobs/${job.id}`}>Open</a><a class="button" href=${`/jobs/${job.id}`} target="_blank">Open in a new tab</a><hr>` : ''}
    ${job ? offerButtons(job, offers.filter((one) => !isOpen || one !== main), undefined, from) : ''}
    ${actionButtons(actions.slice(0, -1), all, !job)}
    ${job && !(job.status in ENDED_KINDS) ? html`<button @click=${() => toggleFollow(job)}>${isFollowed(job) ? 'Do not notify me' : 'Notify me'}</button>` : ''}
    ${copyLinks(selected)}${queueMenus(all)}${afterMenu(all)}${job ? [priorityOutlook(job), revertObstacle(job)] : ''}
    <hr>${actionButtons(actions.slice(-1), all, !job)}`;
}

/** @param {Job[]} jobs */
const copyLinks = (jobs) => html`<button @click=${() => copyText(jobs.map(({ id }) => `${location.origin}/jobs/${id}`).join('\n'), `${jobs[1] ? 'Links' : 'Link'} copied.`)}>Copy ${jobs[1] ? 'links' : 'link'}</button>`;

/** Return the menus for priority and machines, unless all is rendered. A tag names the machines that may render a job. @param {Job[]} jobs */
function queueMenus(jobs) {
  if (jobs.every(({ status }) => status === 'completed')) return '';
  const tags = [['all', 'All machines'], ...farm.tags.map(({ id, name }) => [id, `Only “${name}”`]), ['new', 'Choose machines…']];
  const machinesOf = (/** @type {Job} */ job) => (summaryOf(job).has_deleted_tag ? 'Only those with a deleted tag' : tags.find(([id]) => id === (job.worker_tag || 'all'))?.[1]);
  const machines = new Set(jobs.map(machinesOf));
  return html`${choice('Priority', `Priority ${[...new Set(jobs.map(({ priority }) => priority))].join(', ')}`, PRIORITIES.map((one) => [one, `Priority ${one}`]), (value) => setPriority(jobs, Number(value)))}
    ${choice('Machines', (machines.size === 1 && [...machines][0]) || 'Machines', tags, (tag) => (tag === 'new' ? navigate('/settings/tags') : setTag(jobs, tag === 'all' ? '' : tag)))}`;
}

/** Return the menu of the jobs that these can wait for; none if there is no choice. @param {Job[]} jobs */
export function afterMenu(jobs) {
  const others = jobs.some(({ status }) => status === 'completed') ? [] : awaitableJobs(jobs);
  return others.length ? choice('Start after', 'Start after…', others.map((job) => [job.id, titleOf(job)]), (id) => startAfter(jobs, id)) : '';
}

/** Return what the next higher priority would do, if other jobs would be later for it. @param {Job} job */
function priorityOutlook(job) {
  const isQueued = (/** @type {Job} */ { status }) => status === 'active' || status === 'queued';
  const higher = PRIORITIES.findLast((one) => one > job.priority);
  if (!higher || job.members || !isQueued(job) || ![...farm.jobs.values()].some((other) => other !== job && isQueued(other))) return '';
  const { data } = polledGet(`/api/p2p/v1/jobs/${job.id}/outlook?priority=${higher}`);
  const [loser] = data?.delayed ?? [];
  const when = finishTime(data?.eta) || finishRange(data?.eta);
  const delayed = farm.jobs.get(loser?.job_id);
  if (!delayed || !when) return '';
  return html`<p class="small dim">At ${higher} it is done ${when}, and ${loser.person ? `${loser.person}’s ` : ''}“${titleOf(delayed)}” ${data.eta.likely_s && forecast()?.jobs?.[loser.job_id]?.likely_s ? `${Math.round(loser.later_s / 60)} min ` : ''}later.</p>`;
}
