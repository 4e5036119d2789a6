// @ts-check
/** The one button that helps a failed job: it removes the cause, or else tries again what failed. */

import { actionButton } from './action-button.js';
import { html, nothing } from '../vendor/lit-html.js';
import { REPAIR, RETRY } from '../lib/jobs/jobs.js';

/** @typedef {import('../lib/farm/farm.js').Job} Job */

/** Return what helps a failed job, if anything does without another file. @param {Job} job */
const fixOf = (job) => (job.binned_at ? undefined : [REPAIR, RETRY].find(({ fits }) => fits(job)));

/** @param {Job} job */
export function fixButton(job) {
  const fix = fixOf(job);
  return fix ? actionButton({ ...fix, name: fix.label?.(job) ?? fix.name }, [job]) : '';
}

/** Return the same for a row of a list, where only a pointer reaches it: the row's menu has it, too. @param {Job} job */
export function fixInRow(job) {
  const fix = fixOf(job);
  return fix ? html`<span class="button small fix" title=${fix.title ?? nothing} @click=${(/** @type {MouseEvent} */ event) => {
    event.stopPropagation(); // it would open the job
    if (event.detail === 1) void fix.act([job]);
  }}>${fix.label?.(job) ?? fix.name}</span>` : '';
}
