// @ts-check
/** A job's progress as a thin bar: bright is done, glowing is being rendered, red has failed. */

import { html } from '../vendor/lit-html.js';
import { progressText, summaryOf } from '../lib/jobs/summary.js';

/** @param {import('../lib/farm/farm.js').Job} job */
export function progress(job) {
  const { tally } = job;
  const { done, total } = summaryOf(job);
  const part = (/** @type {number} */ of) => `${(100 * of) / Math.max(1, tally.total)}%`;
  return html`<span class="progress" role="img" aria-label=${progressText(job)}>
    <i class="done" .style="width: ${(100 * done) / Math.max(1, total)}%"></i><i class="works" .style="width: ${tally.active ? `max(3px, ${part(tally.active)})` : '0'}"></i>
    <i class="fails" .style="width: ${tally.failed ? `max(3px, ${part(tally.failed)})` : '0'}"></i>
  </span>`;
}
