// @ts-check
/**
 * Sets: jobs that were submitted together. In lists and tiles a set has the form of a job, with its jobs as `members`.
 * The farm has the same rules in rules/jobs/job_sets.py.
 */

import { get } from '../farm/api.js';
import { addArchivedJobs, farm, now } from '../farm/farm.js';
import { publish } from '../farm/topics.js';
import { ENDED_KINDS, lastActive, needsAttention, summaryOf } from './summary.js';

/** @typedef {import('../farm/farm.js').Job} Job */

const ARRIVAL_MS = 10 * 60_000; // for so long after its newest job, a set expects the missing ones
const RETRY_MS = 2500;
const STATE_ORDER = ['rendering', 'pausing', 'canceling', 'waiting', 'being submitted', 'to approve', 'paused', 'failed', 'canceled', 'done'];

/** The jobs of each set that this page has seen, so that a deleted one is not expected. @type {Map<string, Set<string>>} */
const arrived = new Map();
/** Whether the answer about a set is there. @type {Map<string, boolean>} */
const requested = new Map();
let arrivalTimer = 0;

/** Return the id of a job's set; "" if the job is alone. @param {Job} [job] */
export const setIdOf = (job) => (job?.set && job.set.size > 1 ? job.set.id : '');

/** Return the jobs for which these jobs and sets stand. @param {Job[]} all */
export const jobsIn = (all) => all.flatMap((one) => one.members ?? [one]);

/** @param {string} id @returns {Job | undefined} */
export const findSet = (id) => (id ? foldSets([...farm.jobs.values()].filter((job) => setIdOf(job) === id))[0] : undefined);

/** Return a list with one item for each set. @param {Iterable<Job>} jobs @returns {Job[]} */
export function foldSets(jobs) {
  return [...groupBy(jobs, setIdOf)].flatMap(([id, members]) => (id ? [asOneJob(id, members)] : members));
}

/** @template T @param {Iterable<T>} items @param {(item: T) => string} key @returns {Map<string, T[]>} */
export function groupBy(items, key) {
  const groups = new Map();
  for (const item of items) groups.get(key(item))?.push(item) ?? groups.set(key(item), [item]);
  return groups;
}

/** @param {string} id @param {Job[]} members @returns {Job} */
function asOneJob(id, members) {
  members.sort((a, b) => Date.parse(a.created) - Date.parse(b.created));
  const rank = (/** @type {Job} */ job) => STATE_ORDER.indexOf(summaryOf(job).state);
  const lead = members.reduce((best, job) => (rank(job) < rank(best) ? job : best));
  const sum = (/** @type {(job: Job) => number | boolean} */ of) => members.reduce((total, job) => total + Number(of(job)), 0);
  const total = Math.max(members.length, lead.set?.size ?? 0);
  const isOpen = expectsMore(id, members, total) && lead.status in ENDED_KINDS && lead.status !== 'canceled';
  const failed = members.filter(({ status }) => status === 'failed');
  const troubled = members.find(needsAttention) ?? failed[0];
  const cause = troubled && (summaryOf(troubled).failure || summaryOf(troubled).waits_for);
  const tally = Object.fromEntries(Object.keys(lead.tally).map((key) => [key, sum((job) => Reflect.get(job.tally, key))]));
  return {
    ...lead, id, members, lead, set: undefined, name: lead.set?.name ?? '', tally: { ...lead.tally, ...tally },
    status: isOpen ? 'under-construction' : lead.status,
    created: members[0].created, ended: undefined,
    updated: members.map(lastActive).reduce((a, b) => (Date.parse(a) > Date.parse(b) ? a : b)),
    summary: {
      state: lead.status === 'completed' && members.length < total ? 'partly done' : summaryOf(lead).state,
      done: sum(({ status }) => status === 'completed'), total, noun: 'job',
      share: sum((job) => summaryOf(job).done / Math.max(1, summaryOf(job).total)) / total,
      machines: sum((job) => summaryOf(job).machines),
      failures: failed.length ? `${failed.length} failed` : '',
      failure: cause ? `${labelOf(troubled)}: ${cause}` : '',
      needs_attention: members.some(needsAttention),
      warnings: sum((job) => summaryOf(job).warnings ?? 0),
    },
  };
}

/** Return what tells a job from the others of its set. @param {Job} job */
export const labelOf = (job) => Object.values(job.set?.labels ?? {}).join(' · ') || job.name;

/** Whether more jobs of a set may come. @param {string} id @param {Job[]} members oldest first @param {number} size */
function expectsMore(id, members, size) {
  const isRecent = now() - Date.parse(members[members.length - 1].created) < ARRIVAL_MS;
  if (members.length < size && (isRecent || farm.archivedCount)) loadSet(id);
  if (!isRecent || noteArrived(id, members) >= size) return false;
  clearTimeout(arrivalTimer); // no event says that the time is over
  arrivalTimer = window.setTimeout(() => publish('jobs'), ARRIVAL_MS / 20);
  return true;
}

/** Return how many jobs of a set have arrived, with these. @param {string} id @param {Job[]} jobs */
function noteArrived(id, jobs) {
  const ids = arrived.get(id) ?? new Set();
  for (const job of jobs) ids.add(job.id);
  arrived.set(id, ids);
  return ids.size;
}

/** Load the jobs of a set that the event stream does not send, once; return whether that is done. @param {string} id */
export function loadSet(id) {
  const key = `${farm.resets} ${id}`;
  if (!requested.has(key)) void fetchSet(id, key);
  return requested.get(key);
}

/** @param {string} id @param {string} key */
async function fetchSet(id, key) {
  requested.set(key, false);
  const { deletions } = farm;
  try {
    const [kept, deleted] = await Promise.all([false, true].map((bin) => get(`/api/v3/jobs?set=${id}&bin=${bin}`)));
    if (deletions !== farm.deletions) return void fetchSet(id, key);
    noteArrived(id, deleted.jobs);
    addArchivedJobs(kept.jobs);
  } catch (error) {
    if (/** @type {import('../farm/api.js').FarmError} */ (error).isTemporary) return void setTimeout(fetchSet, RETRY_MS, id, key);
  }
  requested.set(key, true);
  publish(`jobs/${id}`);
}
