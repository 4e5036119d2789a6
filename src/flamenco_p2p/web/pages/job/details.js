// @ts-check
/** The details of a job: submission, settings, metadata; priority and tag can be changed. */

import { Draft, saveBar, saveOnSubmit } from '../../lib/browser/drafts.js';
import { runAction } from '../../lib/farm/actions.js';
import { polledGet, request } from '../../lib/farm/api.js';
import { costText, hasPowerSettings } from '../../lib/machines/machine-history.js';
import { html, keyed, nothing, repeat } from '../../vendor/lit-html.js';
import { allowCpu, setOverrides, setPriority } from '../../lib/jobs/jobs.js';
import { Component, row } from '../../lib/component.js';
import { formatDateTime, formatSize, titleCase } from '../../lib/format.js';
import { farm } from '../../lib/farm/farm.js';
import { renderFrames } from './task.js';
import { linksOf, setConditions } from '../../lib/jobs/conditions.js';
import { titleOf } from '../../lib/jobs/summary.js';
import { afterMenu } from '../jobs/actions.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** A job that has had a test stores it as false, so that frames that are added later get none. */
const TEST_FIRST = 'test_first';
/** Settings whose names would mislead. @type {Record<string, string>} */
const LABELS = { has_previews: 'JPEG Beside Each EXR' };

/** @param {Job} job */
export function jobDetails(job) {
  const settings = Object.entries(job.settings).filter(([, value]) => value !== '' && value !== null);
  const time = polledGet(`/api/p2p/v1/jobs/${job.id}/machine-time`, job.tally.done, 10_000).data;
  return html`<div class="details">
    <section><dl>
      ${job.status === 'completed' ? '' : row('Queue', keyed(job.id, html`<job-conditions .job=${job}></job-conditions>`))}
      ${row('Submitted', formatDateTime(Date.parse(job.created)))}
      ${row('Submitted by', job.submitter || '–')}
      ${job.comment ? row('Comment', job.comment) : ''}
      ${row('Note', keyed(job.id, html`<job-note .job=${job}></job-note>`))}
      ${row('Job type', titleCase(job.type))}
      ${job.blender ? row('Blender', blenderText(job.blender)) : ''}
      ${job.device?.gpu || job.device?.draws_on_card ? row('Device', html`${deviceText(job.device)}${job.device.cpu_allowed ? '' : html` <button
        title="Let machines without a suitable graphics card render this job with their processor" @click=${() => allowCpu([job])}>Allow CPUs</button>`}`) : ''}
      ${job.device?.memory_over_mib ? row('Memory', `needs a machine with more than ${formatSize(job.device.memory_over_mib * 2 ** 20)}`) : ''}
      ${job.settings.frames ? row('Add frames', html`<more-frames .job=${job}></more-frames>`) : ''}
      ${row('Overrides', html`<job-overrides .job=${job}></job-overrides>`)}
      ${time ? row('Machine time', html`${costText(time.workers, time.summary)}${hasPowerSettings() ? '' : html`, <a href="/settings/costs">energy unknown</a>`}${time.advice ? html`<p>${time.advice}</p>` : ''}`) : ''}
      ${time?.before ? row('Previous job', html`${costText(time.before.workers)} for <a href=${`/jobs/${time.before.job_id}`}>${titleOf(farm.jobs.get(time.before.job_id) ?? time.before)}</a>`) : ''}
      ${row('Journal', html`<a href=${`/settings/journal?about=${job.id}`}>Changes to this job</a>`)}
      ${row('ID', html`<code>${job.id}</code>`)}
    </dl></section>
    <details><summary>Settings and metadata</summary><p class="dim small">The job was made from these values. To render what is left with others, set overrides; to change anything else, submit the job again.</p>
      <dl>${settings.map(([name, value]) => row(LABELS[name] ?? titleCase(name), html`<code>${String(name === TEST_FIRST || value)}</code>`))}</dl>
      <dl>${Object.entries(job.metadata).map(([name, value]) => row(name, value))}</dl></details>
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

/** A form for the job in its property `job`. */
class JobForm extends Component {
  /** @type {Job | undefined} */
  #job;

  get job() {
    return this.#job;
  }

  set job(job) {
    this.#job = job;
    this.redraw();
  }
}

class JobNote extends JobForm {
  /** The note that was shown when the draft began. */
  #original = '';
  #draft = new Draft(this, async () => {
    const set = (/** @type {string} */ note) => request('POST', `/api/p2p/v1/jobs/${this.job?.id}/edit`, { note });
    const before = this.#saved;
    return (await runAction([this.#draft.get('note', before)], set, () => 'The note is saved.', () => set(before))).length > 0;
  });

  get #saved() {
    return /** @type {{note?: string} | undefined} */ (this.job)?.note ?? '';
  }

  draw() {
    const text = this.#draft.get('note', this.#saved);
    if (this.#draft.isEmpty) this.#original = this.#saved;
    const hasNewer = ![this.#original, text, text.trim()].includes(this.#saved);
    return html`<form @submit=${saveOnSubmit(this.#draft)}>
      <textarea aria-label="Note" cols="30" rows=${Math.min(8, 1 + text.split('\n').length)} placeholder="Up to 1,000 characters"
        .value=${text} @input=${(/** @type {any} */ event) => this.#draft.set('note', event.target.value, this.#saved)}></textarea>
      ${this.#draft.isEmpty ? '' : saveBar(this.#draft)}${hasNewer ? newerNote(this.#saved) : ''}</form>`;
  }
}
customElements.define('job-note', JobNote);

/** @param {string} note */
const newerNote = (note) => html`<div role="alert">${note
  ? html`<strong>The note was changed while you were typing. Saving replaces this:</strong><p class="newer-note">${note}</p>`
  : html`<strong>The note was removed while you were typing.</strong>`}</div>`;

/** Adds frames to a job, or re-renders some. */
class MoreFrames extends JobForm {
  draw() {
    return html`<form class="save" @submit=${(/** @type {any} */ event) => this.#submit(event)}><input name="frames" aria-label="Frames to render, too" placeholder="1-10, 20" required>
      <button>Render these, too</button></form>`;
  }

  /** @param {any} event */
  async #submit(event) {
    event.preventDefault();
    const { target } = event;
    if (this.job && (await renderFrames(this.job, target.elements.frames.value, 'rendered')).length) target.reset();
  }
}
customElements.define('more-frames', MoreFrames);

/* A job in the queue: its priority, the jobs and the time that it waits for, and its limits. */

/** Return an instant as a field for local times has it. @param {string | undefined} instant */
function localTime(instant) {
  if (!instant) return '';
  const at = new Date(instant);
  return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/**
 * The fields: how each shows a condition, and how it reads it.
 * @type {{key: 'not_before' | 'done_by' | 'max_machines' | 'limits', name: string, type: string, hint: string, show: (value: any) => string, read: (text: string) => unknown}[]}
 */
const FIELDS = [
  { key: 'not_before', name: 'Not before', type: 'datetime-local', hint: '', show: localTime, read: (text) => text && new Date(text).toISOString() },
  { key: 'done_by', name: 'Done by', type: 'datetime-local', hint: '', show: localTime, read: (text) => text && new Date(text).toISOString() },
  { key: 'max_machines', name: 'Machines at most', type: 'number', hint: 'all', show: (most) => String(most ?? ''), read: Number },
  { key: 'limits', name: 'Shared limits', type: 'text', hint: 'none', show: (names) => (names ?? []).join(', '), read: (text) => text.split(',').filter((name) => name.trim()) },
];

class JobConditions extends JobForm {
  #draft = new Draft(this, async () => {
    const job = /** @type {Job} */ (this.job);
    const changes = FIELDS.flatMap(({ key, show, read }) => {
      const saved = show(job.conditions?.[key]);
      const text = this.#draft.get(key, saved);
      return text === saved ? [] : [[key, read(text)]];
    });
    const priority = Number(this.#draft.get('priority', job.priority));
    if (priority !== job.priority && !(await setPriority([job], priority)).length) return false;
    return !changes.length || (await setConditions(job, Object.fromEntries(changes))).length > 0;
  });

  draw() {
    const job = this.job;
    if (!job) return '';
    return html`${repeat(linksOf(job), (link) => link.job_id, (link) => linkRow(job, link))}
      <form class="conditions" @submit=${saveOnSubmit(this.#draft)}><label>Exact priority <input type="number" min="0" max="100" required .value=${this.#draft.get('priority', `${job.priority}`)}
        @input=${(/** @type {any} */ event) => this.#draft.set('priority', event.target.value, `${job.priority}`)}></label>${FIELDS.map(({ key, name, type, hint, show }) => {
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

/* The values with which a job is rendered instead of those in its file, one in each line. */

/** A name may have “=” within brackets. */
const LINE = /^((?:[^=["]|\[[^\]]*\])+)=(.*)$/;

/** @param {unknown} value */
const asText = (value) => (typeof value === 'string' && typeof parse(value) === 'string' ? value : JSON.stringify(value));

/** Return a typed value: a number, true, a list, or else the text itself. @param {string} text */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** @param {Record<string, unknown>} overrides */
const asLines = (overrides) => Object.entries(overrides).map(([name, value]) => `${name}=${asText(value)}`).join('\n');

/** The farm names the mistake in a line that is no override. @param {string} text */
const fromLines = (text) =>
  Object.fromEntries(text.split('\n').map((line) => line.trim()).filter(Boolean).map((line) => {
    const [, name, value] = line.match(LINE) ?? ['', line, ''];
    return [name.trim(), parse(value.trim())];
  }));

class JobOverrides extends JobForm {
  #draft = new Draft(this, async () => (await setOverrides(/** @type {Job} */ (this.job), fromLines(this.#draft.get('lines', '')))).length > 0);

  draw() {
    const saved = asLines(this.job?.overrides ?? {});
    const text = this.#draft.get('lines', saved);
    return html`<form class="overrides" @submit=${saveOnSubmit(this.#draft)}>
      <textarea aria-label="Overrides" rows=${Math.max(1, text.split('\n').length)} spellcheck="false" placeholder="samples=64"
        title="Values to render with instead of those in the file, one in each line: samples, size, device, camera, view_layers, engine, or a property’s path such as cycles.max_bounces. Finished frames stay as they are."
        .value=${text} @input=${(/** @type {any} */ event) => this.#draft.set('lines', event.target.value, saved)}></textarea>
      ${this.#draft.isEmpty ? '' : saveBar(this.#draft)}</form>`;
  }
}
customElements.define('job-overrides', JobOverrides);
