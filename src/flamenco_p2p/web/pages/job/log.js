// @ts-check
/**
 * The log of a task of the open job, and the search in the logs of all its tasks.
 *
 * Without a selected task, it is the log of a running task, else of a failed one. With "Follow running
 * tasks" the log of the next running task follows when this one has ended.
 */

import '../../elements/log-view.js';
import { chip } from '../../elements/status.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { navigate, route, withQuery } from '../../lib/browser/route.js';
import { shownFrame } from '../../lib/jobs/shown-frame.js';
import { NAME, NO, STATUS, WORKER, taskId } from '../../lib/jobs/tasks.js';
import { counted, formatSize } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

class JobLog extends Component {
  /** The task whose log is shown while none is selected. */
  #task = { job: '', no: /** @type {number | null} */ (null) };
  #followsRunning = false;
  /** The text to search in all logs. */
  #search = '';
  /** Where each further page of results begins. @type {string[]} */
  #pages = [];

  get topics() {
    return ['route', 'shown-frame', 'tasks', `jobs/${route.id}`];
  }

  draw() {
    const job = farm.jobs.get(route.id);
    const shown = shownFrame();
    const task = shown.followsNewest ? this.#defaultTask() : shown.task;
    const cell = task === null ? undefined : farm.tasks?.get(task);
    if (!job || task === null || !cell) return farm.tasks?.isComplete ? html`<p class="nothing">Not started yet.</p>` : '';
    const { attempt } = shown;
    const attempts = shown.settled ? (cachedGet(`/api/p2p/v1/tasks/${taskId(job.id, task)}/attempts`, cell[STATUS], 4000).data?.attempts ?? []) : [];
    const worker = [...farm.workers.values()].find(({ id }) => id.endsWith(cell[WORKER]) && cell[WORKER]);
    const attemptUrl = (/** @type {string | null} */ id) => withQuery({ task: String(task), frame: null, attempt: id, line: null });
    return html`<p class="tools"><strong>${cell[NAME]}</strong> ${chip(cell[STATUS])} <span class="dim">${worker ? `on ${worker.name}` : ''}</span>
        <label class="small" ?hidden=${!shown.followsNewest || !job.tally.active}><input type="checkbox" .checked=${this.#followsRunning}
          @change=${(/** @type {any} */ event) => ((this.#followsRunning = event.target.checked), this.redraw())}>Follow what is rendered</label></p>
      <nav class="kinds" aria-label="Attempts" ?hidden=${attempts.length < 2 && !attempt}>
        <a href=${attemptUrl(null)} aria-current=${attempt ? nothing : 'true'}>All</a>
        ${attempts.map((/** @type {any} */ one, /** @type {number} */ at) => html`<a href=${attemptUrl(one.id)}
          aria-current=${one.id === attempt ? 'true' : nothing}>${at + 1}. ${one.worker.name} <span class="dim">${one.outcome}</span></a>`)}
      </nav>
      ${this.#search ? this.#searchResults(job) : ''}
      <log-view job=${job.id} task=${task} attempt=${attempt || nothing} line=${route.query.get('line') ?? nothing} name=${`${job.name}, ${cell[NAME]}`}
        @line=${(/** @type {CustomEvent} */ { detail }) => navigate(withQuery({ task: String(task), frame: null, line: detail }), { replace: true })}
        @search-all=${(/** @type {CustomEvent} */ { detail }) => (([this.#search, this.#pages] = [detail, []]), this.redraw())}></log-view>`;
  }

  /** Return the task whose log is shown while none is selected. */
  #defaultTask() {
    const { tasks } = farm;
    if (!tasks) return null;
    if (this.#task.job !== tasks.job) this.#task = { job: tasks.job, no: null };
    const now = this.#task.no === null ? undefined : tasks.get(this.#task.no);
    if (now && (!this.#followsRunning || now[STATUS] === 'active')) return this.#task.no;
    const firstWith = (/** @type {string} */ status) => tasks.rows.find((row) => row[STATUS] === status)?.[NO];
    const no = firstWith('active') ?? this.#task.no ?? firstWith('failed') ?? shownFrame().task ?? null;
    if (tasks.isComplete) this.#task.no = no; // until then a better one may still arrive
    return no;
  }

  /** Return the tasks whose logs contain the text. @param {Job} job */
  #searchResults(job) {
    const parts = ['', ...this.#pages].map((after) => {
      const query = new URLSearchParams({ text: this.#search, ...(after && { after }) });
      return cachedGet(`/api/p2p/v1/jobs/${job.id}/logs?${query}`);
    });
    const results = parts.flatMap(({ data }) => data?.tasks ?? []);
    const [logs, bytes] = ['logs', 'size_bytes'].map((name) => parts.reduce((sum, { data }) => sum + (data?.[name] ?? 0), 0));
    const last = parts[parts.length - 1];
    return html`<section class="log-search" aria-label="Search in all logs">
      <p class="tools small"><span role="status">${last.error || (last.data ? `“${this.#search}” found in ${results.length} of ${counted(logs, 'log')} (${formatSize(bytes)}).` : 'Searching…')}</span>
        ${last.data?.next ? html`<button @click=${() => (this.#pages.push(last.data.next), this.redraw())}>Search more logs</button>` : ''}
        <button class="quiet" @click=${() => ((this.#search = ''), this.redraw())}>Close</button></p>
      <ul>${results.map((/** @type {any} */ one) => html`<li><a href=${withQuery({ task: String(one.no), frame: null, attempt: null, line: String(one.at) })}>${farm.tasks?.get(one.no)?.[NAME] ?? one.no}</a>
        <span class="dim small">${counted(one.count, 'line')}</span> <code class="ellipsis small">${one.line}</code></li>`)}</ul>
    </section>`;
  }
}

customElements.define('job-log', JobLog);
