// @ts-check
/** One set of jobs: its state, the actions for all of them, and a contact sheet of their newest frames. */

import { actionButtons } from '../../elements/action-button.js';
import { fixButton, progress, thumbnail } from '../../elements/job-parts.js';
import { chip } from '../../elements/status.js';
import { waitingSentence } from '../../elements/waiting-reason.js';
import { route } from '../../lib/browser/route.js';
import { Component } from '../../lib/component.js';
import { cachedGet } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { counted } from '../../lib/format.js';
import { isFollowed, toggleFollow } from '../../lib/jobs/job-notifications.js';
import { actionsFor } from '../../lib/jobs/jobs.js';
import { deliveryProblem, newRemarks } from '../../lib/jobs/problems.js';
import { findSet, groupBy, jobsIn, labelOf } from '../../lib/jobs/sets.js';
import { queryForOtherJob } from '../../lib/jobs/shown-frame.js';
import { ENDED_KINDS, estimateOf, finishTime, progressText, shortProgressText, summaryOf } from '../../lib/jobs/summary.js';
import { html, keyed, repeat } from '../../vendor/lit-html.js';
import { bulkMenus } from './actions.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const AXES = ['file', 'scene', 'view_layer', 'camera', 'variant']; // the last two that vary are rows and columns
const MAX_COLUMNS = 8;
const MAX_WARNED = 6;
const MAX_ASKED = 50; // for their remarks and files

class SetView extends Component {
  get topics() {
    return ['route', 'jobs', 'thumbnails', 'tags', 'me'];
  }

  draw() {
    const set = findSet(route.id);
    if (!set) return '';
    const jobs = jobsIn([set]);
    const { state, total, failure } = summaryOf(set);
    const hasEnded = set.status in ENDED_KINDS;
    const when = hasEnded ? '' : finishTime(estimateOf(set));
    const warned = jobs.filter((job) => summaryOf(job).warnings);
    const actions = actionsFor([set]).filter(({ name, fits }) => name !== 'Re-render all' && (!hasEnded || jobs.some(fits)));
    return keyed(set.id, html`<header>
        <a class="back" href=${`/jobs${queryForOtherJob()}`} aria-label="Back to all jobs">←</a>
        <h1>${set.name}</h1>
        <p class="lead">${chip(state)} <span>${progressText(set)}</span> <span class="dim">priority ${[...new Set(jobs.map(({ priority }) => priority))].join(', ')}</span>
          ${when ? html`<span>done <strong>${when}</strong></span>` : ''}</p>
      </header>
      <div class="actions" role="toolbar" aria-label="Whole set">
        ${actionButtons(actions, jobs, false)}${bulkMenus(jobs)}
        <button aria-pressed=${String(isFollowed(set))} title="Notify me once, when all its jobs have ended" ?hidden=${hasEnded} @click=${() => toggleFollow(set)}>Notify me</button>
        ${jobs.some((job) => job.storage?.files && job.tally.done) ? html`<a class="button" download href=${`/api/p2p/v1/sets/${set.id}/outputs.zip`}>Download all</a>` : ''}
      </div>
      <p class="remark">${failure ? html`<span class="fails">${failure}</span> ${fixButton(set)}` : state === 'waiting' ? waitingSentence(set)
        : state === 'to approve' ? 'The test frames wait for your approval. Resume renders the rest.' : ''}</p>
      ${problemLinks(`${counted(warned.length, 'job was', 'jobs were')} submitted with warnings`, warned)}
      ${problemLinks('Not all files are in their folder yet', jobs.slice(0, MAX_ASKED).filter((job) => job.status === 'completed' && deliveryProblem(job)))}
      ${problemLinks('Something was noticed while rendering', jobs.slice(0, MAX_ASKED).filter(hasRemarks))}
      <div @keydown=${moveFocus}>${sheets(jobs)}</div>
      ${total > jobs.length ? html`<p class="dim">${counted(total - jobs.length, 'job is', 'jobs are')} missing: not submitted so far, or deleted.</p>` : ''}`);
  }
}

/** @param {Job} job */
const hasRemarks = (job) => job.tally.done > 0 && newRemarks(cachedGet(`/api/p2p/v1/jobs/${job.id}`, job.status).data).length > 0;

/** @param {string} text @param {Job[]} jobs */
const problemLinks = (text, jobs) => (jobs.length ? html`<p class="remark warns"><span>${text}:
  ${jobs.slice(0, MAX_WARNED).map((job, at) => html`${at ? ', ' : ''}<a href=${`/jobs/${job.id}?tab=problems`}>${labelOf(job)}</a>`)}${jobs.length > MAX_WARNED ? ' and more' : ''}.</span></p>` : '');

/** Return the function that names a job by its labels on some axes. @param {string[]} axes */
const nameOn = (axes) => (/** @type {Job} */ job) => axes.map((axis) => job.set?.labels?.[axis]).filter(Boolean).join(' · ');

/** Return one sheet, or with more than two axes one for each value of the others. @param {Job[]} jobs */
function sheets(jobs) {
  const axes = AXES.filter((axis) => groupBy(jobs, nameOn([axis])).size > 1);
  return repeat([...groupBy(jobs, nameOn(axes.slice(0, -2)))], ([name]) => name,
    ([name, some]) => html`${name ? html`<h2>${name}</h2>` : ''}${sheet(some, axes.slice(-2))}`);
}

/** Return a table if the jobs fill most of one, or else a picture after the other. @param {Job[]} jobs @param {string[]} axes */
function sheet(jobs, axes) {
  const [down, across] = groupBy(jobs, nameOn(axes.slice(1))).size > MAX_COLUMNS ? [...axes].reverse() : axes;
  const [rowOf, columnOf] = [nameOn([down]), nameOn([across])];
  const rows = [...groupBy(jobs, rowOf)];
  const columns = [...groupBy(jobs, columnOf).keys()];
  const isFilled = 2 * jobs.length > rows.length * columns.length && groupBy(jobs, nameOn(axes)).size === jobs.length;
  if (!across || !isFilled || columns.length > MAX_COLUMNS) {
    return html`<div class="contact-sheet" ?data-few=${jobs.length <= 4}>${repeat(jobs, ({ id }) => id, (job) => cell(job, nameOn(axes)(job) || labelOf(job)))}</div>`;
  }
  return html`<div class="contact-sheet" data-grid .style="--count: ${columns.length}">
    <span class="head"></span>${columns.map((name) => html`<strong class="head ellipsis" title=${name}>${name}</strong>`)}
    ${repeat(rows, ([name]) => name, ([name, row]) => html`<strong class="row-head">${name}</strong>${repeat(columns, (column) => column, (column) => {
      const job = row.find((one) => columnOf(one) === column);
      return job ? cell(job, column) : html`<span class="still gap"></span>`;
    })}`)}</div>`;
}

/** @param {Job} job @param {string} name */
function cell(job, name) {
  const { state, total, failure = '' } = summaryOf(job);
  return html`<a class="cell" href=${`/jobs/${job.id}${queryForOtherJob()}`} data-state=${state} title=${failure || labelOf(job)}
    aria-label=${`${labelOf(job)}: ${state}, ${progressText(job)}`}>
    ${thumbnail(farm.thumbnails.get(job.id))}${progress(job)}
    <span class="caption small"><strong class="ellipsis">${name}</strong>${state === 'done' ? '' : chip(state)}
      <span class="dim ellipsis">${total > 1 ? shortProgressText(job) : ''}</span></span></a>`;
}

/** Move through the pictures as they are laid out. @param {KeyboardEvent} event */
function moveFocus(event) {
  const cells = [.../** @type {Element} */ (event.currentTarget).querySelectorAll('a')];
  const here = /** @type {HTMLAnchorElement} */ (event.target);
  const at = cells.indexOf(here);
  const nearest = (/** @type {HTMLElement[]} */ others) => {
    const top = others.find(({ offsetTop }) => offsetTop !== here.offsetTop)?.offsetTop;
    const distance = (/** @type {HTMLElement} */ one) => Math.abs(one.offsetLeft - here.offsetLeft);
    return others.filter(({ offsetTop }) => offsetTop === top).sort((a, b) => distance(a) - distance(b))[0];
  };
  const next = {
    ArrowLeft: cells[at - 1], ArrowRight: cells[at + 1], Home: cells[0], End: cells.at(-1),
    ArrowUp: nearest(cells.slice(0, at).reverse()), ArrowDown: nearest(cells.slice(at + 1)),
  }[event.key];
  if (!next || event.altKey || event.metaKey) return; // with these, browsers go back and forward
  next.focus();
  event.preventDefault();
}

customElements.define('set-view', SetView);
