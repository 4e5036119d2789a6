// @ts-check
/** The icon, word and colour of each status of jobs, tasks and workers. */

import { html } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';
import { formatDateTime, timeAgo } from '../lib/format.js';

/** @typedef {{tone: string, word?: string, mark: unknown}} StatusStyle */

const marks = {
  // The corners that Blender draws around the tile it renders.
  works: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M2 5V2h3M11 2h3v3M14 11v3h-3M5 14H2v-3"/><path class="full" d="M6 6h4v4H6z"/></svg>`,
  done: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M2.500 8.500 6.500 12.500 13.500 4"/></svg>`,
  waits: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><circle cx="8" cy="8" r="5"/></svg>`,
  fails: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M3.500 3.500l9 9M12.500 3.500l-9 9"/></svg>`,
  again: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M8 1.800 14.400 13.500H1.600z"/><path d="M8 6.200v3.300M8 11.300v.4"/></svg>`,
  paused: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M5.500 3.500v9M10.500 3.500v9"/></svg>`,
  off: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><circle cx="8" cy="8" r="5.500"/><path d="M4.200 11.800l7.600-7.600"/></svg>`,
  sleeps: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M13.500 9.700A6 6 0 0 1 6.300 2.500a6 6 0 1 0 7.200 7.200z"/></svg>`,
  keeps: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="M3 3h10v4H3zM3 9h10v4H3z"/></svg>`,
  ready: html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><circle class="full" cx="8" cy="8" r="3.500"/></svg>`,
};

/** @type {Record<string, StatusStyle>} */
const STATUS_STYLES = {
  active: { tone: 'works', word: 'rendering', mark: marks.works },
  queued: { tone: 'waits', word: 'waiting', mark: marks.waits },
  completed: { tone: 'done', word: 'done', mark: marks.done },
  failed: { tone: 'fails', mark: marks.fails },
  'soft-failed': { tone: 'fails', word: 'retrying', mark: marks.again },
  paused: { tone: 'waits', mark: marks.paused },
  'pause-requested': { tone: 'waits', word: 'pausing', mark: marks.paused },
  canceled: { tone: 'waits', mark: marks.off },
  'cancel-requested': { tone: 'waits', word: 'canceling', mark: marks.off },
  requeueing: { tone: 'waits', mark: marks.waits },
  'under-construction': { tone: 'waits', word: 'being submitted', mark: marks.waits },
  // of jobs, as people see them (lib/jobs/summary.js)
  rendering: { tone: 'works', mark: marks.works },
  waiting: { tone: 'waits', mark: marks.waits },
  'to approve': { tone: 'works', mark: marks.paused },
  pausing: { tone: 'waits', mark: marks.paused },
  done: { tone: 'done', mark: marks.done },
  'partly done': { tone: 'done', mark: marks.done },
  canceling: { tone: 'waits', mark: marks.off },
  // of workers
  busy: { tone: 'works', word: 'rendering', mark: marks.works },
  awake: { tone: 'done', word: 'ready', mark: marks.ready },
  failing: { tone: 'fails', mark: marks.again },
  'in-use': { tone: 'rests', word: 'in use', mark: marks.waits },
  unavailable: { tone: 'rests', mark: marks.waits },
  testing: { tone: 'done', mark: marks.ready },
  starting: { tone: 'waits', mark: marks.waits },
  restart: { tone: 'waits', word: 'restarting', mark: marks.waits },
  asleep: { tone: 'rests', mark: marks.sleeps },
  offline: { tone: 'waits', word: 'off', mark: marks.off },
  stopped: { tone: 'waits', word: 'not rendering', mark: marks.off },
  member: { tone: 'waits', word: 'does not render', mark: marks.keeps },
  error: { tone: 'fails', word: 'not responding', mark: marks.fails },
};
const UNKNOWN = { tone: 'waits', mark: marks.waits };

/** @param {string} status @returns {StatusStyle} */
export const statusStyle = (status) => STATUS_STYLES[status] ?? UNKNOWN;

/** @param {string} status */
export const statusText = (status) => statusStyle(status).word ?? status;

/** Return a status with icon and word. @param {string} status @param {string} [word] */
export function chip(status, word = statusText(status)) {
  const { tone, mark } = statusStyle(status);
  return html`<span class="chip ${tone}">${mark}${word}</span>`;
}

/** A time relative to now, kept up to date, with the exact time as tooltip: <time-ago at="2026-…">. */
class TimeAgo extends Component {
  static observedAttributes = ['at'];

  get topics() {
    return ['clock'];
  }

  attributeChangedCallback() {
    this.redraw();
  }

  draw() {
    const at = Date.parse(this.getAttribute('at') ?? '');
    if (!at) return '';
    this.title = formatDateTime(at);
    return timeAgo(at);
  }
}
customElements.define('time-ago', TimeAgo);
