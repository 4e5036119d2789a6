// @ts-check
/** The columns of the table of jobs: what each one shows, and how it sorts the jobs. */

import '../../elements/time-ago.js';
import { fixInRow } from '../../elements/fix-button.js';
import { progress } from '../../elements/progress.js';
import { chip } from '../../elements/status.js';
import { thumbnail } from '../../elements/frames/thumbnail.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { estimateOf, finishRange, finishTime } from '../../lib/jobs/estimates.js';
import { projectOf, submitterOf } from '../../lib/jobs/job-search.js';
import { KINDS, kindOf, progressText, summaryOf, titleOf } from '../../lib/jobs/summary.js';
import { compareNames, formatNumber, titleCase } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */
/**
 * `order`: how a menu calls its order. `key`: what jobs are sorted by; high numbers come first, and texts by alphabet.
 * `cell`: what a job shows in it. `wide`: its width in pixels at first. `isNumber`: aligned to the right.
 * @typedef {{id: string, name: string, order: string, key: (job: Job) => number | string, cell: (job: Job) => unknown, wide: number, isNumber?: boolean}} Column
 */

/** @param {Job} job */
const percent = (job) => (100 * summaryOf(job).done) / Math.max(1, summaryOf(job).total);
/** @param {Job} job */
const tagOf = (job) => farm.tags.find(({ id }) => id === job.worker_tag)?.name ?? '';
/** @param {number} value */
const unlessZero = (value) => (value ? formatNumber(value) : '');

/** Return why a job failed or needs somebody, or what it waits for. @param {Job} job */
export function failureLine(job) {
  const { failure, waits_for, is_held_up } = summaryOf(job);
  if (waits_for && !failure) return html`<span class=${`reason small ellipsis ${is_held_up ? 'fails' : 'dim'}`} title=${waits_for}>${waits_for}</span>`;
  return failure ? html`<span class="reason small fails ellipsis" title=${failure}>${failure}</span>` : '';
}

/** @type {Column[]} */
export const COLUMNS = [
  { id: 'name', name: 'Name', order: 'By name', wide: 232, key: ({ name }) => name,
    cell: (job) => html`${thumbnail(farm.thumbnails.get(job.id))}<strong class="ellipsis" title=${titleOf(job)}>${titleOf(job)}</strong>` },
  { id: 'status', name: 'Status', order: 'By status', wide: 100, key: (job) => -KINDS.findIndex(({ kind }) => kind === kindOf(job)), cell: (job) => chip(summaryOf(job).state) },
  { id: 'percent', name: 'Progress', order: 'By progress', wide: 116, key: percent,
    cell: (job) => html`${progress(job)}<span class="percent">${Math.floor(percent(job))} %</span>` },
  { id: 'frames', name: 'Frames', order: 'By number of frames', wide: 156, key: (job) => summaryOf(job).total, cell: (job) => progressText(job).replace(/ frames?(?=,|$)/, ''), isNumber: true },
  { id: 'problem', name: 'Problem', order: 'Failed first', wide: 300, key: (job) => Number(Boolean(summaryOf(job).failure)), cell: (job) => html`${failureLine(job)}${fixInRow(job)}` },
  { id: 'machines', name: 'Machines', order: 'By machines', wide: 84, key: (job) => summaryOf(job).machines, cell: (job) => unlessZero(summaryOf(job).machines), isNumber: true },
  { id: 'errors', name: 'Errors', order: 'By errors', wide: 64, key: ({ tally }) => tally.failed,
    cell: ({ tally }) => (tally.failed ? html`<span class="fails">${formatNumber(tally.failed)}</span>` : ''), isNumber: true },
  { id: 'left', name: 'Finishes', order: 'By time left', wide: 116, key: (job) => -(estimateOf(job)?.likely_s ?? Infinity),
    cell: (job) => html`<span title=${finishRange(estimateOf(job))}>${finishTime(estimateOf(job)) || finishRange(estimateOf(job))}</span>` },
  { id: 'priority', name: 'Priority', order: 'By priority', wide: 72, key: ({ priority }) => priority, cell: ({ priority }) => priority, isNumber: true },
  { id: 'person', name: 'Person', order: 'By person', wide: 92, key: submitterOf, cell: submitterOf },
  { id: 'project', name: 'Project', order: 'By project', wide: 120, key: projectOf, cell: projectOf },
  { id: 'submitted', name: 'Submitted', order: 'Newest first', wide: 104, key: ({ created }) => Date.parse(created), cell: ({ created }) => html`<time-ago at=${created}></time-ago>` },
  { id: 'changed', name: 'Changed', order: 'Last changed', wide: 120, key: ({ updated }) => Date.parse(updated), cell: ({ updated }) => html`<time-ago at=${updated}></time-ago>` },
  { id: 'type', name: 'Job type', order: 'By job type', wide: 170, key: ({ type }) => type, cell: ({ type }) => titleCase(type) },
  { id: 'tag', name: 'Tag', order: 'By tag', wide: 104, key: tagOf, cell: tagOf },
];

/** The columns in the order of their importance: until people choose, as many are shown as there is room for. */
export const BY_IMPORTANCE = ['name', 'status', 'percent', 'frames', 'submitted', 'problem', 'left', 'priority', 'person', 'project', 'machines', 'type', 'changed', 'tag', 'errors'];
const USUAL_ORDER = 'submitted';

/** Whether an order is that of the farm's lists, so that older jobs can be loaded page by page. @param {string} sort */
export const isNewestFirst = (sort) => !sort || sort === USUAL_ORDER;

/** Return the column by which a list is sorted, and whether in reverse. @param {string} sort such as "priority" or "-priority" */
export function readOrder(sort) {
  const id = sort.replace(/^-/, '') || USUAL_ORDER;
  const column = COLUMNS.find((one) => one.id === id) ?? /** @type {Column} */ (COLUMNS.find((one) => one.id === USUAL_ORDER));
  return { column, isReversed: sort.startsWith('-') };
}

/** Return jobs in an order; jobs without a text come last, and equal ones newest first. @param {Job[]} jobs @param {string} sort */
export function sortJobs(jobs, sort) {
  const { column, isReversed } = readOrder(sort);
  const keyed = jobs.map((job) => ({ job, key: column.key(job), at: Date.parse(job.created) }));
  const sign = isReversed ? -1 : 1;
  const compare = (/** @type {any} */ a, /** @type {any} */ b) =>
    typeof a === 'string' ? Number(!a) - Number(!b) || sign * compareNames(a, b) : a === b ? 0 : sign * (a < b ? 1 : -1);
  keyed.sort((a, b) => compare(a.key, b.key) || (column.id === 'priority' ? a.at - b.at : b.at - a.at) || (a.job.id < b.job.id ? 1 : -1)); // ids are chosen by submitters, and have no order
  return keyed.map(({ job }) => job);
}
