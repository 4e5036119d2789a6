// @ts-check
/** A job as one version of its shot: what changed in it, going back to it, and a copy of its scene. */

import { dismissToast, runAction, showToast } from '../../lib/farm/actions.js';
import { cachedGet, polledGet, refetch, request } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { laterVersions } from '../../lib/jobs/series.js';
import { summaryOf } from '../../lib/jobs/summary.js';
import { html } from '../../vendor/lit-html.js';
import { folderPath } from './folder.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */
/** @typedef {{changes?: string, is_replaced?: boolean, is_reverted_to?: boolean, can_revert?: boolean, obstacle?: string, has_scene?: boolean}} Version */

/** The jobs whose files are on their way back. @type {Set<string>} */
const returning = new Set();

/** @param {string} id */
const versionPath = (id) => `/api/p2p/v1/jobs/${id}/version`;

/** @param {Job} job */
const isCompleted = (job) => job.status === 'completed' && !job.members;

/** Return what this machine knows of a version; its folder changes without an event. @param {Job} job @returns {Version} */
export const versionFacts = (job) => (isCompleted(job) && polledGet(versionPath(job.id), job.updated).data) || {};

/** Return whether an earlier version's main action is not known yet; it must not change under the pointer. @param {Job} job */
export function awaitsFacts(job) {
  if (!isCompleted(job) || !laterVersions(job).length) return false;
  const { data, error } = polledGet(versionPath(job.id), job.updated);
  return !data && !error;
}

/** Return the line on what changed in a version, if that is known. @param {Job} job @returns {string} */
export function changesIn(job) {
  const isLater = !job.members && (summaryOf(job).version ?? 0) > 1;
  return (isLater && cachedGet(versionPath(job.id), job.updated).data?.changes) || '';
}

/** @param {Job} job */
export const versionLine = (job) => (changesIn(job) ? html`<span class="dim">In this version: ${changesIn(job)}.</span>` : '');

/** @param {Job} job @returns {import('../../lib/jobs/views.js').Action[]} */
export const revertActions = (job) => (versionFacts(job).can_revert ? [{ kind: 'revert', label: 'Back to this version' }] : []);

/** @param {Job} job @returns {import('../../lib/jobs/views.js').Action[]} */
export const sceneActions = (job) => (versionFacts(job).has_scene ? [{ kind: 'save-scene', label: 'Save its scene as a copy' }] : []);

/** Return why there is no way back to an earlier version. @param {Job} job */
export function revertObstacle(job) {
  const { obstacle, is_replaced: isReplaced } = versionFacts(job);
  const isWanted = isReplaced || (job.storage?.files && laterVersions(job).length > 0);
  return obstacle && isWanted ? html`<p class="small dim">${obstacle}</p>` : '';
}

/** Send a request about a version, and show the sentence of its answer. @param {Job} job @param {string} action @param {string} meanwhile */
async function ask({ id }, action, meanwhile) {
  if (returning.has(id)) return;
  returning.add(id);
  const waiting = showToast(meanwhile, { duration_ms: 3_600_000 });
  let message = '';
  await runAction([id], async () => {
    message = (await request('POST', `/api/p2p/v1/jobs/${id}/${action}`)).sentence;
  }, () => message);
  returning.delete(id);
  dismissToast(waiting);
}

/** Deliver what the folder lacks of a version. @param {Job} job */
export async function revert(job) {
  await ask(job, 'revert', 'Bringing its files back…');
  for (const id of farm.jobs.keys()) {
    refetch(folderPath(id));
    refetch(versionPath(id));
    refetch(`/api/p2p/v1/jobs/${id}/changes`);
  }
}

/** @param {Job} job */
export const saveScene = (job) => ask(job, 'scene-copy', 'Saving its scene…');
