// @ts-check
/** The completed versions of a shot, and the one frame that their thumbnails show. */

import { cachedGet } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { shotOf, summaryOf } from './summary.js';

/** @typedef {import('../farm/farm.js').Job} Job */

/** @param {Job} job */
const numberOf = (job) => summaryOf(job).version ?? 0;

/** Return the completed versions after a job, the last one first. @param {Job} job */
export function laterVersions(job) {
  const isOfShot = (/** @type {Job} */ other) =>
    shotOf(other) === shotOf(job) && other.type === job.type && other.metadata.project === job.metadata.project && other.settings.scene === job.settings.scene;
  const later = numberOf(job) ? [...farm.jobs.values()].filter((other) => isOfShot(other) && other.status === 'completed' && numberOf(other) > numberOf(job)) : [];
  return later.sort((a, b) => numberOf(b) - numberOf(a));
}

/**
 * Return a job's newest picture. A completed version shows the frame of the last one instead, if it has that,
 * so that their pictures differ only where the versions do.
 * @param {Job} job @returns {import('../farm/farm.js').Thumbnail | undefined}
 */
export function thumbnailOf(job) {
  const own = farm.thumbnails.get(job.id);
  const last = job.status === 'completed' ? laterVersions(job).flatMap(({ id }) => farm.thumbnails.get(id) ?? [])[0] : undefined;
  if (!last || last.frame === own?.frame) return own;
  /** @type {[frame: number, task: number, at: number][]} */
  const stills = cachedGet(`/api/p2p/v1/jobs/${job.id}/stills`, job.updated).data?.stills ?? [];
  const same = stills.find(([frame]) => frame === last.frame);
  return same ? { job_id: job.id, frame: same[0], task: same[1], at: same[2] } : own;
}
