// @ts-check
/** A job's title, its kind and its estimated end. */

import { formatTime } from '../format.js';
import { polledGet } from '../farm/api.js';
import { now } from '../farm/farm.js';
import { viewOf } from './views.js';

/** @typedef {import('../farm/farm.js').Job} Job */
/**
 * `can_retry`: what failed may be tried again. `version`: its number among the jobs of its shot.
 * @typedef {{is_test?: boolean, has_deleted_tag?: boolean, can_retry?: boolean, deadline?: Deadline, version?: number, scene?: string, origin?: string, shot?: string, warnings?: number}} Summary
 * @typedef {{state: string, sentence: string, samples?: number, offered?: number, compared?: ComparedFrame[]}} Deadline
 * @typedef {{samples: number, frame: number, task_id: string}} ComparedFrame
 */

/** Return facts about a job that are not in its view; a set has none. @param {Job} job @returns {Summary} */
export const summaryOf = (job) => job.summary ?? {};

/** Return "v2" or "v2 (Night)" for the second job of a shot; "" for the only one. @param {Job} job */
export function versionOf(job) {
  const { version, scene, origin } = summaryOf(job);
  const details = [scene, origin].filter(Boolean).join(', ');
  return version ? `v${version}${details && ` (${details})`}` : '';
}

/** Return the name that the versions of a job's shot share, also after Save Incremental. @param {Job} job */
export const shotOf = (job) => summaryOf(job).shot || job.name;

/** Return "shot010 v2". @param {Job} job */
export const titleOf = (job) => `${job.name} ${versionOf(job)}`.trimEnd();

/** @param {Job} job */
export const percent = (job) => 100 * viewOf(job).share;

/** The kinds of jobs that people can filter by. */
export const KINDS = [
  { kind: 'works', name: 'Rendering' },
  { kind: 'waits', name: 'Waiting' },
  { kind: 'paused', name: 'Paused' },
  { kind: 'fails', name: 'Failed' },
  { kind: 'done', name: 'Done' },
  { kind: 'over', name: 'Canceled' },
];

/** @param {Job} job @returns {string} */
export const kindOf = (job) => (job.status === 'under-construction' ? 'waits' : viewOf(job).kind);

/** The kinds of jobs that have ended, by their status. @type {Record<string, string>} */
export const ENDED_KINDS = { completed: 'done', failed: 'fails', canceled: 'over' };

/** Whether a job runs a script: it has items and files, but no frames to show. @param {Job | undefined} job */
export const runsScript = (job) => job?.type === 'run-script';

/** Whether a job reads nothing but its copied files. A warning may be about a missing one, which may be back. @param {Job} job */
export const keepsItsFiles = (job) => Boolean(job.storage?.files) && !job.conditions?.after?.length && !summaryOf(job).warnings;

/** Whether somebody should look at a job that failed or cannot begin. @param {Job} job */
export const needsAttention = (job) => Boolean(viewOf(job).needs_attention);

/** Whether a job may miss its deadline. @param {Job} job */
export const isInDanger = (job) => ['offer', 'late'].includes(summaryOf(job).deadline?.state ?? '');

/** Whether a job has paused for the approval of its test frames. @param {Job} job */
export const awaitsApproval = (job) => viewOf(job).state === 'to approve';

/** Whether a job is rendered, but its results are late. @param {Job} job */
export const awaitsDelivery = (job) => job.status === 'completed' && viewOf(job).state === 'waiting';

/** Return when a job ended, or else when it last changed. @param {Job} job */
export const lastActive = (job) => job.ended ?? job.updated;

/** Whether a job renders its test frames, or waits for their approval. @param {Job | undefined} job */
export const isInTest = (job) => Boolean(job && (summaryOf(job).is_test || awaitsApproval(job)));

/* Estimated times as text, with no more precision than the estimate has. */

const MINUTE = 60_000;
const FORECAST_MS = 3000; // a machine that has gone must show in the times within five seconds

/** @typedef {{earliest_s?: number, likely_s?: number, latest_s?: number, why?: string, is_failing?: boolean}} Estimate */

/** Return when all jobs will be finished, and each job in the queue; undefined if unknown. @returns {{eta: Estimate, unknown: number, jobs?: Record<string, Estimate>} | undefined} */
export const forecast = () => polledGet('/api/p2p/v1/outlook', Math.floor(Date.now() / FORECAST_MS), FORECAST_MS).data;

/**
 * Return whether the usual estimate would disagree with the deadline's sentence, which knows the times of the present samples.
 * @param {Job} job @param {Estimate} [eta]
 */
export function contradictsDeadline(job, eta) {
  const { deadline } = summaryOf(job);
  return !!deadline && (deadline.state !== 'on-time' || now() + 1000 * (eta?.likely_s ?? 0) > Date.parse(job.conditions?.done_by ?? ''));
}

/** Return when a job in the queue will be finished. @param {import('../farm/farm.js').Job} job */
export function estimateOf(job) {
  if ((job.members ?? [job]).every(({ status }) => status in ENDED_KINDS)) return undefined;
  const known = forecast()?.jobs ?? {};
  const left = (/** @type {Job} */ { id }) => known[id]?.likely_s ?? Number.MAX_VALUE;
  const last = job.members?.filter(({ status }) => !(status in ENDED_KINDS)).sort((a, b) => left(b) - left(a))[0];
  const eta = /** @type {Estimate | undefined} */ (known[(last ?? job).id]);
  return contradictsDeadline(last ?? job, eta) ? undefined : eta;
}

/** Return "about 16:40" or "in a minute"; "" without an estimate. @param {Estimate | undefined} eta */
export function finishTime(eta) {
  if (eta?.likely_s === undefined) return '';
  if (eta.likely_s < 75) return 'in a minute';
  return `about ${rounded(eta.likely_s, eta)}`;
}

/** Return "16:10–17:30"; "" if that says nothing more. @param {Estimate | undefined} eta */
export function finishRange(eta) {
  if (eta?.latest_s === undefined || (eta.likely_s ?? eta.latest_s) < 75) return '';
  const [early, late] = [rounded(eta.earliest_s ?? 0, eta), rounded(eta.latest_s, eta)];
  return early === late ? '' : `${early}–${late}`;
}

/**
 * Round to a minute, or to five or ten minutes if the time is far off. All times of an estimate get one step, so they keep their order.
 * @param {number} seconds @param {Estimate} eta
 */
function rounded(seconds, eta) {
  const soonest = eta.earliest_s ?? eta.likely_s ?? 0;
  const step = (soonest < 1200 ? 1 : soonest < 7200 ? 5 : 10) * MINUTE;
  return formatTime(Math.round((now() + seconds * 1000) / step) * step);
}
