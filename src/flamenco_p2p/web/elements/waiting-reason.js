// @ts-check
/**
 * Why the tasks of a job wait, in one sentence with links, and a button that fixes it.
 *
 * The reasons come from the farm; here, machines with the same obstacle are grouped.
 */

import { cachedGet, refetch } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { pauseFarm } from '../lib/farm/settings.js';
import { html, repeat } from '../vendor/lit-html.js';
import { continueAnyway } from '../lib/jobs/conditions.js';
import { allowCpu, repairJob, runJobAction, setPriority, setTag } from '../lib/jobs/jobs.js';
import { jobsIn } from '../lib/jobs/sets.js';
import { summaryOf } from '../lib/jobs/summary.js';
import { changeTags, isGone, presenceText, runMachineAction, statusOf } from '../lib/machines/machines.js';
import { followTopic } from '../lib/component.js';
import { formatTime } from '../lib/format.js';

/** @typedef {import('../lib/farm/farm.js').Job} Job */
/** @typedef {{id: string, name: string, code: string, sentence: string, until?: string}} KeptWorker */
/** @typedef {{code: string, sentence: string, remedy?: string, workers: KeptWorker[]}} Reason */

const MAX_NAMED = 3; // more machines are counted instead of named

/** What keeps one machine from the task, and what keeps several. @type {Record<string, [string, string]>} */
const OBSTACLES = {
  type: ['does not run this kind of job', 'do not run this kind of job'],
  tag: ['lacks the tag', 'lack the tag'],
  files: ['cannot get the job’s files', 'cannot get the job’s files'],
  blender: ['has no suitable Blender', 'have no suitable Blender'],
  device: ['has no suitable graphics card', 'have no suitable graphics card'],
  memory: ['has too little memory', 'have too little memory'],
  variable: ['has no value for a variable', 'have no value for a variable'],
  blocked: ['is blocked after failures or wrong pictures', 'are blocked after failures or wrong pictures'],
  failed: ['has failed it', 'have failed it'],
  declined: ['has returned it', 'have returned it'],
  trial: ['gets single frames on trial', 'get single frames on trial'],
  'in-use': ['is in use', 'are in use'],
  leaving: ['is about to stop, sleep or restart', 'are about to stop, sleep or restart'],
  asleep: ['is asleep', 'are asleep'],
  offline: ['is off', 'are off'],
  busy: ['is busy with other jobs', 'are busy with other jobs'],
  running: ['is working on it', 'are working on it'],
  free: ['is about to start it', 'are about to start it'],
};
const RECHECK_MS = 15_000; // some reasons end without an event
/** Not worth mentioning while the job is being rendered. */
const NORMAL = ['offline', 'busy', 'running', 'free'];

/** Return the reasons why a job waits, the most important first. @param {Job} job @returns {Reason[]} */
function reasonsOf(job) {
  followTopic('farm');
  const { state } = summaryOf(job);
  const away = [...farm.workers.values()].filter((worker) => !['awake', 'busy'].includes(statusOf(worker))).map(presenceText);
  const version = [state, job.status, job.updated, job.priority, job.worker_tag, job.tally.ready > 0, farm.work.size, farm.workers.size, away, farm.status, farm.settingsVersion, Math.floor(Date.now() / RECHECK_MS), queueDigest(), summaryOf(job).waits_for, JSON.stringify(job.conditions)].join();
  const answer = cachedGet(pathOf(job), version, jobsIn([job]).some(({ id }) => hasStrandedWork(id)) ? 1000 : 5000); // its sentence counts down
  if (!answer.version.startsWith(`${state},`)) return []; // it explains a state that the job has left
  return (answer.data?.reasons ?? []).filter((/** @type {Reason} */ reason) => reason.code !== 'running' || isHeldUp(reason));
}

let digest = { position: '', value: 0 };

/** Return a number that changes with the jobs in the queue and their priorities: a reason counts those ahead. */
function queueDigest() {
  if (digest.position !== farm.position) {
    const queued = [...farm.jobs.values()].filter(({ status }) => status === 'queued' || status === 'active');
    digest = { position: farm.position, value: queued.reduce((sum, { priority }) => sum + 1000 + priority, 0) };
  }
  return digest.value;
}

/** Whether a machine has gone with a frame of a job. @param {string} job */
export const hasStrandedWork = (job) => [...farm.workers.values()].some((worker) => isGone(worker) && farm.work.get(worker.id)?.job_id === job);

/** Whether a reason tells of such a machine, or only of machines on which frames are suspended. @param {Reason} reason */
const isHeldUp = ({ code, workers }) => code === 'running' && workers.length > 0 && (workers.some((worker) => worker.code === 'offline') || workers.every((worker) => worker.code === 'in-use'));

/** @param {Job} job */
const pathOf = (job) => `/api/p2p/v1/jobs/${(job.lead ?? job).id}/why`;

/** Whether a job only waits for its turn. @param {Job} job */
export const isNextInLine = (job) => ['busy', 'soon', 'farm-paused'].includes(reasonsOf(job)[0]?.code);

/** Return why a job waits, without links and buttons. @param {Job} job */
export const waitingSentence = (job) => reasonsOf(job)[0]?.sentence ?? '';

/** Return why a job's tasks wait, "" if there is no obstacle. `hasButtons`: the job's own buttons are beside it. @param {Job} job */
export function waitingReason(job, hasButtons = false) {
  const [reason] = reasonsOf(job);
  if (!reason) return '';
  if ((job.members && reason.code !== 'paused') || isHeldUp(reason)) return html`<span class="why">${reason.sentence}</span>`;
  const isRendered = summaryOf(job).state === 'rendering';
  /** @type {Map<string, KeptWorker[]>} */
  const byObstacle = new Map();
  for (const worker of reason.workers) {
    if (reason.code === 'in-use' && ['in-use', 'offline', 'asleep'].includes(worker.code)) continue; // its sentence names them
    const state = farm.workers.get(worker.id)?.presence?.state;
    const obstacle = worker.code === 'offline' || (worker.code === 'in-use' && state === 'unavailable') ? (state ?? worker.code) : worker.code;
    if (!isRendered || !NORMAL.includes(worker.code)) byObstacle.set(obstacle, [...(byObstacle.get(obstacle) ?? []), worker]);
  }
  if (isRendered && reason.workers.length && !byObstacle.size && reason.code !== 'in-use') return '';
  const isSaidAlready = reason.code === 'busy' || (byObstacle.size === 1 && byObstacle.has(reason.code.replace('no-', '')));
  const parts = [...byObstacle].map(([code, workers], at) => html`${at ? ', ' : ''}${describeMachines(code, workers, reason.workers.length, job)}`);
  const fixes = repeat(fixesFor(job, reason, hasButtons), ({ name }) => `${job.id} ${name}`, ({ name, title, run }) => html` <button title=${title}
    @click=${() => run()?.then(() => refetch(pathOf(job)))}>${name}</button>`);
  return html`<span class="why" title=${reason.remedy ?? ''}>${reason.sentence}${parts.length && job.tally.ready && !isSaidAlready ? html` <span class="dim">${parts}.</span>` : ''}${fixes}</span>`;
}

/** Return "3 of 5 machines lack the tag “gpu”". @param {string} code @param {KeptWorker[]} workers @param {number} all @param {Job} job */
function describeMachines(code, workers, all, job) {
  const [one, many] = OBSTACLES[code] ?? [`is ${code}`, `are ${code}`];
  const allNames = workers.map(({ name }) => name);
  const names = workers.length <= MAX_NAMED
    ? workers.map(({ id, name, sentence }, at) => html`${at ? (at === workers.length - 1 ? ' and ' : ', ') : ''}<a href=${`/machines/${id}`} title=${sentence}>${name}</a>`)
    : html`<a href=${`/machines?${new URLSearchParams({ q: allNames.join(', ') })}`} title=${allNames.join(', ')}>${workers.length} of ${all} machines</a>`;
  const tag = code === 'tag' ? ` “${tagOf(job)}”` : '';
  const ends = workers.flatMap(({ until }) => (until ? [Date.parse(until)] : []));
  const first = ends.length && formatTime(Math.min(...ends));
  const until = !first ? '' : new Set(ends).size > 1 || ends.length < workers.length ? `; a schedule wakes ${workers.find(({ until }) => until && Date.parse(until) === Math.min(...ends))?.name}: ${first}` : ` until ${first}`;
  return html`${names} ${workers.length === 1 ? one : many}${tag}${until}`;
}

/** @param {Job} job */
const tagOf = (job) => farm.tags.find(({ id }) => id === job.worker_tag)?.name ?? '(deleted)';

/**
 * Return the buttons that remove an obstacle.
 * @param {Job} job @param {Reason} reason @param {boolean} hasButtons
 * @returns {{name: string, title: string, run: () => Promise<unknown> | undefined}[]}
 */
function fixesFor(job, reason, hasButtons) {
  const workersWith = (/** @type {string} */ code) =>
    reason.workers.flatMap((one) => (one.code === code ? (farm.workers.get(one.id) ?? []) : []));
  const { repair } = summaryOf(job);
  if (repair) return [{ name: repair.label, title: 'Remove the cause, and render what is missing', run: () => repairJob(job, repair) }];
  const onCpus = !job.device?.cpu_allowed && workersWith('device').length ? [{
    name: job.device?.gpu ? 'Render on CPUs' : 'Try anyway',
    title: 'Let machines without a suitable graphics card render this job with their processor',
    run: () => allowCpu([job]),
  }] : [];
  if (reason.code === 'held-up') return [{ name: 'Continue anyway', title: 'Do not wait for that job', run: () => continueAnyway(job) }];
  if (['after', 'not-before'].includes(reason.code) && hasButtons) return [{ name: 'Start now', title: 'Do not wait any longer', run: () => continueAnyway(job) }];
  if (reason.code === 'farm-paused') return [{ name: 'Resume farm', title: 'Render again', run: () => pauseFarm(false) }];
  if (reason.code === 'paused' && !hasButtons) return [{ name: 'Resume', title: 'Resume the job', run: () => runJobAction('Resume', [job]) }];
  if (reason.code === 'not-awake' && workersWith('asleep').length) {
    const sleepers = workersWith('asleep');
    return [{ name: sleepers.length === 1 ? `Wake ${sleepers[0].name}` : `Wake ${sleepers.length} machines`, title: 'Wake up until the next sleep', run: () => runMachineAction('Wake', sleepers) }, ...onCpus];
  }
  if (['no-device', 'not-awake'].includes(reason.code)) return onCpus;
  const lacking = workersWith('tag');
  const first = lacking.find(({ status }) => status === 'awake') ?? lacking[0];
  const allowAll = { name: 'Allow all machines', title: 'Remove the tag from the job', run: () => setTag([job], '') };
  if (reason.code === 'no-tag' && !farm.tags.some(({ id }) => id === job.worker_tag)) return [allowAll];
  if (reason.code === 'no-tag' && job.worker_tag && first) {
    const tag = job.worker_tag;
    return [
      { name: `Tag ${first.name}`, title: `Give ${first.name} the tag “${tagOf(job)}”`, run: () => changeTags(first, (ids) => [...ids, tag], `${first.name} has the tag now.`) },
      allowAll,
    ];
  }
  if (reason.code === 'busy' && reason.remedy && job.status === 'queued') {
    const highest = Math.max(...[...farm.jobs.values()].map((other) => (['active', 'queued'].includes(other.status) ? other.priority : 0)));
    if (highest < 100) return [{ name: 'Render next', title: 'Raise its priority above all other jobs', run: () => setPriority([job], highest + 1) }];
  }
  return [];
}
