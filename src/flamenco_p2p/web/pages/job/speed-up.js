// @ts-check
/** What Cycles' Persistent Data gains in a job, with the button that uses it for the rest. */

import { html } from '../../vendor/lit-html.js';
import { setOverrides } from '../../lib/jobs/jobs.js';
import { ENDED_KINDS, summaryOf } from '../../lib/jobs/summary.js';

const MEASURED = 'Cycles then keeps the prepared scene between frames. One frame was rendered both ways and had the same pixels; other frames were not compared.';

/** @param {import('../../lib/farm/farm.js').Job} job */
export function speedUp(job) {
  const found = summaryOf(job).speed_up;
  if (!found) return '';
  const use = () => void setOverrides(job, { ...job.overrides, 'render.use_persistent_data': true });
  return html`<span class="speed-up"><span title=${MEASURED}>${found.sentence}</span> ${
    found.is_used || job.status in ENDED_KINDS
      ? html`<span class="dim">For later jobs, switch it on in the file: Render Properties › Performance › Final Render.</span>`
      : html`<button title=${MEASURED} @click=${use}>Use Persistent Data</button>`
  }</span>`;
}
