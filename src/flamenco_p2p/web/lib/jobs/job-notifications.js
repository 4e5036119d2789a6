// @ts-check
/**
 * Notifies people when jobs end: with a message on the page that stays until they are back, and with a
 * browser notification where that is allowed.
 *
 * Browsers allow notifications only for pages from the same machine or over https. In the farm's quiet
 * hours there is only the message on the page. Jobs that end one after the other share a message.
 */

import { dismissToast, showToast, toasts } from '../farm/actions.js';
import { get } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { jobFilter } from './job-search.js';
import { html } from '../../vendor/lit-html.js';
import { mayHaveFolder, openFolder } from './jobs.js';
import { findSet, foldSets, setIdOf } from './sets.js';
import { awaitsDelivery, isInDanger, titleOf } from './summary.js';
import { about, viewOf } from './views.js';
import { me, saveMe } from '../browser/me.js';
import { navigate } from '../browser/route.js';
import { publish, subscribe } from '../farm/topics.js';
import { counted, joinNames } from '../format.js';
import { SETTINGS_PATH } from '../farm/settings.js';

/** @typedef {import('../farm/farm.js').Job} Job */

const STORAGE_KEY = 'awaited';
const TOAST_MS = 12 * 3_600_000;
const ENDS = /** @type {Record<string, {one: string, many: string, kind: string}>} */ ({
  completed: { one: 'is done', many: 'are done', kind: 'done' },
  failed: { one: 'has failed', many: 'have failed', kind: 'fails' },
  late: { one: 'may miss its deadline', many: 'may miss their deadlines', kind: 'works' }, // no status
});
/** Each job's last known status; at first, as the previous page has stored it. @type {Map<string, string>} */
let previous = new Map(Object.entries(JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? '{}')));
/** The messages on the page, by job status. @type {Map<string, {toast: import('../farm/actions.js').Toast, jobs: Job[]}>} */
const openToasts = new Map();

/** Whether people want a notification about a job; of their own sets, only about the whole. @param {Job} job */
export const isFollowed = (job) => me.jobs.includes(job.id) || (me.mine && !setIdOf(job) && isMine(job));

/** @param {Job} job */
const isMine = (job) => me.name !== '' && jobFilter(`user:"${me.name}"`)(job);

/** @param {Job} job */
export function toggleFollow(job) {
  const follow = !me.jobs.includes(job.id);
  const others = me.jobs.filter((id) => id !== job.id && (farm.jobs.has(id) || findSet(id)));
  saveMe({ jobs: follow ? [...others, job.id] : others });
  if (follow) void askToNotify();
}

/** Ask for permission to show notifications; browsers allow this only after a click. */
export async function askToNotify() {
  const allowed = 'Notification' in window && isSecureContext && (await Notification.requestPermission()) === 'granted';
  showToast(allowed ? 'This browser will notify you while this page is open.' : 'You will be notified on this page. The browser allows no notifications from this address.');
}

/** Return all jobs and sets. A canceled job does not keep the results of its set from being announced. */
const jobsAndSets = () => [...farm.jobs.values(), ...foldSets([...farm.jobs.values()].filter(setIdOf))
  .map((set) => (set.status === 'canceled' && viewOf(set).done ? { ...set, status: 'completed' } : set))]
  .map((job) => (awaitsDelivery(job) ? { ...job, status: 'active' } : job)); // it is announced when its results have arrived

/** Whether a set that had ended has another status only because its failed jobs were deleted. @param {Job} job */
const hasOnlyLostJobs = (job) => job.members && String(previous.get(job.id)) in ENDS && viewOf(job).done < viewOf(job).total;

function checkForEndedJobs() {
  if (!farm.position) return;
  const jobs = jobsAndSets();
  const ended = jobs.filter((job) => job.status in ENDS && (previous.get(job.id) ?? job.status) !== job.status && isFollowed(job))
    .filter((job) => !hasOnlyLostJobs(job));
  previous = new Map(jobs.map((job) => [job.id, job.status]));
  dismissOutdated(jobs);
  for (const status of Object.keys(ENDS)) {
    const group = ended.filter((job) => job.status === status);
    if (group.length) announce(status, group);
  }
}

/** Take jobs that have another status now out of the messages. @param {Job[]} jobs all of them */
function dismissOutdated(jobs) {
  for (const [status, { toast, jobs: named }] of [...openToasts].filter(([, one]) => toasts.includes(one.toast))) {
    const left = named.filter(({ id }) => jobs.some((job) => job.id === id && (status === 'late' ? isInDanger(job) : job.status === status)));
    if (left.length === named.length) continue;
    dismissToast(toast);
    if (left.length) showMessage(status, left);
  }
}

/** The jobs whose deadline was announced as in danger. @type {Set<string>} */
const announcedLate = new Set();

function checkDeadlines() {
  const late = [...farm.jobs.values()].filter((job) => isInDanger(job) && !announcedLate.has(job.id) && isFollowed(job));
  for (const id of announcedLate) if (farm.jobs.get(id)?.summary?.deadline?.state === 'on-time') announcedLate.delete(id);
  for (const job of late) announcedLate.add(job.id);
  if (late.length) announce('late', late);
}

/** @param {string} status @param {Job[]} jobs that have just got this status */
function announce(status, jobs) {
  showMessage(status, jobs);
  void showNotification(status, jobs);
}

/** @param {string} status @param {Job[]} jobs */
function showMessage(status, jobs) {
  const last = openToasts.get(status);
  const isOpen = last !== undefined && toasts.includes(last.toast);
  const all = isOpen ? [...last.jobs.filter((job) => !jobs.some(({ id }) => id === job.id)), ...jobs] : jobs;
  const [job] = all;
  const hasFolder = all.length === 1 && status === 'completed' && mayHaveFolder(job);
  const text = html`<a href=${linkTo(status, all)}>${messageFor(status, all)}</a>${hasFolder ? html` <button class="quiet" @click=${() => openFolder(job)}>Open folder</button>` : ''}`;
  const toast = isOpen ? Object.assign(last.toast, { text }) : showToast(text, { isError: status === 'failed', duration_ms: TOAST_MS });
  openToasts.set(status, { toast, jobs: all });
  publish('toasts');
}

/** @param {string} status @param {Job[]} jobs */
async function showNotification(status, jobs) {
  if (!('Notification' in window) || Notification.permission !== 'granted' || (await isQuietTime())) return;
  try {
    const { id, updated } = jobs[jobs.length - 1];
    const notification = new Notification(messageFor(status, jobs), { tag: `${id} ${updated}`, body: farm.name }); // only one, even from several tabs
    notification.onclick = () => (window.focus(), navigate(linkTo(status, jobs)));
  } catch {
    return; // not supported on phones
  }
}

/** Whether it is within the farm's quiet hours, by this machine's clock. */
async function isQuietTime() {
  const { settings } = await get(SETTINGS_PATH).catch(() => ({ settings: [] }));
  const hours = settings.find((/** @type {any} */ { key }) => key === 'quiet_hours')?.value;
  if (!hours) return false;
  const [start, end] = hours.match(/\d+:\d+/g).map((/** @type {string} */ time) => time.padStart(5, '0'));
  const now = new Date().toTimeString().slice(0, 5);
  return start <= end ? start <= now && now < end : now >= start || now < end;
}

/** @param {string} status @param {Job[]} jobs */
function messageFor(status, jobs) {
  const { one, many } = ENDS[status];
  if (jobs.length === 1 && jobs[0].members) return `${titleOf(jobs[0])} ${viewOf(jobs[0]).state === 'done' ? one : 'has ended'}: ${viewOf(jobs[0]).progress}.`;
  if (jobs.length === 1 && status === 'failed') return `${titleOf(jobs[0])} ${one}: ${about(viewOf(jobs[0]).notices, 'failure')[0]?.line ?? `${viewOf(jobs[0]).progress}.`}`;
  return jobs.length === 1 ? `${titleOf(jobs[0])} ${one}.` : `${counted(jobs.length, 'job')} ${many}: ${joinNames(jobs.map(titleOf))}.`;
}

/** @param {string} status @param {Job[]} jobs */
const linkTo = (status, jobs) => (jobs.length === 1 ? `/jobs/${jobs[0].id}` : `/jobs?show=${ENDS[status].kind}`);

/** Return the status of each followed job that is still running, so that the next page notices when it ends. */
export function followedStatuses() {
  const jobs = jobsAndSets().filter((job) => !(job.status in ENDS) && isFollowed(job));
  return Object.fromEntries(jobs.map((job) => [job.id, job.status]));
}

subscribe(['jobs'], checkForEndedJobs);
subscribe(['jobs'], checkDeadlines);
addEventListener('pagehide', () => farm.position && sessionStorage.setItem(STORAGE_KEY, JSON.stringify(followedStatuses())));
