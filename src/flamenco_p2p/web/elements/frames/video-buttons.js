// @ts-check
/** The buttons for the videos of the open job: to play the preview or the final one, and to make that. */

import { farm } from '../../lib/farm/farm.js';
import { NO, ROLE, STATUS } from '../../lib/jobs/tasks.js';
import { wholeView } from '../../lib/jobs/views.js';
import { html } from '../../vendor/lit-html.js';
import { offerButtons } from '../job-notices.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */
/** @typedef {{task: number, label: string}} Video */

const LABELS = { preview: 'Preview video', video: 'Final video' };

/** @param {Job | undefined} job */
const offersOf = (job) => (job ? (wholeView(job).offers ?? []).filter(({ kind }) => kind === 'make-final-video') : []);

/** Return the videos that can be played. A final one that is offered has failed, or was canceled. @param {Job | undefined} job @returns {Video[]} */
export const videosOf = (job) => Object.entries(LABELS).flatMap(([role, label]) => {
  const row = farm.tasks?.rows.findLast((one) => one[ROLE] === role && one[STATUS] === 'completed');
  return row && !(role === 'video' && offersOf(job).length) ? [{ task: row[NO], label }] : [];
});

/** @param {Job | undefined} job @param {Video | undefined} playing @param {(task: number) => void} toggle */
export const videoButtons = (job, playing, toggle) => html`${videosOf(job).map(({ task, label }) => html`
  <button class="quiet" aria-pressed=${String(task === playing?.task)} @click=${() => toggle(task)}>${label}</button>`)}
  ${job ? offerButtons(job, offersOf(job), 'quiet') : ''}`;
