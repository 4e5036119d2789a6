// @ts-check
/** The journal: who changed what in the farm, newest first, with search and filters. */

import '../elements/status.js';
import { cachedGet, get } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { html, repeat } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';
import { replaceQuery, route, withQuery } from '../lib/browser/route.js';
import { subscribe } from '../lib/farm/topics.js';

const PATH = '/api/p2p/v1/journal';
const PAGE = 100;
const TOPICS = { '': 'All', jobs: 'Jobs', machines: 'Machines', settings: 'Settings' };

const CHANGE_TOPICS = ['jobs', 'workers', 'settings', 'tags'];
let changeCount = 0;
subscribe(CHANGE_TOPICS, () => changeCount++);

/** @typedef {{id: string, time: string, who: string, what: string, topic: string, deed: string, about: string}} Line */

class FarmJournal extends Component {
  /** All known lines, newest first. @type {Line[]} */
  #lines = [];
  /** Whether there are no older lines. */
  #isComplete = false;
  #filter = '';

  get topics() {
    return ['route', ...CHANGE_TOPICS];
  }

  draw() {
    const search = route.query.get('q') ?? '';
    const topic = route.query.get('topic') ?? '';
    const about = route.query.get('about') ?? '';
    const day = route.query.get('day') ?? '';
    const until = Date.parse(`${day}T23:59:59`);
    const filter = new URLSearchParams({ search, topic, about, until: until ? new Date(until).toISOString() : '' }).toString();
    if (filter !== this.#filter) this.#lines = [];
    this.#filter = filter;
    const { data, error } = cachedGet(`${PATH}?${filter}&limit=${PAGE}`, changeCount);
    if (data) this.#merge(data.lines);
    const lines = this.#lines;
    return html`<search>
        <input type="search" aria-label="Find in the journal" placeholder="Search by name, action or job" .value=${search}
          @input=${(/** @type {any} */ event) => replaceQuery({ q: event.target.value })}>
        <select aria-label="About" @change=${(/** @type {any} */ event) => replaceQuery({ topic: event.target.value })}>
          ${Object.entries(TOPICS).map(([value, name]) => html`<option value=${value} .selected=${value === topic}>${name}</option>`)}
        </select>
        <input type="date" aria-label="Up to this day" title="Up to this day" .value=${day}
          @change=${(/** @type {any} */ event) => replaceQuery({ day: event.target.value })}>
        <a href=${withQuery({ about: null })} ?hidden=${!about}>Show everything</a>
        <a href=${`${PATH}.csv?${filter}`} download="journal.csv">Download as CSV</a>
      </search>
      ${error ? html`<p role="alert">${error}</p>` : ''}
      <ol class="journal">${repeat(lines, (line) => line.id, row)}</ol>
      ${data && !lines.length ? html`<p class="dim">No matching lines.</p>` : ''}
      <button ?hidden=${this.#isComplete} @click=${() => this.#loadOlder(filter)}>Show older</button>`;
  }

  /** Put the newest lines before the known ones; start over if there is a gap between them. @param {Line[]} newest */
  #merge(newest) {
    const last = this.#lines.findIndex(({ id }) => id === newest.at(-1)?.id);
    if (last < 0) this.#isComplete = newest.length < PAGE;
    this.#lines = last < 0 ? newest : [...newest, ...this.#lines.slice(last + 1)];
  }

  /** @param {string} filter */
  async #loadOlder(filter) {
    const { lines } = await get(`${PATH}?${filter}&limit=${PAGE}&after=${this.#lines.at(-1)?.id}`);
    if (filter !== this.#filter) return;
    this.#lines = [...this.#lines, ...lines];
    this.#isComplete = lines.length < PAGE;
    this.redraw();
  }
}

/** @param {Line} line */
const row = (line) => html`<li><time-ago class="small dim" at=${line.time}></time-ago>
  <span><strong>${line.who}</strong> ${farm.jobs.has(line.about) ? html`<a href=${`/jobs/${line.about}`}>${line.what}</a>` : line.what}</span></li>`;

customElements.define('farm-journal', FarmJournal);
