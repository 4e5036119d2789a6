// @ts-check
/** The bar with the actions for the selected jobs. */

import { actionButtons } from '../../elements/action-button.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { awaitableJobs, startAfter } from '../../lib/jobs/conditions.js';
import { DELETED_JOB_ACTIONS, JOB_ACTIONS, setPriority, setTag } from '../../lib/jobs/jobs.js';
import { titleOf } from '../../lib/jobs/summary.js';
import { counted } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const PRIORITIES = [90, 70, 50, 30, 10];

/** @param {Job[]} jobs @param {boolean} areDeleted */
export const bulkActions = (jobs, areDeleted) => html`<div class="bulk-actions" role="toolbar" aria-label="Selected jobs">
  <span>${counted(jobs.length, 'job')}</span>
  ${actionButtons(areDeleted ? DELETED_JOB_ACTIONS : JOB_ACTIONS, jobs)}
  ${areDeleted ? '' : bulkMenus(jobs)}
</div>`;

/** Return the menus for priority and tag. @param {Job[]} jobs */
export const bulkMenus = (jobs) => html`<select aria-label="Priority" @change=${(/** @type {any} */ event) => {
    void setPriority(jobs, Number(event.target.value));
    event.target.value = '';
  }}><option value="">Priority</option>${PRIORITIES.map((each) => html`<option>${each}</option>`)}</select>
  ${farm.tags.length
    ? html`<select aria-label="Tag" @change=${(/** @type {any} */ event) => {
        void setTag(jobs, event.target.value === 'none' ? '' : event.target.value);
        event.target.value = '';
      }}><option value="">Tag</option><option value="none">All machines</option>${farm.tags.map(
        (tag) => html`<option value=${tag.id}>${tag.name}</option>`,
      )}</select>`
    : ''}`;

/** Return the menu of the jobs that these can wait for; none if there is no choice. @param {Job[]} jobs */
export function afterMenu(jobs) {
  const others = jobs.some(({ status }) => status === 'completed') ? [] : awaitableJobs(jobs);
  return others.length ? html`<select class="after" aria-label="Start after" title="Wait until another job is completed" @change=${(/** @type {any} */ event) => {
    void startAfter(jobs, event.target.value);
    event.target.value = '';
  }}><option value="">Start after…</option>${repeat(others, ({ id }) => id, (job) => html`<option value=${job.id}>${titleOf(job)}</option>`)}</select>` : '';
}
