// @ts-check
/** The conditions of a job: the jobs and the time that it waits for, and its limits. */

import { saveBar, saveOnSubmit } from '../../elements/unsaved.js';
import { Draft } from '../../lib/browser/drafts.js';
import { Component } from '../../lib/component.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing, repeat } from '../../vendor/lit-html.js';
import { linksOf, setConditions, waitingFor } from '../../lib/jobs/conditions.js';
import { afterMenu } from '../jobs/actions.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** Return an instant as a field for local times has it. @param {string | undefined} instant */
function localTime(instant) {
  if (!instant) return '';
  const at = new Date(instant);
  return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/**
 * The fields: how each shows a condition, and how it reads it.
 * @type {{key: 'not_before' | 'max_machines' | 'limits', name: string, type: string, hint: string, show: (value: any) => string, read: (text: string) => unknown}[]}
 */
const FIELDS = [
  { key: 'not_before', name: 'Not before', type: 'datetime-local', hint: '', show: localTime, read: (text) => text && new Date(text).toISOString() },
  { key: 'max_machines', name: 'Machines at most', type: 'number', hint: 'all', show: (most) => String(most ?? ''), read: Number },
  { key: 'limits', name: 'Shared limits', type: 'text', hint: 'none', show: (names) => (names ?? []).join(', '), read: (text) => text.split(',').filter((name) => name.trim()) },
];

class JobConditions extends Component {
  /** @type {Job | undefined} */
  #job;
  #draft = new Draft(this, async () => {
    const job = /** @type {Job} */ (this.#job);
    const changes = FIELDS.flatMap(({ key, show, read }) => {
      const saved = show(job.conditions?.[key]);
      const text = this.#draft.get(key, saved);
      return text === saved ? [] : [[key, read(text)]];
    });
    return (await setConditions(job, Object.fromEntries(changes))).length > 0;
  });

  /** @param {Job} job */
  set job(job) {
    this.#job = job;
    this.redraw();
  }

  draw() {
    const job = this.#job;
    if (!job) return '';
    return html`${repeat(linksOf(job), (link) => link.job_id, (link) => linkRow(job, link))}
      <form class="save" @submit=${saveOnSubmit(this.#draft)}>${FIELDS.map(({ key, name, type, hint, show }) => {
        const saved = show(job.conditions?.[key]);
        return html`<label>${name} <input type=${type} min=${type === 'number' ? 0 : nothing} placeholder=${hint} .value=${this.#draft.get(key, saved)}
          @input=${(/** @type {any} */ event) => this.#draft.set(key, event.target.value, saved)}></label>`;
      })}${saveBar(this.#draft)}</form>
      <p>${afterMenu([job])}</p>`;
  }
}
customElements.define('job-conditions', JobConditions);

/** @param {Job} job @param {import('../../lib/jobs/conditions.js').Link} link */
function linkRow(job, link) {
  const others = linksOf(job).filter((one) => one !== link);
  return html`<p class="save">After <a href=${`/jobs/${link.job_id}`}>${farm.jobs.get(link.job_id)?.name ?? 'an earlier job'}</a>
    <label title="Each frame only waits for the same frame of that job"><input type="checkbox" .checked=${link.by_frame}
      @change=${() => setConditions(job, { after: linksOf(job).map((one) => (one === link ? { ...one, by_frame: !one.by_frame } : one)) })}> frame by frame</label>
    <button class="quiet" @click=${() => setConditions(job, { after: others }, 'The job no longer waits for that one.')}>Remove</button></p>`;
}

/** Return the jobs that wait in vain for one that has failed or was canceled. @param {Job} job */
export function heldUp(job) {
  const waiting = ['failed', 'canceled'].includes(job.status) ? waitingFor([job]) : [];
  return waiting.length ? html` <span>It holds up ${waiting.map(({ id, name }, at) => html`${at ? ', ' : ''}<a href=${`/jobs/${id}`}>${name}</a>`)}.</span>` : '';
}
