// @ts-check
/** What to show of a job or a set, as the node makes it: see farm/job_views.py. */

import { cachedGet } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { followTopic } from '../component.js';

/** @typedef {import('../farm/farm.js').Job} Job */
/**
 * @typedef {{kind: string, label: string, value?: string, jobs?: string[], workers?: string[]}} Action
 * @typedef {{id: string, name: string, sentence: string}} KeptMachine
 * @typedef {{
 *   code: string, topic: string, severity: string, line: string, details: string, remedy?: string,
 *   actions?: Action[], jobs?: {id: string, name: string}[], machines?: KeptMachine[]
 * }} Notice
 * @typedef {{
 *   status: string, state: string, kind: string, progress: string, short_progress: string, share: number,
 *   done: number, total: number, noun: string, machines?: number, failures?: string, needs_attention?: boolean,
 *   action?: Action, main?: Action, offers?: Action[], notices?: Notice[], undelivered?: number, expected_until_ms?: number
 * }} View
 */

const RECHECK_MS = 15_000; // some notices end without an event
/** @type {Record<string, string>} */
const PLAIN_KINDS = { active: 'works', paused: 'paused', failed: 'fails', completed: 'done', canceled: 'over' };

/** Return the view that the stream has sent. @param {Job} job @returns {View} */
export const viewOf = (job) => job.view ?? plainSetView(job);

/** The farm sends no view for a deleted set. @param {Job} job @returns {View} */
function plainSetView({ status, members = [] }) {
  const done = members.filter((job) => job.status === 'completed').length;
  const progress = `${done} of ${members.length} jobs`;
  /** @type {any} */
  const counts = { state: status, done, total: members.length, noun: 'job', share: done / Math.max(1, members.length) };
  return { ...counts, status, kind: PLAIN_KINDS[status] ?? 'waits', progress, short_progress: progress, notices: [] };
}

/** @param {Job} job */
export const wholePath = ({ id, members }) => (members ? `/api/p2p/v1/sets/${id}/view` : `/api/p2p/v1/jobs/${id}?notices=all`);

/** Return the answer with all notices; for a job, its details. @param {Job} job */
export function wholeAnswer(job) {
  followTopic('changes');
  const changes = job.status === 'completed' ? job.updated : farm.changes;
  const answer = cachedGet(wholePath(job), `${changes} ${Math.floor(Date.now() / RECHECK_MS)}`);
  const view = answer.data?.view ?? answer.data;
  answer.isPolled = Boolean(view?.undelivered) || about(view?.notices, 'delivery').length > 0; // files arrive without an event
  return answer;
}

/** Return the view with all notices; until that has arrived for the present state, with those of the stream. @param {Job} job @returns {View} */
export function wholeView(job) {
  const { data } = wholeAnswer(job);
  const whole = data?.view ?? data;
  return whole?.state === viewOf(job).state ? whole : viewOf(job);
}

/** @param {Notice[] | undefined} notices @param {string[]} topics */
export const about = (notices, ...topics) => (notices ?? []).filter(({ topic }) => topics.includes(topic));
