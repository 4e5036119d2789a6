// @ts-check
/** What rows and tiles show of a job: its picture, its folder and its progress. */

import { html } from '../vendor/lit-html.js';
import { farm } from '../lib/farm/farm.js';
import { folderOf } from '../lib/jobs/jobs.js';
import { thumbnailOf } from '../lib/jobs/series.js';
import { percent } from '../lib/jobs/summary.js';
import { viewOf } from '../lib/jobs/views.js';

/** @typedef {import('../lib/farm/farm.js').Job} Job */

/* A small picture of a frame, in a box that has its size before the picture is loaded. */

/** @param {string} job @param {number} frame @param {number} at when the picture was made */
export const thumbnailUrl = (job, frame, at) => `/api/p2p/v1/jobs/${job}/stills/${frame}?at=${at}`;

/** @param {import('../lib/farm/farm.js').Thumbnail | undefined} thumbnail @param {string} [alt] */
export const thumbnail = (thumbnail, alt = '') =>
  html`<span class="still">${
    thumbnail
      ? html`<img src=${thumbnailUrl(thumbnail.job_id, thumbnail.frame, thumbnail.at)} alt=${alt} loading="lazy" decoding="async" draggable="false">`
      : ''
  }</span>`;

const MAX_RETRY_MS = 30_000;
/** @type {WeakMap<HTMLImageElement, number>} */
const retryPauses = new WeakMap();

// Browsers never request a picture again that has failed, as when its machine was away.
addEventListener('error', ({ target: picture }) => {
  if (!(picture instanceof HTMLImageElement)) return;
  retryPauses.set(picture, Math.min(MAX_RETRY_MS, 2 * (retryPauses.get(picture) ?? 500)));
  setTimeout(() => picture.isConnected && !picture.naturalWidth && picture.setAttribute('src', picture.src), retryPauses.get(picture));
}, true);

/** Return a job's newest frame; for a set, a mosaic of those of its jobs. @param {Job} shown @param {number} [most] pictures in a row */
export function pictureOf(shown, most = 2) {
  const { members } = shown;
  if (!members) return thumbnail(thumbnailOf(shown));
  const count = Math.min(most, Math.ceil(Math.sqrt(members.length)));
  const pictures = members.flatMap((job) => farm.thumbnails.get(job.id) ?? []);
  return html`<span class="still"><span class="mosaic" .style="--count: ${count}">${members.slice(0, count ** 2).map((_, at) => thumbnail(pictures[at]))}</span></span>`;
}

/** Return where a job's results are, if this browser may know it. @param {Job} job */
export const folderLine = (job) => html`<code class="folder ellipsis dim" title=${folderOf(job).path}><bdi>${folderOf(job).path}</bdi></code>`;

/* A job's progress as a thin bar: bright is done, glowing is being rendered, red has failed. */

/** @param {import('../lib/farm/farm.js').Job} job */
export function progress(job) {
  const { tally } = job;
  const part = (/** @type {number} */ of) => `${(100 * of) / Math.max(1, tally.total)}%`;
  return html`<span class="progress" role="img" aria-label=${viewOf(job).progress}>
    <i class="done" .style="width: ${percent(job)}%"></i><i class="works" .style="width: ${tally.active ? `max(3px, ${part(tally.active)})` : '0'}"></i>
    <i class="fails" .style="width: ${tally.failed ? `max(3px, ${part(tally.failed)})` : '0'}"></i>
  </span>`;
}
