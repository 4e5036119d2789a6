// @ts-check
/** What the output folder of a job has at present, as the node has read it there; see farm/folders.py. */

import { route } from '../../lib/browser/route.js';
import { polledGet } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { ENDED_KINDS } from '../../lib/jobs/summary.js';
import { spansOf } from '../../lib/jobs/tasks.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */
/** @typedef {import('../../lib/jobs/views.js').Action} Action */
/** @typedef {import('../../lib/jobs/views.js').Notice} Notice */
/**
 * @typedef {{job_id: string, title: string, frames: string, is_whole: boolean}} Part
 * @typedef {{folder?: string, job_id?: string, parts?: Part[], retouched?: string, set_aside?: object[], notices?: Notice[], action?: Action | null, offers?: Action[]}} Contents
 */

/** @param {string} id */
export const folderPath = (id) => `/api/p2p/v1/jobs/${id}/folder-contents?wait=1`;

/** Return nothing while the job renders, and on a machine without the folder. @param {Job} job @returns {Contents} */
export function folderContents(job) {
  const isAtRest = job.status in ENDED_KINDS && !job.members;
  return (isAtRest && polledGet(folderPath(job.id), job.updated).data) || {};
}

/** Return whether the folder has another version than this job. @param {Job} job */
export function hasOtherVersion(job) {
  const { job_id: inFolder } = folderContents(job);
  return Boolean(inFolder) && inFolder !== job.id;
}

/** Return what the job's header says about its folder. The page of another version only names the one that is there. @param {Job} job @returns {Notice[]} */
export function folderNotices(job) {
  const { notices = [], parts = [] } = folderContents(job);
  const isAbsent = hasOtherVersion(job) && !parts.some(({ job_id: id }) => id === job.id);
  const shown = isAbsent ? notices.slice(0, 1) : notices;
  return shown.map((one) => ({ ...one, jobs: one.jobs?.filter(({ id }) => id !== job.id) }));
}

/** Return what the folder needs first, and what else it offers, if it has this job. @param {Job} job @returns {{action?: Action, offers: Action[]}} */
export function folderActions(job) {
  const { action, offers = [] } = hasOtherVersion(job) ? {} : folderContents(job);
  return { action: action ?? undefined, offers };
}

/** Return the test whether the folder has a retouch of a frame of the open job. @returns {(frame: number) => boolean} */
export function retouchedFrames() {
  const job = farm.jobs.get(route.id);
  const { parts = [], retouched = '' } = job ? folderContents(job) : {};
  const own = parts.find(({ job_id: id }) => id === route.id)?.frames ?? '';
  const lists = [retouched, own].map((frames) => (frames ? spansOf(frames) : []));
  return (frame) => lists.every((spans) => spans.some(([first, last]) => first <= frame && frame <= last));
}
