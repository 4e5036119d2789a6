// @ts-check
/** On the artist's machine: whether a finished or paused job is out of date, and the ways to render it again. */

import { polledGet, request } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { navigate, route } from '../../lib/browser/route.js';
import { dismissToast, runAction, showToast } from '../../lib/farm/actions.js';
import { joinNames } from '../../lib/format.js';
import { framesLabel } from '../../lib/jobs/shown-frame.js';
import { runJobAction } from '../../lib/jobs/jobs.js';
import { ENDED_KINDS, awaitsApproval } from '../../lib/jobs/summary.js';
import { rangesText, spansOf } from '../../lib/jobs/tasks.js';
import { folderContents } from './folder.js';
import { renderFrames } from './task.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** The jobs whose files are being submitted. @type {Set<string>} */
const submitting = new Set();

/** @param {string} id */
export const changesPath = (id) => `/api/p2p/v1/jobs/${id}/changes`;

/** Return what has changed in a job's files; undefined if this machine does not know them. @param {Job} job */
export function changesOf(job) {
  const isAtRest = job.status in ENDED_KINDS || awaitsApproval(job) || (job.status === 'paused' && job.storage?.files);
  const data = isAtRest && !job.members ? polledGet(changesPath(job.id), job.updated).data : undefined;
  return data?.blendfile ? data : undefined;
}

/** @param {Job} job */
export function changesLine(job) {
  const { causes: own = [], since_skipped: skipped = [], newer_job: newer } = changesOf(job) ?? {};
  const causes = newer ? [] : own.length ? own : skipped; // the newer job says what has changed in it
  const isLater = Date.parse(farm.jobs.get(newer)?.created ?? '') > Date.parse(job.created); // else somebody has gone back to it
  return html`${causes.length ? html`<span title=${causes.slice(0, 30).join('\n')}><strong class="warns">${own.length ? 'Out of date:' : 'Frames that it has skipped are out of date:'}</strong>
      ${joinNames(causes)}.</span>` : ''}
    ${isLater && folderContents(job).job_id !== newer ? html`<a href=${`/jobs/${newer}`}>Newer job</a>` : ''}`;
}

/** Return which frames a new version would keep and render, if this job is the last one. @param {Job} job */
const newVersionOf = (job) => (job.status === 'completed' && !changesOf(job)?.newer_job ? changesOf(job)?.new_version : undefined);

/** Return the test whether a frame of the open job is known to be out of date. @returns {(frame: number) => boolean} */
export function outOfDateFrames() {
  const job = farm.jobs.get(route.id);
  const version = job && newVersionOf(job);
  const spans = version?.job_id === route.id && version.kept ? spansOf(version.frames ?? '') : [];
  return (frame) => spans.some(([first, last]) => first <= frame && frame <= last);
}

/** Return the end of the label of all that renders a job's own copies of files that have changed. @param {Job} job */
export const fromOldFiles = (job) => (changesOf(job)?.causes.length && job.storage?.files ? ' from the old scene' : '');

/** Return the ways to submit a job's files as they are now, the quickest first. @param {Job} job */
export function versionActions(job) {
  const changes = (job.status in ENDED_KINDS || awaitsApproval(job)) && changesOf(job);
  if (!changes) return [];
  const { kept, is_estimate: mayKeep } = newVersionOf(job) ?? {};
  // The label has no number, as only the submission finds out which frames are the same.
  const changed = { kind: 'render-again', label: 'Render changed frames', value: 'changed_frames=true' };
  return [...(kept || mayKeep ? [changed] : []), { kind: 'render-again', label: 'Render all from the present scene' }];
}

/** Return the ways to render some frames again; the present scene comes first. @param {Job} job @param {number[]} frames */
export function frameActions(job, frames) {
  const [text, label] = [rangesText(frames), framesLabel(frames)];
  const again = { name: `Re-render ${label}${fromOldFiles(job)}`, run: () => renderFrames(job, text) };
  const anew = { name: `Render ${label.replace(/^frames? /, '').replace(/(\d)-/g, '$1–')} from the present scene`, run: () => renderAgain(job, `only_frames=${text.replaceAll(' ', '')}`) };
  return frames.length ? [...(newVersionOf(job)?.job_id ? [anew] : []), again] : [];
}

/** Submit a job's files as they are now, in place of a test that waits, and open the new job. @param {Job} job @param {string} [query] */
export async function renderAgain({ id }, query = '') {
  if (submitting.has(id)) return;
  submitting.add(id);
  const waiting = showToast('Submitting…', { duration_ms: 3_600_000 });
  let message = 'Submitted again.';
  await runAction([id], async () => {
    const { job_ids: [created], warning } = await request('POST', `/api/p2p/v1/jobs/${id}/render-again?${query}`);
    if (warning) message += ` ${warning}`;
    const old = farm.jobs.get(id);
    if (old && awaitsApproval(old)) await runJobAction('Cancel', [old]);
    if (created && route.id === id) navigate(`/jobs/${created}`);
  }, () => message);
  submitting.delete(id);
  dismissToast(waiting);
}
