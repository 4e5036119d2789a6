// @ts-check
/** A small picture of a frame, in a box that has its size before the picture is loaded. */

import { html } from '../../vendor/lit-html.js';

/** @param {string} job @param {number} frame @param {number} at when the picture was made */
export const thumbnailUrl = (job, frame, at) => `/api/p2p/v1/jobs/${job}/stills/${frame}?at=${at}`;

/** @param {import('../../lib/farm/farm.js').Thumbnail | undefined} thumbnail @param {string} [alt] */
export const thumbnail = (thumbnail, alt = '') =>
  html`<span class="still">${
    thumbnail
      ? html`<img src=${thumbnailUrl(thumbnail.job_id, thumbnail.frame, thumbnail.at)} alt=${alt} loading="lazy" decoding="async" draggable="false">`
      : ''
  }</span>`;
