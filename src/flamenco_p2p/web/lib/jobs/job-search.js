// @ts-check
/**
 * The search box for jobs: "seq010 user:ana status:failed tag:gpu project:sprite since:7d"; all terms
 * must match. The menus beside it write the same terms.
 */

import { farm, now } from '../farm/farm.js';
import { summaryOf, titleOf } from './summary.js';

/** @typedef {import('../farm/farm.js').Job} Job */
/** @typedef {{name: string, value: string}} Term */

const DAY_MS = 24 * 3600_000;

/** Searchable fields besides metadata. @type {Map<string, (job: Job) => string | undefined>} */
const FIELDS = new Map([
  ['status', (job) => `${job.status}\n${summaryOf(job).state}`],
  ['user', (job) => `${job.submitter ?? ''} ${job.owner ?? ''} ${job.metadata.user ?? ''} ${job.metadata['user.name'] ?? ''}`],
  ['type', (job) => job.type],
  ['tag', (job) => farm.tags.find(({ id }) => id === job.worker_tag)?.name],
]);

/** Return the terms of a search, each with the name of its field, if it has one. @param {string} text @returns {Term[]} */
export const parseQuery = (text) =>
  (text.match(/[^\s:"]+:"[^"]*"?|"[^"]*"?|\S+/g) ?? []).map((word) => {
    const [, name, value] = /^([^\s:"]+):(.+)$/.exec(word) ?? [, '', word];
    return { name: (name ?? '').toLowerCase(), value: (value ?? '').replaceAll('"', '').toLowerCase() };
  });

/** Return the value that a search has for a field, in lower case; "" if none. @param {string} text @param {string} field */
export const queryValue = (text, field) => parseQuery(text).find(({ name }) => name === field)?.value ?? '';

/** Return a search with another value for a field; "" removes it. @param {string} text @param {string} field @param {string} value */
export function withQueryValue(text, field, value) {
  const others = (text.match(/[^\s:"]+:"[^"]*"?|"[^"]*"?|\S+/g) ?? []).filter((word) => !word.toLowerCase().startsWith(`${field}:`));
  return [...others, ...(value ? [`${field}:${/\s/.test(value) ? `"${value}"` : value}`] : [])].join(' ');
}

/** @param {string} text @returns {(job: Job) => boolean} */
export function jobFilter(text) {
  const checks = parseQuery(text).map(termFilter);
  return (job) => checks.every((fits) => fits(job));
}

/** @param {Term} term @returns {(job: Job) => boolean} */
function termFilter({ name, value }) {
  const at = name === 'since' || name === 'until' ? readDate(value) : NaN;
  if (name === 'since' && at) return (job) => Date.parse(job.created) >= at;
  if (name === 'until' && at) return (job) => Date.parse(job.created) < at + DAY_MS;
  return (job) => fieldText(job, name).toLowerCase().includes(value);
}

/** Return the beginning of a day: "today", "7d" (days ago) or "2026-12-01"; NaN if it is something else. @param {string} text */
export function readDate(text) {
  const midnight = new Date(now()).setHours(0, 0, 0, 0);
  if (text === 'today') return midnight;
  if (/^\d+d$/.test(text)) return midnight - (Number(text.slice(0, -1)) - 1) * DAY_MS;
  return /^\d{4}-\d\d-\d\d$/.test(text) ? new Date(`${text}T00:00`).getTime() : NaN;
}

/** @param {Job} job @param {string} name */
function fieldText(job, name) {
  if (!name) return searchableText(job);
  const getField = FIELDS.get(name);
  return (getField ? getField(job) : Object.entries(job.metadata).find(([key]) => key.toLowerCase() === name)?.[1]) ?? '';
}

/** @param {Job} job */
const searchableText = (job) =>
  [titleOf(job), job.submitter, job.comment, ...Object.values(job.metadata)].filter(Boolean).join('\n');

/** Return the submitter's name without the machine. @param {Job} job */
export const submitterOf = (job) => job.submitter?.split('@')[0] ?? '';
/** @param {Job} job */
export const projectOf = (job) => job.metadata.project ?? '';
