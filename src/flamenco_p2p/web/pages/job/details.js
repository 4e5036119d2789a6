// @ts-check
/** The details of a job: submission, settings, metadata; priority and tag can be changed. */

import './conditions.js';
import './overrides.js';
import { saveBar, saveOnSubmit } from '../../elements/unsaved.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { costText, hasPowerSettings } from '../../lib/machines/costs.js';
import { Draft } from '../../lib/browser/drafts.js';
import { html, keyed } from '../../vendor/lit-html.js';
import { allowCpu, setPriority } from '../../lib/jobs/jobs.js';
import { Component } from '../../lib/component.js';
import { formatDateTime, formatSize, titleCase } from '../../lib/format.js';
import { renderFrames } from './task.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** @param {Job} job */
export function jobDetails(job) {
  const settings = Object.entries(job.settings).filter(([, value]) => value !== '' && value !== null);
  const time = cachedGet(`/api/p2p/v1/jobs/${job.id}/machine-time`, job.tally.done, 10_000).data;
  return html`<div class="details">
    <section><h2>Job</h2><dl>
      ${row('Exact priority', keyed(job.id, html`<job-priority .job=${job}></job-priority>`))}
      ${job.status === 'completed' ? '' : row('Conditions', keyed(job.id, html`<job-conditions .job=${job}></job-conditions>`))}
      ${row('Submitted', formatDateTime(Date.parse(job.created)))}
      ${row('Submitted by', job.submitter || '–')}
      ${job.comment ? row('Comment', job.comment) : ''}
      ${row('Job type', titleCase(job.type))}
      ${job.blender ? row('Blender', blenderText(job.blender)) : ''}
      ${job.device?.gpu ? row('Device', html`${deviceText(job.device)}${job.device.cpu_allowed ? '' : html` <button
        title="Let machines without a suitable graphics card render this job with their processor" @click=${() => allowCpu([job])}>Allow CPUs</button>`}`) : ''}
      ${job.device?.memory_over_mib ? row('Memory', `needs a machine with more than ${formatSize(job.device.memory_over_mib * 2 ** 20)}`) : ''}
      ${row('Overrides', html`<job-overrides .job=${job}></job-overrides>`)}
      ${time ? row('Machine time', html`${costText(time.workers, time.summary)}${hasPowerSettings() ? '' : html`, <a href="/settings/costs">energy unknown</a>`}${time.advice ? html`<p>${time.advice}</p>` : ''}`) : ''}
      ${time?.before ? row('Previous job', html`${costText(time.before.workers)} for <a href=${`/jobs/${time.before.job_id}`}>${time.before.name}</a>`) : ''}
      ${row('Journal', html`<a href=${`/settings/journal?about=${job.id}`}>Changes to this job</a>`)}
      ${row('ID', html`<code>${job.id}</code>`)}
    </dl></section>
    <section><h2>Settings</h2><p class="dim small">The job was made from these values. To render what is left with others, set overrides; to change anything else, submit the job again.</p>
      <dl>${settings.map(([name, value]) => row(titleCase(name), html`<code>${String(value)}</code>${name === 'frames' ? html` <more-frames .job=${job}></more-frames>` : ''}`))}</dl></section>
    <section ?hidden=${!Object.keys(job.metadata).length}><h2>Metadata</h2><dl>${Object.entries(job.metadata).map(([name, value]) => row(name, value))}</dl></section>
  </div>`;
}

/** @param {NonNullable<Job['blender']>} blender */
function blenderText({ version, newer_allowed, chosen }) {
  return chosen ? `${chosen} for all frames` : `${version}${newer_allowed ? ' or newer' : ' only'}`;
}

/** @param {NonNullable<Job['device']>} device */
function deviceText({ cpu_allowed, larger_than_mib = 0 }) {
  const card = larger_than_mib ? `GPU with more than ${formatSize(larger_than_mib * 2 ** 20)}` : 'GPU';
  return cpu_allowed ? `${card}, or CPU` : card;
}

class JobPriority extends Component {
  /** @type {Job | undefined} */
  #job;
  #draft = new Draft(this, async () => (await setPriority([/** @type {Job} */ (this.#job)], Number(this.#draft.get('priority', '')))).length > 0);

  /** @param {Job} job */
  set job(job) {
    this.#job = job;
    this.redraw();
  }

  draw() {
    const saved = String(this.#job?.priority ?? '');
    return html`<form class="save" @submit=${saveOnSubmit(this.#draft)}><input type="number" min="0" max="100" required aria-label="Exact priority" .value=${this.#draft.get('priority', saved)}
      @input=${(/** @type {any} */ event) => this.#draft.set('priority', event.target.value, saved)}> ${saveBar(this.#draft, `Keep ${saved}`)}</form>`;
  }
}
customElements.define('job-priority', JobPriority);

/** Adds frames to a job, or re-renders some. */
class MoreFrames extends Component {
  /** @type {Job | undefined} */
  job;

  draw() {
    return html`<form class="save" @submit=${(/** @type {any} */ event) => this.#submit(event)}><input name="frames" aria-label="Frames to render, too" placeholder="1-10, 20" required>
      <button>Render these, too</button></form>`;
  }

  /** @param {any} event */
  async #submit(event) {
    event.preventDefault();
    const { target } = event;
    if (this.job && (await renderFrames(this.job, target.elements.frames.value)).length) target.reset();
  }
}
customElements.define('more-frames', MoreFrames);

/** @param {string} name @param {unknown} value */
const row = (name, value) => html`<dt>${name}</dt><dd>${value}</dd>`;
