// @ts-check
/** The actions for one or several jobs. */

import { runAction, showToast } from '../farm/actions.js';
import { cachedGet, get, refetch, request } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { isOnNodesMachine, navigate, route } from '../browser/route.js';
import { lossToConfirm, runningWork, statusOf } from '../machines/machines.js';
import { refetchJob } from './job-search.js';
import { jobsIn } from './sets.js';
import { confirmWaiting } from './conditions.js';
import { ENDED_KINDS, awaitsApproval, keepsItsFiles, shotOf, summaryOf, titleOf } from './summary.js';
import { viewOf } from './views.js';
import { counted, joinNames } from '../format.js';

/** @typedef {import('../farm/farm.js').Job} Job */

/** The address of the deleted jobs that can be restored. */
export const DELETED_JOBS = '/api/v3/jobs?bin=true&order=newest&limit=1000';
export const PRIORITIES = [90, 70, 50, 30, 10];
const RESULTS_SHOWN = 5;

/** Return the other jobs of the same .blend or shot that have pictures: earlier ones first, the latest at the top. @param {Job} job */
export function otherVersions(job) {
  if (!job.settings.blendfile) return [];
  const isVersion = (/** @type {Job} */ other) =>
    other !== job && (other.settings.blendfile === job.settings.blendfile || shotOf(other) === shotOf(job)) && other.metadata.project === job.metadata.project && farm.thumbnails.has(other.id);
  const isLater = (/** @type {Job} */ other) => Number(Date.parse(other.created) > Date.parse(job.created));
  const isOtherScene = (/** @type {Job} */ other) => Number(other.settings.scene !== job.settings.scene);
  return [...farm.jobs.values()].filter(isVersion).sort((a, b) => isOtherScene(a) - isOtherScene(b) || isLater(a) - isLater(b) || Date.parse(b.created) - Date.parse(a.created));
}

/** @param {string} status */
const setStatus = (status) => (/** @type {Job} */ job) =>
  request('POST', `/api/${job.members ? 'p2p/v1/sets' : 'v3/jobs'}/${job.id}/setstatus`, { status, reason: 'asked for on the page' });

const pause = setStatus('pause-requested');
const resume = setStatus('queued');
const cancel = setStatus('cancel-requested');
const requeue = setStatus('requeueing');

/** Undo a cancellation. Requeueing would forget failures and start paused jobs. @param {Job} job */
async function uncancel(job) {
  await pause(job);
  if (!job.status.startsWith('pause')) await resume(job);
}

/** Return `undo`, unless a job waits for approval: no request makes it wait for that again. @param {Job[]} all @param {(job: Job) => Promise<unknown>} undo */
const ifRestorable = (all, undo) => (all.some(awaitsApproval) ? undefined : undo);

/** @param {string} method @param {(job: Job) => string} path */
const changeDeletion = (method, path) => (/** @type {Job} */ job) =>
  request(method, path(job)).finally(() => {
    refetch(DELETED_JOBS);
    refetchJob(job.id);
  });
const softDelete = changeDeletion('POST', ({ id }) => `/api/p2p/v1/jobs/${id}/bin`);
const restore = changeDeletion('DELETE', ({ id }) => `/api/p2p/v1/jobs/${id}/bin`);
const requestDeletion = changeDeletion('DELETE', ({ id }) => `/api/v3/jobs/${id}`);

/** Delete a job; if it stays until its results are delivered, say so. @param {Job} job */
async function deletePermanently(job) {
  const { undelivered = [] } = await get(`/api/v3/jobs/${job.id}/what-would-delete-do`);
  await requestDeletion(job);
  const others = undelivered.length - RESULTS_SHOWN;
  if (undelivered.length) showToast(`“${titleOf(job)}” stays until its results have arrived: ${undelivered.slice(0, RESULTS_SHOWN).join(', ')}${others > 0 ? ` and ${others} more` : ''}.`);
}

/** Return the message for `runAction`: a job's name or the number of jobs, and what happened. @param {string} one @param {string} [many] */
const said = (one, many = one) => (/** @type {number} */ count, /** @type {Job[]} */ [job]) =>
  count === 1 ? `“${titleOf(job)}” ${one}` : `${counted(count, 'job')} ${many}`;

/** Return a sentence about machines that may not hear of a change; "" if all respond. */
function ifCutOff() {
  const silent = [...farm.workers.values()].filter((worker) => worker.node && statusOf(worker) === 'error').map(({ name }) => name);
  return silent.length ? ` Not responding: ${joinNames(silent)}. A machine that was cut off with the job may render on.` : '';
}

/** @typedef {import('../../elements/action-button.js').Action<Job>} Action */

/** Return the running tasks of these jobs. @param {Job[]} all */
const currentWork = (all) => runningWork().filter(({ job_id }) => all.some(({ id }) => id === job_id));

/** Return the confirmation for an action that stops long-running tasks. @param {string} name */
const confirmLoss = (name) => (/** @type {Job[]} */ all) => {
  const loss = lossToConfirm(currentWork(all));
  return loss && `${name}: ${loss}`;
};

/** Actions with a button. `confirm`: the question if it cannot be undone. @type {Record<string, Action>} */
const ACTION = {
  pause: {
    name: 'Pause', title: 'Finish running frames first',
    fits: ({ status }) => status === 'active' || status === 'queued',
    act: (all) => runAction(all, pause, said(`will pause when running frames are done.${ifCutOff()}`), resume),
  },
  resume: {
    name: 'Resume',
    label: (job) => (awaitsApproval(job) ? 'Render all' : 'Resume'),
    fits: ({ status }) => status === 'paused' || status === 'pause-requested',
    act: (all) => runAction(all, resume, said('has resumed.', 'have resumed.'), ifRestorable(all, pause)),
  },
  cancel: {
    name: 'Cancel', title: 'Stop at once; rendered frames are kept, except in unfinished chunks',
    fits: ({ status }) => !(status in ENDED_KINDS) && status !== 'cancel-requested',
    confirm: confirmLoss('Cancel'),
    act: (all) => runAction(all, cancel, said(`canceled. Rendered frames are kept${all.some(({ settings }) => Number(settings.chunk_size) > 1) ? ', except those of unfinished chunks' : ''}.${ifCutOff()}`), all[0].members ? undefined : ifRestorable(all, uncancel)),
  },
  requeue: {
    name: 'Requeue', renders: true,
    fits: ({ status }) => ['failed', 'canceled', 'cancel-requested'].includes(status),
    act: (all) => runAction(all, requeue, said('requeued. Rendered frames are kept.')),
  },
  retry: {
    name: 'Try again', title: 'What is done is kept',
    label: (job) => (viewOf(job).action?.kind === 'retry' && viewOf(job).action?.label) || 'Try again',
    fits: (job) => Boolean(summaryOf(job).can_retry) && ['queued', 'active', 'failed'].includes(job.status), // it would resume the others
    act: (all) => runAction(all, requeue, said('requeued. Rendered frames are kept.')),
  },
  again: {
    name: 'Re-render all', renders: true,
    fits: ({ status }) => status === 'completed',
    confirm: (all) => `Re-render all frames of ${all.length === 1 ? 'the job' : counted(all.length, 'job')}${all.every(keepsItsFiles) ? ', from the files as they were submitted' : ''}?`,
    act: (all) => runAction(all, requeue, said('requeued with all frames.')),
  },
  delete: {
    name: 'Delete',
    fits: (job) => !job.delete_requested_at,
    confirm: (all) => confirmWaiting(all) || confirmLoss('Delete')(all),
    act: (all) => runAction(all, softDelete, said(`deleted. Rendered frames are kept.${all.every(({ status }) => status in ENDED_KINDS) ? '' : ifCutOff()}`), restore),
  },
};

/** The actions for several jobs; Delete is the last one. */
export const JOB_ACTIONS = Object.values(ACTION).filter((action) => action !== ACTION.retry);

/** Return the actions for the jobs of a selection. For a set, the farm also applies some to jobs that arrive later. @param {Job[]} selected @returns {Action[]} */
export function actionsFor([set, ...others]) {
  if (!others.length && RETRY.fits(set)) return JOB_ACTIONS.map((action) => (action === ACTION.requeue ? RETRY : action));
  if (others.length || !set.members || set.members.length >= viewOf(set).total) return JOB_ACTIONS;
  const stops = [ACTION.pause, ACTION.cancel];
  return JOB_ACTIONS.map((action) => ([...stops, ACTION.resume, ACTION.requeue].includes(action) ? {
    ...action,
    fits: (job) => action.fits(job) || (stops.includes(action) && set.status === 'under-construction'),
    act: () => action.act([set]),
  } : action));
}

/** The action that tries again what has failed in a job. */
export const RETRY = ACTION.retry;

/** Submit a job again with the files that it has lacked, and follow it to its new version. @param {Job} job */
async function copyAndGoOn({ id }) {
  const { job_ids: [created] } = await request('POST', `/api/p2p/v1/jobs/${id}/render-again?copy_files=true`);
  if (created && route.id === id) navigate(`/jobs/${created}`);
}

/** Remove the cause of a failure, and render what is missing. @param {Job[]} all @param {string} kind @param {string} label */
export const repairJobs = (all, kind, label) =>
  runAction(all, (job) => (kind === 'copy' ? copyAndGoOn(job) : request('POST', `/api/p2p/v1/jobs/${job.id}/repair`, { kind })),
    (count, [job]) => `${label}: only what is missing in ${count === 1 ? `“${titleOf(job)}”` : counted(count, 'job')}.`);

/** @param {Job} job or set */
export const pathOf = ({ id, members }) => `/api/p2p/v1/${members ? 'sets' : 'jobs'}/${id}`;

/** Open the folder of a job's frames in the file manager of this machine. @param {Job} job */
export const openFolder = (job) => runAction([job], () => request('POST', `${pathOf(job)}/folder`), () => 'Folder opened.');

/** Return the folder of a job's frames: on this machine, or else as the farm calls one that all machines see. @param {Job} job */
export function folderOf(job) {
  const { data, error } = cachedGet(`${pathOf(job)}/folder`, job.tally.done); // a script may choose another one
  const shared = String(job.settings.render_output_path ?? '').replace(/[\\/][^\\/]*$/, '') || String(job.settings.folder ?? '');
  return { isKnown: Boolean(data || error), isHere: Boolean(data?.folder), path: data?.folder || (job.storage?.files || job.members || shared.startsWith('{') ? '' : shared) };
}

/** Whether this machine may have a folder with frames of a job, which only the node knows. @param {Job} job */
export const mayHaveFolder = (job) => isOnNodesMachine && !job.members && job.tally.done > 0;

/** Let a failure need no attention any more. @param {Job} job */
export const dismissFailure = (job) =>
  runAction(jobsIn([job]).filter(({ status }) => status === 'failed'), ({ id }) => request('POST', `/api/p2p/v1/jobs/${id}/dismiss`), () => `The failure of “${titleOf(job)}” is dismissed.`);

/** The actions for deleted jobs. @type {Action[]} */
export const DELETED_JOB_ACTIONS = [
  { name: 'Restore', fits: (job) => !job.delete_requested_at, act: (all) => runAction(all, restore, said('restored.'), softDelete) },
  {
    name: 'Delete permanently',
    fits: (job) => !job.delete_requested_at,
    confirm: (all) => `Delete ${all.length === 1 ? 'it' : counted(all.length, 'job')} permanently?`,
    act: (all) => runAction(all, deletePermanently, said('is being deleted permanently.', 'are being deleted permanently.')),
  },
];

/** @param {string} name of the action @param {Job[]} all jobs, or a set */
export function runJobAction(name, all) {
  const action = actionsFor(all).find((one) => one.name === name);
  return action?.act(jobsIn(all).filter(action.fits));
}

/** @param {Job[]} all @param {number} samples */
export const acceptSamples = (all, samples) =>
  runAction(all, (job) => request('POST', `${pathOf(job)}/samples`, { samples }), said(`is rendered with ${counted(samples, 'sample')}.`, `are rendered with ${counted(samples, 'sample')}.`));

/** @param {Job[]} all @param {number} priority */
export function setPriority(all, priority) {
  const before = new Map(all.map((job) => [job.id, job.priority]));
  const set = (/** @type {Job} */ job, /** @type {number} */ to) =>
    request('POST', `/api/v3/jobs/${job.id}/setpriority`, { priority: to });
  return runAction(
    all,
    (job) => set(job, priority),
    said(`now has priority ${priority}.`, `now have priority ${priority}.`),
    (job) => set(job, Math.min(100, Math.max(0, before.get(job.id) ?? 50))),
  );
}

/** Let machines without a suitable graphics card render jobs with their processor. @param {Job[]} all */
export const allowCpu = (all) =>
  runAction(all, (job) => request('POST', `/api/p2p/v1/jobs/${job.id}/allow-cpu`), said('may be rendered on CPUs.'));

/** @param {Job[]} all */
export const makeFinalVideo = (all) =>
  runAction(all, (job) => request('POST', `/api/p2p/v1/jobs/${job.id}/final-video`), () => 'The final video is being made. No frame is rendered.');

/** Render what is left of a job with other values than its file has. @param {Job} job @param {Record<string, unknown>} overrides */
export function setOverrides(job, overrides) {
  const before = job.overrides ?? {};
  const set = (/** @type {Record<string, unknown>} */ to) => request('PUT', `/api/p2p/v1/jobs/${job.id}/overrides`, { overrides: to });
  return runAction([job], () => set(overrides), () => `The overrides of “${titleOf(job)}” are saved. Finished frames stay as they are.`, () => set(before));
}

/** Restrict jobs to workers with a tag, or allow all workers. @param {Job[]} all @param {string} tag its id, or "" */
export function setTag(all, tag) {
  const before = new Map(all.map((job) => [job.id, job.worker_tag ?? '']));
  const set = (/** @type {Job} */ job, /** @type {string} */ to) =>
    request('POST', `/api/v3/jobs/${job.id}/settag`, to ? { id: to } : {});
  const name = farm.tags.find(({ id }) => id === tag)?.name;
  return runAction(
    all,
    (job) => set(job, tag),
    said(name ? `restricted to machines with the tag “${name}”.` : 'allowed on all machines.'),
    all.some((job) => summaryOf(job).has_deleted_tag) ? undefined : (job) => set(job, before.get(job.id) ?? ''),
  );
}
