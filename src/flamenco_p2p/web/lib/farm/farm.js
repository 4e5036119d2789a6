// @ts-check
/**
 * The page's copy of the farm's state. Only updates from the event stream change it.
 *
 * Topics tell components what has changed: `farm` (name, status, nodes), `jobs` and `jobs/ID`,
 * `workers`, `work`, `tags`, `settings`, `tasks` (of the open job), `logs/NUMBER`, `thumbnails`,
 * `pictures/ID`, and `changes` (anything).
 */

import { Tasks } from '../jobs/tasks.js';
import { publish } from './topics.js';

/** @typedef {{total: number, ready: number, active: number, done: number, failed: number, canceled: number}} Tally */
/**
 * @typedef {{
 *   id: string, name: string, type: string, priority: number, status: string, activity: string,
 *   created: string, updated: string, ended?: string, settings: Record<string, any>, metadata: Record<string, string>,
 *   steps_completed: number, steps_total: number, tally: Tally, summary?: import('../jobs/summary.js').Summary, worker_tag?: string, submitter?: string,
 *   owner?: string, comment?: string, note?: string, delete_requested_at?: string, binned_at?: string, blender?: {version: string, newer_allowed: boolean, chosen?: string},
 *   device?: {gpu?: boolean, cpu_allowed?: boolean, larger_than_mib?: number, eevee?: boolean, draws_on_card?: boolean, memory_over_mib?: number},
 *   set?: {id: string, name: string, size: number, labels?: Record<string, string>}, members?: Job[],
 *   view?: import('../jobs/views.js').View, set_view?: import('../jobs/views.js').View,
 *   overrides?: Record<string, unknown>, conditions?: import('../jobs/conditions.js').Conditions, storage?: any
 * }} Job
 * @typedef {{
 *   id: string, name: string, status: string, version: string, can_restart: boolean, last_seen?: string,
 *   status_change?: {status: string, is_lazy: boolean}, ip_address: string, platform: string,
 *   supported_task_types: string[], tags?: Tag[], sleep_schedule?: any, blenders?: any[], node?: string,
 *   availability?: {takes: string, reason: string, is_asleep?: boolean}, trouble?: string, presence?: {state: string, text: string}
 * }} Worker
 * @typedef {{
 *   worker_id: string, job_id?: string, task_id?: string, name?: string, steps_completed?: number,
 *   role?: string, frames?: string, steps_total?: number, since?: string, heard?: string, frame?: {done: number, left_s?: number | null, is_evaluating?: boolean, compiles?: string}, frame_at?: string, others?: Work[], held?: boolean
 * }} Work
 * @typedef {{id: string, name: string, description?: string}} Tag
 * @typedef {{job_id: string, frame: number, task: number, at: number}} Thumbnail
 * @typedef {{
 *   id: string, name: string, url: string, role: string, online: boolean, applied: number, lag: number,
 *   seen_s: number | null, version: string, why: string, temporary?: boolean,
 *   power?: {setting: string, once: string, state: string, text: string, is_due: boolean}
 * }} FarmNode
 * @typedef {{line: string, details: string, remedy: string, action: string, button: string, fingerprints: string[]}} Obstacle
 * @typedef {{
 *   farm: string, generation: string, depth: number, term: number, now: string, age_s: number | null,
 *   manager: {id: string, name: string, url: string} | null, nodes: FarmNode[], voters: string[], obstacle?: Obstacle | null, trust_question?: {line: string, details: string, fingerprints: string[]} | null, addon_is_gone?: boolean,
 *   provisional: boolean, notes: string[], absences?: string[], removed?: boolean, failing_channels?: Record<string, string>, unreachable?: string, disconnected?: string, unplugging?: {text: string, line?: string, is_warning: boolean}, has_provider?: boolean, locked?: boolean, refused?: {name: string, address: string, network: string}[], strangers: {farm: string, name: string, node_name: string, url: string}[]
 * }} Cluster
 */

export const farm = {
  name: '',
  /** What the farm does, in a sentence. */
  headline: '',
  status: '',
  /** The node that serves this page. */
  node: /** @type {HTMLMetaElement} */ (document.querySelector('meta[name=node]')).content,
  /** The newest version of the page that this node serves. */
  pageVersion: '',
  /** Whether this browser is a read-only visitor. */
  readOnly: false,
  /** @type {Cluster | null} */
  cluster: null,
  /** @type {Map<string, Job>} */
  jobs: new Map(),
  /** The views of sets, by id. @type {Map<string, import('../jobs/views.js').View>} */
  sets: new Map(),
  /** Counts changes of jobs, machines and settings, on which the notices of any job may depend. */
  changes: 0,
  /** The number of older jobs that are not in `jobs`. */
  archivedCount: 0,
  /** Counts complete updates: each one drops jobs that were requested separately. */
  resets: 0,
  /** Counts changes to many tasks of the open job at once, such as a merge of their attempts. */
  taskResets: 0,
  /** Counts merges of a split farm: each may change any answer, although its job looks the same. */
  merges: 0,
  /** Counts deletions: an answer requested before one may still contain the deleted thing. */
  deletions: 0,
  /** The farm's log position of this state; empty before the first complete update. */
  position: '',
  /** @type {Map<string, Worker>} */
  workers: new Map(),
  /** The workers' current tasks, by worker id. @type {Map<string, Work>} */
  work: new Map(),
  /** @type {Tag[]} */
  tags: [],
  /** The tasks of the open job. @type {Tasks | null} */
  tasks: null,
  /** The newest thumbnail of each job that has one. @type {Map<string, Thumbnail>} */
  thumbnails: new Map(),
  /** Counts changes of settings; cached answers about settings depend on it. */
  settingsVersion: 0,
  /** When this node last heard from the manager, in milliseconds of the farm's clock. */
  managerSeenAt: 0,
  /** How old the state was at the last update, in seconds. */
  dataAge: 0,
  /** By how much this machine's clock is behind the farm's, in milliseconds. */
  clockOffset: 0,
};

/** Apply an update from the event stream. @param {any} update @param {string} position the log position after it */
export function applyUpdate(update, position) {
  farm.clockOffset = Date.parse(update.now) - Date.now();
  if (update.anew) reset();
  if (update.node) for (const records of [farm.workers, farm.work]) records.clear(); // the first update lists all of them
  if (update.anew) farm.archivedCount = update.older ?? 0;
  if (update.anew || update.node) farm.taskResets++; // a merge may have been missed
  if (update.merged || (update.anew && farm.position)) {
    farm.merges++;
    publish('merges');
  }
  if (update.page) farm.pageVersion = update.page;
  if (update.headline !== undefined && update.headline !== farm.headline) {
    farm.headline = update.headline;
    publish('farm');
  }
  if (update.cluster) {
    const { manager, age_s } = update.cluster;
    if (manager || !farm.managerSeenAt) farm.managerSeenAt = Date.parse(update.now) - 1000 * (age_s ?? 0);
    farm.dataAge = (Date.parse(update.now) - farm.managerSeenAt) / 1000;
    Object.assign(farm, { cluster: update.cluster, status: update.status, name: update.name, readOnly: update.guest ?? false });
    publish('farm');
  }
  for (const job of update.jobs ?? []) {
    const before = farm.jobs.get(job.id);
    const { tasks } = farm;
    if (tasks && tasks.job === job.id && haltedStatus(before) !== haltedStatus(job)) tasks.stale = true;
    farm.jobs.set(job.id, job);
    publish(`jobs/${job.id}`);
    if (job.set) publish(`jobs/${job.set.id}`);
  }
  for (const [id, view] of Object.entries(update.sets ?? {})) farm.sets.set(id, view);
  const workersChanged = update.workers?.some((/** @type {Worker} */ worker) => apartFromWork(worker) !== apartFromWork(farm.workers.get(worker.id)));
  for (const worker of update.workers ?? []) farm.workers.set(worker.id, worker);
  for (const work of update.work ?? []) {
    if (work.task_id) farm.work.set(work.worker_id, work);
    else farm.work.delete(work.worker_id);
  }
  if (update.gone?.length) farm.deletions++;
  for (const id of update.gone ?? []) {
    for (const records of [farm.jobs, farm.workers, farm.work]) records.delete(id);
    publish(`jobs/${id}`);
  }
  if (update.tags) farm.tags = update.tags;
  if (update.jobs || update.sets || update.gone || update.anew) publish('jobs');
  if (update.jobs || update.gone || update.workers || update.tags || update.settings) farm.changes++;
  publish('changes'); // at least every five seconds
  if (workersChanged || update.gone || update.node) publish('workers');
  if (update.work || update.node) publish('work');
  if (update.tags) publish('tags');
  if (update.settings || update.node) {
    farm.settingsVersion++;
    publish('settings');
  }
  setThumbnails(update.stills ?? []);
  for (const id of update.rendered ?? []) publish(`pictures/${id}`);
  if (update.job) updateTasks(update.job);
  farm.position = position;
}

/** Return the job status that changes all waiting tasks, if the job has one. @param {Job} [job] */
const haltedStatus = (job) => HALTED.find((status) => job?.status.startsWith(status)) ?? '';
const HALTED = ['pause', 'canceled', 'failed'];

/** Add older jobs that were requested separately. @param {Job[]} jobs */
export function addArchivedJobs(jobs) {
  for (const job of jobs) {
    if (farm.jobs.has(job.id)) continue;
    farm.jobs.set(job.id, job);
    farm.archivedCount = Math.max(0, farm.archivedCount - 1);
  }
  publish('jobs');
}

/** @param {Thumbnail[]} thumbnails */
export function setThumbnails(thumbnails) {
  for (const thumbnail of thumbnails) {
    if ((farm.thumbnails.get(thumbnail.job_id)?.at ?? 0) > thumbnail.at) continue;
    farm.thumbnails.set(thumbnail.job_id, thumbnail);
    publish(`jobs/${thumbnail.job_id}`);
  }
  if (thumbnails.length) publish('thumbnails');
}

/** @param {any} update */
function updateTasks(update) {
  const { tasks } = farm;
  if (tasks?.job !== update.id || !tasks) return;
  if (update.anew) {
    tasks.stale = true;
    farm.taskResets++;
  }
  tasks.update(update.cells ?? []);
  tasks.setThumbnails(update.stills ?? []);
  for (const number of update.logged ?? []) publish(`logs/${number}`);
  publish('tasks');
}

function reset() {
  farm.resets++;
  for (const records of [farm.jobs, farm.sets, farm.workers, farm.work]) records.clear();
  if (farm.tasks) farm.tasks.stale = true;
  publish('jobs', 'workers', 'work', 'tasks');
}

/** Load the tasks of a job, or of none; those of the job before are dropped. @param {string} job */
export function followTasks(job) {
  if ((farm.tasks?.job ?? '') === job) return;
  farm.tasks = job ? new Tasks(job) : null;
  publish('tasks', 'followed');
}

const ELECTION_S = 10; // a normal election takes less

/** Whether the farm has been without a manager for longer than an election takes. */
export const hasNoManager = () => farm.dataAge > ELECTION_S;

/** Return the present time on the farm's clock, in milliseconds. */
export const now = () => Date.now() + farm.clockOffset;

/** Return a worker as text, without what changes with each frame: the topic `work` tells of that. @param {Worker} [worker] */
function apartFromWork(worker) {
  const isThere = ['ready', 'rendering', 'failing'].includes(worker?.presence?.state ?? '');
  return JSON.stringify(isThere ? { ...worker, presence: null, last_seen: null } : worker);
}

/** Return the node that serves this page. */
export const ownNode = () => farm.cluster?.nodes.find(({ id }) => id === farm.node);
