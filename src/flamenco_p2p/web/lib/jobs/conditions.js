// @ts-check
/** What jobs wait for, and their limits: changing them, and dragging one job onto another. */

import { runAction } from '../farm/actions.js';
import { request } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { ENDED_KINDS, titleOf } from './summary.js';

/** @typedef {import('../farm/farm.js').Job} Job */
/** @typedef {{job_id: string, by_frame: boolean}} Link */
/** @typedef {{after?: Link[], not_before?: string, done_by?: string, max_machines?: number, limits?: string[]}} Conditions */

const NONE = { after: [], not_before: '', done_by: '', max_machines: 0, limits: [] };
const DRAGGED = 'application/x-flamenco-p2p-job';
const MAX_CHOICES = 100;

/** @param {Job} job @param {Conditions} change */
const send = (job, change) => request('POST', `/api/p2p/v1/jobs/${job.id}/conditions`, change);

/** Give a job back the conditions that it has in this record. @param {Job} job */
const undo = (job) => send(job, { ...NONE, ...job.conditions });

/** @param {Job} job */
export const linksOf = (job) => job.conditions?.after ?? [];

/** @param {Job} job @param {Conditions} change @param {string} [said] */
export const setConditions = (job, change, said = `The conditions of “${titleOf(job)}” are changed.`) => runAction([job], () => send(job, change), () => said, undo);

/** @param {Job} job */
export const removeDeadline = (job) => setConditions(job, { done_by: '' }, `“${titleOf(job)}” has no deadline any more.`);

/** Let jobs wait for another one, too. @param {Job[]} all @param {string} id of that one */
export const startAfter = (all, id) =>
  runAction(all, (job) => send(job, { after: [...linksOf(job), { job_id: id, by_frame: false }] }),
    (count) => `${count === 1 ? `“${titleOf(all[0])}” waits` : `${count} jobs wait`} for “${farm.jobs.get(id)?.name}”.`, undo);

/** @param {Job} job */
export const continueAnyway = (job) =>
  runAction([job], () => request('POST', `/api/p2p/v1/jobs/${job.id}/continue`), () => `“${titleOf(job)}” no longer waits for that.`, undo);

/** Return the newest jobs that these could wait for. @param {Job[]} all */
export const awaitableJobs = (all) =>
  [...farm.jobs.values()]
    .filter(({ id, status }) => status !== 'completed' && !all.some((job) => job.id === id || linksOf(job).some((link) => link.job_id === id)))
    .sort((a, b) => Date.parse(b.created) - Date.parse(a.created)).slice(0, MAX_CHOICES);

/** Return the other jobs that cannot start without these. @param {Job[]} all */
function waitingFor(all) {
  const unfinished = new Set(all.filter(({ status }) => status !== 'completed').map(({ id }) => id));
  return [...farm.jobs.values()].filter((job) => !(job.status in ENDED_KINDS) && !unfinished.has(job.id) && linksOf(job).some((link) => unfinished.has(link.job_id)));
}

/** Return the question before jobs are deleted for which others wait; "" if none do. @param {Job[]} all */
export function confirmWaiting(all) {
  const [first, ...others] = waitingFor(all);
  return first ? `Delete: “${first.name}”${others.length ? ` and ${others.length} more` : ''} will not start` : '';
}

/** Return the attribute `draggable` of a job's row. @param {Job} job */
export const canWait = (job) => String(!job.members && !(job.status in ENDED_KINDS));

/** @param {Job} job */
export const startDragging = (job) => (/** @type {DragEvent} */ event) => event.dataTransfer?.setData(DRAGGED, job.id);

/** @param {Job} target */
export const allowDrop = (target) => (/** @type {DragEvent} */ event) => {
  if (!target.members && target.status !== 'completed' && event.dataTransfer?.types.includes(DRAGGED)) event.preventDefault();
};

/** Let the dragged job wait for the one on which it is dropped. @param {Job} target */
export const drop = (target) => (/** @type {DragEvent} */ event) => {
  const job = farm.jobs.get(event.dataTransfer?.getData(DRAGGED) ?? '');
  event.preventDefault();
  if (job && job.id !== target.id) void startAfter([job], target.id);
};
