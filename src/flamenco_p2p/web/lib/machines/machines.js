// @ts-check
/**
 * Machines: which there are, what each one does, and the actions for one or several of them.
 *
 * A machine is a worker of a node, one of Flamenco's own workers, or a node that does not render.
 */

import { runAction } from '../farm/actions.js';
import { cachedGet, request } from '../farm/api.js';
import { farm, now } from '../farm/farm.js';
import { publish } from '../farm/topics.js';
import { html } from '../../vendor/lit-html.js';
import { picturesOf, taskLabel } from '../jobs/tasks.js';
import { compareNames, counted, formatDuration, formatSize, formatTime } from '../format.js';

/** @typedef {import('../farm/farm.js').Worker} Worker */
/** `id`: that of the worker, if it has one, else of the node. @typedef {{id: string, name: string, worker?: Worker, node?: import('../farm/farm.js').FarmNode}} Machine */

/** All awake workers have the same rank, so that a row does not move whenever its machine gets a task. @type {Record<string, number>} */
const RANKS = { member: 1, stopped: 1, asleep: 2, error: 3, offline: 4 };

const CONFIRM_AFTER_S = 60; // less work is stopped without a confirmation

/** Return all machines, those first that can render now. @returns {Machine[]} */
export function listMachines() {
  const nodes = new Map((farm.cluster?.nodes ?? []).map((node) => [node.id, node]));
  /** @type {Machine[]} */
  const all = [...farm.workers.values()].map((worker) => ({ id: worker.id, name: nodes.get(worker.node ?? '')?.name ?? worker.name, worker, node: nodes.get(worker.node ?? '') }));
  for (const { node } of all) nodes.delete(node?.id ?? '');
  for (const node of nodes.values()) all.push({ id: node.id, name: node.name, node });
  const rank = (/** @type {Machine} */ machine) => RANKS[stateOf(machine)] ?? 0;
  return all.sort((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name));
}

/** Return the worker's status, or "member" for a node that does not render. @param {Machine} machine */
export const stateOf = ({ worker, node }) => (worker ? statusOf(worker) : node?.online ? 'member' : 'offline');

/** Return a machine's address. A node's worker calls from 127.0.0.1, so the node's address comes first. @param {Machine} machine */
export const addressOf = ({ worker, node }) => (node?.url ? new URL(node.url).hostname : (worker?.ip_address ?? ''));

/** The farm's states that have another name among the page's statuses. @type {Record<string, string>} */
const STATUSES = { rendering: 'busy', ready: 'awake', 'in use': 'in-use', 'not responding': 'error', 'not rendering': 'stopped', off: 'offline' };

/** Return a machine's presence as a status; "failing" after failures that others did not have. @param {Worker} worker */
export function statusOf({ presence, status, trouble }) {
  const state = presence?.state ?? status;
  const shown = STATUSES[state] ?? state;
  return shown === 'awake' && trouble ? 'failing' : shown;
}

/** Whether the farm cannot reach a worker. @param {Worker} worker */
const isGone = (worker) => ['offline', 'stopped', 'error'].includes(statusOf(worker));

/** Return the farm's words that follow "NAME is". @param {Worker} worker */
const presenceText = ({ presence, status }) => presence?.text ?? STATUS_TEXT[status] ?? status;

/** @type {Record<string, string>} */
export const ROLES = {
  leader: 'It is the farm’s manager.',
  voter: 'It has a copy of the farm’s data and a vote.',
  standby: 'It has a copy of the farm’s data, and can replace a voter.',
  observer: 'It has a copy of the farm’s data, but no vote.',
  guest: 'It has no copy of the farm’s data.',
};

/** Return the icon that marks the manager, for after a name. @param {Machine} machine */
export const managerMark = ({ node }) =>
  node?.role === 'leader' ? html` <svg class="mark crown" viewBox="0 0 16 16" role="img" aria-label="Manager"><title>Manager of the farm</title><path class="full" d="M2 12.500V4.500L5.200 7.500 8 3l2.800 4.500L14 4.500v8z"/></svg>` : '';

/** @param {any} hardware */
export const hardwareText = (hardware) =>
  [...hardware.graphics.map((/** @type {any} */ card) => card.name), `${hardware.cores} cores`, formatSize(hardware.memory_bytes)].join(', ');

/** Return each machine's hardware, load and newest picture. */
export const machineDetails = () => cachedGet('/api/p2p/v1/machines', Math.floor(Date.now() / 5000), 5000).data;

/** Return how busy machines were in the last minutes. */
export const recentLoads = () => cachedGet('/api/p2p/v1/machines?past', Math.floor(Date.now() / 15_000), 15_000).data;

/** @param {import('../farm/farm.js').Work} work */
const isOneFrame = (work) => picturesOf(work) === 1;

/** Return what a machine does, in a few words. @param {Machine} machine */
export const activityText = (machine) => activityOf(machine).state ?? (activityOf(machine).doing || (machine.worker?.trouble ?? ''));

/** Return words that stand for a machine's state, or else words that follow it. @param {Machine} machine @returns {{state?: string, doing?: string}} */
export function activityOf({ worker, node }) {
  if (node?.power?.state === 'down') return { state: node.power.text };
  if (!worker) return { state: node?.online ? 'does not render' : 'not connected' };
  const work = farm.work.get(worker.id);
  const job = work?.job_id ? farm.jobs.get(work.job_id) : undefined;
  const pending = pendingChange(worker);
  const pendingText = pending ? [pending.is_lazy && work ? `finishes this ${isOneFrame(work) ? 'frame' : 'work'}, then` : 'now', PENDING_TEXT[pending.status] ?? pending.status].join(' ') : '';
  if (statusOf(worker) === 'offline' && worker.status === 'offline') return { state: worker.last_seen ? `off, stopped at ${formatTime(Date.parse(worker.last_seen))}` : 'off' };
  if (isGone(worker) || work?.held) return { state: presenceText(worker) };
  if (work && worker.status === 'awake') return { doing: [pendingText, `${job?.name ?? ''} · ${taskNames(work)}`].filter(Boolean).join(': ') + (frameText(work) ? `, ${(work.steps_total ?? 0) > 1 && !preparation(work) ? 'this frame ' : ''}${frameText(work)}` : '') };
  if (pendingText) return { doing: pendingText };
  if (!['awake', 'failing'].includes(statusOf(worker))) return { state: presenceText(worker) };
  return { doing: worker.availability?.is_asleep ? '' : worker.availability?.reason };
}

/** Return the requested status that the worker does not have yet; not for workers that are off. @param {Worker} worker */
const pendingChange = (worker) => (isGone(worker) ? undefined : worker.status_change);

/** @type {Record<string, string>} */
const STATUS_TEXT = { asleep: 'asleep', error: 'not responding', starting: 'starting', restart: 'restarting', testing: 'testing' };
/** @type {Record<string, string>} */
const PENDING_TEXT = { offline: 'stops', asleep: 'sleeps', awake: 'wakes up', restart: 'restarts' };

/** Return for how long a worker has had its task. @param {Worker} worker */
export function taskDuration(worker) {
  const since = farm.work.get(worker.id)?.since;
  return since && !isGone(worker) ? formatDuration(Math.max(0, now() - Date.parse(since)) / 1000) : '';
}

/** @param {string} status @param {boolean} [lazy] */
const setStatus = (status, lazy = false) => (/** @type {Worker} */ worker) =>
  request('POST', `/api/v3/worker-mgt/workers/${worker.id}/setstatus`, { status, is_lazy: lazy });

/** @param {Worker[]} all */
const subject = (all) => (/** @type {number} */ count) => (count === 1 ? (all[0]?.name ?? 'It') : `${count} machines`);

/** Request the same status change again. @param {Worker} worker */
const repeatRequest = ({ id, status_change }) => request('POST', `/api/v3/worker-mgt/workers/${id}/setstatus`, status_change);

/** Whether a worker can get a new request: it is on and has no other one pending. @param {Worker} worker */
const acceptsRequests = (worker) => !pendingChange(worker) && !isGone(worker);

/** Return what is lost if these tasks stop now: "stops frame 12 after 3 min of work"; "" without tasks. @param {import('../farm/farm.js').Work[]} works */
export function lostWork(works) {
  const running = works.filter(({ task_id }) => task_id);
  if (!running.length) return '';
  const seconds = secondsWorked(running);
  const label = taskLabel(running[0]);
  const one = picturesOf(running[0]) ? label : `“${label || 'its work'}”`;
  const several = running.every(isOneFrame) ? counted(new Set(running.map(({ task_id }) => task_id)).size, 'frame') : 'what is running';
  return `stops ${running.length > 1 ? several : one} after ${formatDuration(seconds)} of work`;
}

/** Return for how long machines have worked on these tasks, in seconds. @param {import('../farm/farm.js').Work[]} works */
const secondsWorked = (works) => works.reduce((sum, { since }) => sum + (since ? Math.max(0, now() - Date.parse(since)) / 1000 : 0), 0);

/** Return what would be lost, if it is enough to ask for a confirmation. @param {import('../farm/farm.js').Work[]} works */
export const lossToConfirm = (works) => (secondsWorked(works) > CONFIRM_AFTER_S ? lostWork(works) : '');

/** Return a worker's tasks. @param {string} worker @returns {import('../farm/farm.js').Work[]} */
export const workOf = (worker) => [farm.work.get(worker) ?? []].flat().flatMap((work) => [work, ...(work.others ?? [])]);

/** Return all running tasks. */
export const runningWork = () => [...farm.work.keys()].flatMap(workOf);

/** Return which tasks a worker runs at once. @param {import('../farm/farm.js').Work} work */
export const taskNames = ({ others = [], ...work }) =>
  others.length > 2 ? `${taskLabel(work)} and ${others.length} others` : [work, ...others].map(taskLabel).join(', ');

/** Return why a machine does not go on with its task; "" if it does. @param {import('../farm/farm.js').Work | undefined} work */
export function interruption(work) {
  const worker = farm.workers.get(work?.worker_id ?? '');
  return worker && (work?.held || isGone(worker)) ? `${worker.name} is ${presenceText(worker)}.` : '';
}

/**
 * Return which part of a task's frame is done now, and how many seconds are left, going on from the last report; null if unknown.
 * @param {import('../farm/farm.js').Work | undefined} work
 */
export function frameProgress(work) {
  if (!work?.frame || 'is_evaluating' in work.frame || work.frame.compiles || interruption(work)) return null;
  const { done, left_s } = work.frame;
  if (!left_s || !work.frame_at) return { done, left: null };
  const left = left_s - Math.max(0, now() - Date.parse(work.frame_at)) / 1000; // reports come only every half minute
  return left > 0 ? { done: 1 - ((1 - done) * left) / left_s, left } : null;
}

/** Return what Blender does before it can render the frame of a task; "" if it renders. @param {import('../farm/farm.js').Work | undefined} work */
export function preparation(work) {
  if (!work?.frame || interruption(work)) return '';
  if (work.frame.compiles) return `compiling ${work.frame.compiles}`;
  return work.frame.is_evaluating ? 'evaluating earlier frames first' : '';
}

/** Return how far the frame of a task is, such as "43 %, 2 min left"; "" if unknown. @param {import('../farm/farm.js').Work | undefined} work */
export function frameText(work) {
  if (preparation(work)) return preparation(work);
  const progress = frameProgress(work);
  if (!progress) return '';
  return `${Math.floor(100 * progress.done)} %${progress.left ? `, ${formatDuration(Math.ceil(progress.left))} left` : ''}`;
}

/** Return the running task with this id. @param {string} task */
export const workOn = (task) => runningWork().find(({ task_id }) => task_id === task);

/** @param {Worker[]} all */
const currentWork = (all) => all.flatMap(({ id }) => workOf(id));

/** Return " after the current frame or chunk" if any of these machines has one. @param {Worker[]} all */
const afterWork = (all) => (currentWork(all).length ? ' after the current frame or chunk' : ' now');

/** The workers whose removal the farm has refused, for their undelivered results. @type {Set<string>} */
const withResults = new Set();

/** Remove a worker, and its machine if that is off; the farm refuses while it has undelivered results. @param {Worker} worker */
function remove({ id, node }) {
  if (!farm.cluster?.nodes.some((one) => one.id === node && !one.online)) return request('DELETE', `/api/v3/worker-mgt/workers/${id}`);
  return request('DELETE', `/api/p2p/v1/nodes/${node}`).catch((error) => {
    if (error.status === 409) withResults.add(id);
    publish('workers');
    throw error;
  });
}

/** @typedef {import('../../elements/action-button.js').Action<Worker>} MachineAction */

/** @type {Record<string, MachineAction>} */
const ACTION = {
  wake: {
    name: 'Wake', title: 'Render again', fits: (worker) => acceptsRequests(worker) && worker.status === 'asleep',
    act: (all) => runAction(all, setStatus('awake'), (count) => `${subject(all)(count)} will wake up.`, setStatus('asleep')),
  },
  sleep: {
    name: 'Sleep', title: 'Until it is woken, or starts after a crash; the current frame or chunk is finished first', fits: (worker) => acceptsRequests(worker) && worker.status === 'awake',
    act: (all) => runAction(all, setStatus('asleep', true), (count) => `${subject(all)(count)} will sleep${afterWork(all)}.`, setStatus('awake')),
  },
  restart: {
    name: 'Restart', title: 'After the current frame or chunk; it then searches for Blender again', fits: (worker) => acceptsRequests(worker) && worker.can_restart,
    act: (all) => runAction(all, setStatus('restart', true), (count) => `${subject(all)(count)} will restart${afterWork(all)}.`),
  },
  stop: {
    name: 'Stop', title: 'After the current frame or chunk, until the program is started again', fits: acceptsRequests,
    act: (all) => runAction(all, setStatus('offline', true), (count) => `${subject(all)(count)} will stop${afterWork(all)}.`),
  },
  forget: {
    name: 'Remove', title: 'For a machine that will not come back', fits: (worker) => isGone(worker) && statusOf(worker) !== 'stopped',
    act: (all) => runAction(all, remove, (count) => `${subject(all)(count)} removed.`),
  },
  forgetAnyway: {
    name: 'Remove anyway', fits: (worker) => isGone(worker) && withResults.has(worker.id), confirm: () => 'Results that only it has are lost. Remove it?',
    act: (all) => runAction(all, ({ node }) => request('DELETE', `/api/p2p/v1/nodes/${node}?lose_results=true`), (count) => `${subject(all)(count)} removed.`),
  },
};

/** The actions for one or several machines. */
export const MACHINE_ACTIONS = Object.values(ACTION);

/** The actions for a request that waits for the current task; their buttons are apart from the others. @type {MachineAction[]} */
export const PENDING_ACTIONS = [
  {
    name: 'Keep running', title: 'Cancel this request', fits: (worker) => Boolean(pendingChange(worker)),
    act: (all) => runAction(all, (worker) => setStatus(worker.status)(worker), (count) => `${subject(all)(count)} will keep running.`, repeatRequest),
  },
  {
    name: 'Do it now', destructive: true, title: 'Do not wait for the current frame; another machine renders it', fits: (worker) => Boolean(pendingChange(worker)?.is_lazy),
    act: (all) => runAction(all, (worker) => setStatus(worker.status_change?.status ?? worker.status)(worker), (count) => `${subject(all)(count)} will not wait for the current frame, which is rendered again.`),
  },
];

/** The action for a machine that fails what others complete; its button is beside the sentence that says so. @type {MachineAction} */
export const END_PROBATION = {
  name: 'End probation', title: 'Forget its failures, so that it renders as before',
  fits: ({ trouble, status }) => Boolean(trouble) && ['awake', 'asleep'].includes(status),
  act: (all) => runAction(all, setStatus('awake'), (count) => `${subject(all)(count)} is no longer on probation.`),
};

/** Whether any of these workers has a pending request. @param {Worker[]} all */
export const isPending = (all) => all.some((worker) => pendingChange(worker));

/** Return what "Do it now" costs, for after the button's name. @param {Worker[]} all */
export function lossIfNow(all) {
  const loss = lostWork(currentWork(all.filter(PENDING_ACTIONS[1].fits)));
  return loss && `: ${loss}`;
}

/** Run an action by its name. @param {string} name @param {Worker[]} all */
export const runMachineAction = (name, all) => MACHINE_ACTIONS.find((each) => each.name === name)?.act(all);

/** @param {Worker} worker @param {(ids: string[]) => string[]} change @param {string} message */
export function changeTags(worker, change, message) {
  const before = (worker.tags ?? []).map(({ id }) => id);
  const set = (/** @type {string[]} */ ids) => () => request('POST', `/api/v3/worker-mgt/workers/${worker.id}/settags`, { tag_ids: ids });
  return runAction([worker], set(change(before)), () => message, set(before));
}
