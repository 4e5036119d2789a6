// @ts-check
/** Details of the shown frame or task: status, attempts, and why it waits. */

import { chip } from '../../elements/status.js';
import { actionButton } from '../../elements/action-button.js';
import { runAction } from '../../lib/farm/actions.js';
import { polledGet, request } from '../../lib/farm/api.js';
import { farm, now } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { frameText, interruption, lossToConfirm, runningWork, workOn } from '../../lib/machines/machines.js';
import { Component, withCode } from '../../lib/component.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { shownFrame } from '../../lib/jobs/shown-frame.js';
import { isFarmPaused } from '../../lib/farm/settings.js';
import { ENDED_KINDS, awaitsApproval, isInTest, keepsItsFiles, runsScript } from '../../lib/jobs/summary.js';
import { viewOf, wholeAnswer } from '../../lib/jobs/views.js';
import { FRAMES, NAME, NO, SECONDS, STATUS, WORKER, countFrames, spansOf, taskId } from '../../lib/jobs/tasks.js';
import { counted, formatDateTime, formatDuration, formatNumber } from '../../lib/format.js';
import { retouchedFrames } from './folder.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

class JobTask extends Component {
  get topics() {
    return ['shown-frame', 'tasks', 'work', 'clock', 'route', `jobs/${route.id}`];
  }

  draw() {
    const job = farm.jobs.get(route.id);
    return job ? taskDetails(job) : '';
  }
}

/** @param {Job} job */
function taskDetails(job) {
  const { frame, task, settled, followsNewest } = shownFrame();
  const cell = task === null ? undefined : farm.tasks?.get(task);
  if (!cell && runsScript(job)) return html`<p class="dim small">Select an item to see how it ran.</p>`;
  if (!cell || task === null) return '';
  const id = taskId(job.id, task);
  const frames = countFrames(cell[FRAMES]);
  const at = frame === null ? -1 : (farm.tasks?.indexOfFrame(frame) ?? -1);
  if (at >= 0 && !frames) return html`<h2>Frame ${frame}</h2><p class="dim small">${job.status === 'completed' ? 'This is one of its parts.' : viewOf(job).noun === 'image' ? 'An image that cannot be divided is rendered by one machine.' : 'It is rendered in parts. This is a preview of the finished ones that have arrived.'}</p>`;
  const isOwner = at >= 0 && farm.tasks?.rows[farm.tasks.frames.rows[at]] === cell;
  const isTest = frames === 1 && (isInTest(job) || !isOwner) && farm.tasks?.tests.includes(cell);
  const status = at < 0 || isTest ? cell[STATUS] : /** @type {any} */ (farm.tasks).statusAt(at);
  const isInPieces = at >= 0 && farm.tasks?.isInPieces(at);
  const took = isInPieces ? `${formatDuration(farm.tasks?.secondsAt(at) ?? 0)}, summed over its steps` : formatDuration(cell[SECONDS] / Math.max(1, frames));
  const kept = frame === null ? undefined : keptFrom(frame);
  const head = html`<h2>${frame === null ? cell[NAME] : `${isTest ? 'Test frame' : 'Frame'} ${frame}`}</h2>
    <p>${status === 'completed' && viewOf(job).undelivered ? chip('waiting', 'rendered') : chip(status)}${status === 'completed' && cell[SECONDS] ? html` in ${took}` : ''} <span>${status === 'active' ? interruption(workOn(id)) || frameText(workOn(id)) : ''}</span></p>
    ${kept ? html`<p class="dim small">Kept from <a href=${`/jobs/${kept.job_id}?frame=${frame}`}>${kept.name}</a></p>` : ''}
    ${frame !== null && retouchedFrames()(frame) ? html`<p class="dim small">The folder has your retouch${job.storage?.files ? ' instead of this picture' : ''}.</p>` : ''}`;
  if (followsNewest) return head;
  const listed = settled ? (polledGet(`/api/p2p/v1/tasks/${id}/attempts`, `${cell[STATUS]} ${cell[WORKER]} ${farm.taskResets}`).data?.attempts ?? []) : [];
  // The status arrives before the end of its attempt has been fetched.
  const attempts = listed.filter((/** @type {any} */ one) => one.ended || !['completed', 'failed'].includes(cell[STATUS]));
  const waits = settled && ['queued', 'soft-failed'].includes(cell[STATUS]);
  const reason = waits ? polledGet(`/api/p2p/v1/tasks/${id}/why`, job.updated, 5000).data?.reasons?.[0] : null;
  const [requeue, cancel] = taskActions(job);
  return html`${head}
    <p class="dim small" ?hidden=${frames < 2}>${cell[SECONDS] ? `The average of ${counted(frames, 'frame')} that a machine got at once` : `A machine gets ${counted(frames, 'frame')} at once`}</p>
    <p class="dim small" ?hidden=${!isInPieces || !attempts.length}>${at >= 0 && farm.tasks?.otherCameras(at).length ? `It has several cameras. The attempts at ${cell[NAME]}:` : 'Its last step joins its parts, or renders it in one piece if it cannot be divided:'}</p>
    <p class="small" ?hidden=${!reason}>${reason?.sentence ?? ''} <span class="dim">${withCode(reason?.remedy)}</span></p>
    <ol class="attempts small">
      ${[...attempts].reverse().map(
        (/** @type {any} */ one) => html`<li>
          <a href=${`/machines/${one.worker.id}`}>${one.worker.name || 'a removed machine'}</a>
          <span class="dim" title=${formatDateTime(Date.parse(one.started))}>${one.outcome}, ${formatDuration(one.ended ? one.seconds : Math.max(0, now() - Date.parse(one.started)) / 1000)}${one.outcome === 'completed' && frames ? ' with its preparation' : ''}</span>
          <a href=${withQuery({ tab: 'log', task: String(task), frame: null, attempt: one.ended ? one.id : null, line: null })}>Log</a>
          ${one.outcome === 'failed' || one.outcome === 'timed-out' ? html`<p class="fails">${one.message}</p>` : ''}
        </li>`,
      )}
    </ol>
    <div class="actions">${frame === null || route.query.get('tab') === 'tasks' ? actionButton(requeue, [task].filter(requeue.fits)) : ''}
      ${cancel.fits(task) ? actionButton(cancel, withPieces(task).filter(cancel.fits), frame === null || frames > 1 ? '' : ` frame ${frame}`) : ''}</div>`;
}

/** Return the earlier version from which the open job has kept a frame. @param {number} frame @returns {{job_id: string, name: string} | undefined} */
export const keptFrom = (frame) => keptVersions().find(({ frames }) => spansOf(frames).some(([first, last]) => first <= frame && frame <= last));

/** Return the frames that the open job has kept. */
export function keptFrames() {
  const spans = keptVersions().flatMap(({ frames }) => spansOf(frames));
  return new Set(spans.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at)));
}

/** @returns {{job_id: string, name: string, frames: string}[]} */
function keptVersions() {
  const job = farm.jobs.get(route.id);
  return (job && wholeAnswer(job).data?.kept?.versions) ?? [];
}

const MAX_PER_REQUEST = 2000;

/** @param {number} task */
const hasEnded = (task) => (farm.tasks?.get(task)?.[STATUS] ?? '') in ENDED_KINDS;

/** Return the actions for tasks, by their numbers. @param {Job} job @returns {import('../../elements/action-button.js').Action<number>[]} */
export const taskActions = (job) => [
  { name: runsScript(job) ? 'Run again' : 'Requeue', fits: hasEnded, act: (all) => renderTasks(job, all) },
  { name: 'Cancel', fits: (task) => !hasEnded(task), confirm: (all) => lossIfCanceled(job, all), act: (all) => change(job, all, 'canceled', 'Canceled.', 'queued') },
];

/** Return the confirmation for canceling long-running tasks. @param {Job} job @param {number[]} tasks */
function lossIfCanceled(job, tasks) {
  const ids = new Set(tasks.map((no) => taskId(job.id, no)));
  const loss = lossToConfirm(runningWork().filter(({ task_id }) => ids.has(task_id ?? '')));
  return loss && `Cancel: ${loss}`;
}

/** Return a task, and the slices or tiles that it joins. @param {number} task */
function withPieces(task) {
  const { rows = [], frames } = farm.tasks ?? {};
  return [...new Set([task, ...(frames?.pieces.get(rows.findIndex((row) => row[NO] === task)) ?? []).map((at) => rows[at][NO])])];
}

/** @param {Job} job @param {number[]} all @param {string} status @param {string} message @param {string} [before] */
function change(job, all, status, message, before) {
  const parts = Array.from({ length: Math.ceil(all.length / MAX_PER_REQUEST) }, (_, at) => all.slice(at * MAX_PER_REQUEST, (at + 1) * MAX_PER_REQUEST));
  const set = (/** @type {string} */ to) => (/** @type {number[]} */ tasks) => request('POST', `/api/p2p/v1/jobs/${job.id}/tasks/setstatus`, { tasks, status: to, reason: 'changed on the page' });
  return runAction(parts, set(status), (count) => (count < parts.length ? 'Only some were changed.' : message), before ? set(before) : undefined);
}

/** Requeue whole tasks. @param {Job} job @param {number[]} all */
export const renderTasks = (job, all) => change(job, all, 'queued', all.length === 1 ? 'It will run again.' : `${formatNumber(all.length)} tasks will run again.`);

/** Re-render frames, and add those that the job lacks. @param {Job} job @param {string} frames @param {string} [verb] for the message */
export function renderFrames(job, frames, verb = 're-rendered') {
  const waits = job.status.startsWith('pause') && !awaitsApproval(job) ? ' The job is paused.' : isFarmPaused() ? ' The farm is paused.' : '';
  return runAction(
    [frames],
    () => request('POST', `/api/p2p/v1/jobs/${job.id}/frames`, { frames }),
    () => `Frame${/[,-]/.test(frames) ? 's' : ''} ${frames} will be ${verb}${keepsItsFiles(job) ? ', from the files as they were submitted' : ''}.${waits}`,
  );
}

customElements.define('job-task', JobTask);
