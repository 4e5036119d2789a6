// @ts-check
/**
 * One job: its status in a sentence, where its frames are, and tabs.
 *
 * What changes with the tab is below the tabs, so that none of them moves when one is pressed.
 */

import '../../elements/frames/frame-choice.js';
import '../../elements/frames/frame-menu.js';
import '../../elements/frames/frame-strip.js';
import '../../elements/frames/frame-view.js';
import '../../elements/frames/suspicious-frames.js';
import './files.js';
import './folder.js';
import './frames.js';
import './groups.js';
import './log.js';
import './tasks.js';
import './test.js';
import './times.js';
import { heldUp } from './conditions.js';
import { jobControls, priorityOutlook } from './controls.js';
import { jobDetails } from './details.js';
import { errorsOf } from './problems.js';
import { speedUp } from './speed-up.js';
import { renderFrames } from './task.js';
import { fixButton } from '../../elements/fix-button.js';
import { chip } from '../../elements/status.js';
import { hasStrandedWork, waitingReason } from '../../elements/waiting-reason.js';
import { actionButtons, buttonsFor } from '../../elements/action-button.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { isFollowed, toggleFollow } from '../../lib/jobs/job-notifications.js';
import { farm, followTasks } from '../../lib/farm/farm.js';
import { html, keyed, nothing } from '../../vendor/lit-html.js';
import { failureText } from '../../lib/jobs/failures.js';
import { deliveryProblem } from '../../lib/jobs/job-files.js';
import { newRemarks } from '../../lib/jobs/remarks.js';
import { DELETED_JOB_ACTIONS, JOB_BUTTONS, REPAIR, RETRY } from '../../lib/jobs/jobs.js';
import { ENDED_KINDS, awaitsApproval, lastActive, progressText, summaryOf, titleOf } from '../../lib/jobs/summary.js';
import { findArchivedJob } from '../../lib/jobs/archived-jobs.js';
import { Component, withCode } from '../../lib/component.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { framesLabel, selectFrames, selectedFrames } from '../../lib/jobs/frame-selection.js';
import { queryForOtherJob, shownFrame } from '../../lib/jobs/shown-frame.js';
import { rangesText } from '../../lib/jobs/tasks.js';
import { estimateOf, finishRange, finishTime } from '../../lib/jobs/estimates.js';
import { counted, formatNumber } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

/** `picture`: how large the shown frame is above the tab's content; without one, there is none. @type {{tab: string, name: string, picture?: 'large' | 'small', render: (job: Job) => unknown}[]} */
const TABS = [
  { tab: '', name: 'Frames', picture: 'large', render: framesTab },
  { tab: 'log', name: 'Log', picture: 'small', render: () => html`<job-log></job-log>` },
  { tab: 'times', name: 'Times', picture: 'small', render: () => html`<job-times></job-times>` },
  { tab: 'problems', name: 'Problems', render: () => html`<job-problems></job-problems>` },
  { tab: 'files', name: 'Files', render: () => html`<job-files></job-files>` },
  { tab: 'details', name: 'Details', render: jobDetails },
  { tab: 'tasks', name: 'Advanced', picture: 'small', render: (job) => html`<job-groups></job-groups>${keyed(job.id, html`<job-tasks></job-tasks>`)}` },
];

/** Re-render frames of the open job. @param {string} frames */
function rerender(frames) {
  const job = farm.jobs.get(route.id);
  return job && renderFrames(job, frames);
}

/** Return the buttons whose places stay empty once a job has ended. @param {Job} job */
const needlessButtons = (job) => (job.status in ENDED_KINDS ? ['Pause', 'Cancel', ...(job.status === 'failed' && REPAIR.fits(job) ? [RETRY.name] : [])] : []);

class JobView extends Component {
  get topics() {
    return ['route', 'shown-frame', `jobs/${route.id}`, 'tags', 'me'];
  }

  connectedCallback() {
    super.connectedCallback();
    this.setAttribute('role', 'region');
    this.setAttribute('aria-label', 'Job');
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    followTasks('');
  }

  draw() {
    if (route.view !== 'jobs' || !route.id) return ''; // another view is about to open
    followTasks(route.id);
    const job = farm.jobs.get(route.id);
    if (!job) return farm.position ? missingJob() : '';
    const tab = TABS.find((one) => one.tab === (route.query.get('tab') ?? '')) ?? TABS[0];
    const needsApproval = awaitsApproval(job) && !tab.tab; // <job-test> shows Resume and Cancel itself
    return html`<header>
        <a class="back" href=${`/jobs${queryForOtherJob()}`} aria-label="Back to all jobs">←</a>
        <h1>${titleOf(job)}</h1>
        <div class="actions">
          <button aria-pressed=${String(isFollowed(job))} title="Notify me when the job finishes or fails" ?hidden=${job.status in ENDED_KINDS}
            @click=${() => toggleFollow(job)}>Notify me</button>
          ${buttonsFor(JOB_BUTTONS, job, job.id, needsApproval ? ['Resume', 'Cancel'] : needlessButtons(job))}
        </div>
        <job-summary class="lead"></job-summary>
        <p class="place"><job-folder></job-folder>${priorityOutlook(job)}${keyed(job.id, jobControls(job))}</p>
      </header>
      <nav class="tabs" aria-label="Job">
        ${TABS.map((one) => {
          const failed = one.tab === 'problems' ? job.tally.failed || errorsSoFar(job).length : 0;
          return html`<a href=${withQuery({ tab: one.tab })} aria-current=${one === tab ? 'true' : nothing}>${one.name}${
            failed ? html` <span class="chip fails">${formatNumber(failed)}</span>` : ''
          }</a>`;
        })}
      </nav>
      <section class="tab">
        ${tab.picture && !(needsApproval && shownFrame().followsNewest) ? html`<div class="stage" ?data-small=${tab.picture === 'small'}>
          <frame-view></frame-view>
          <job-task class="about" role="complementary" aria-label="This frame"></job-task>
        </div>` : ''}
        ${needsApproval ? html`<job-test></job-test>` : ''}
        ${tab.picture ? html`<frame-strip></frame-strip>` : ''}
        ${tab.render(job)}
      </section>
      ${selectionBar(job)}
      <frame-menu .rerender=${rerender}></frame-menu>`;
  }
}

/** Return the errors of a job that goes on; its tally only counts tasks that are not tried again. @param {Job} job @returns {any[]} */
const errorsSoFar = (job) => (job.status in ENDED_KINDS ? [] : errorsOf(job).data?.errors ?? []);

/** @param {Job} job */
const failedAttempts = (job) => errorsSoFar(job).reduce((sum, { count }) => sum + count, 0);

/** Return the actions for the selected frames. @param {Job} job */
function selectionBar(job) {
  const frames = selectedFrames();
  if (!frames.length) return '';
  return html`<div class="bulk-actions" role="toolbar" aria-label="Selected frames"><span>${counted(frames.length, 'frame')} selected</span>
    <button @click=${() => renderFrames(job, rangesText(frames))}>Re-render ${framesLabel(frames)}</button>
    <button class="quiet" @click=${() => selectFrames([])}>Clear selection</button></div>`;
}

function framesTab() {
  return html`<div class="tools small"><frame-choice></frame-choice><suspicious-frames .rerender=${rerender}></suspicious-frames></div><job-frames></job-frames>`;
}

/** The job's status in a sentence. */
class JobSummary extends Component {
  get topics() {
    return ['route', 'farm', 'work', 'workers', `jobs/${route.id}`];
  }

  draw() {
    const job = farm.jobs.get(route.id);
    if (!job) return '';
    const undelivered = deliveryProblem(job);
    return html`${jobSummary(job)}${heldUp(job)}${undelivered ? html` <span class="failure fails">${withCode(undelivered.reason)}</span>` : ''}${speedUp(job)}`;
  }
}

/** @param {Job} job */
function jobSummary(job) {
  const { state, reason, machines } = summaryOf(job);
  const progress = html`${chip(state)} <span>${progressText(job)}</span>`;
  if (state === 'rendering') {
    const { data } = cachedGet(`/api/p2p/v1/jobs/${job.id}`, `${job.tally.done}.${job.tally.active}.${machines}.${failedAttempts(job)}`);
    const when = finishTime(data?.eta);
    const range = finishRange(data?.eta);
    return html`${progress} <span>${when ? html`done <strong>${when}</strong>` : (data?.at_work?.length && data.eta?.why) || ''}</span> <span class="dim">${range}</span> ${job.tally.ready || hasStrandedWork(job.id) ? waitingReason(job, true) : ''}`;
  }
  if (job.status === 'completed') {
    const { data } = cachedGet(`/api/p2p/v1/jobs/${job.id}`, job.updated);
    return html`${progress} <span class="dim"><time-ago at=${lastActive(job)}></time-ago></span> ${route.query.get('tab') === 'problems' ? '' : newRemarks(data).join(' ')}
      ${data?.warnings ? html`<a href=${withQuery({ tab: 'problems' })}>${counted(data.warnings.length, 'warning')}</a>` : ''}`;
  }
  if (job.status === 'canceled') return html`${progress} <span class="dim"><time-ago at=${lastActive(job)}></time-ago></span>`;
  if (job.status === 'failed') return html`${progress} <span class="failure"><span class="cause" title=${reason || failureText(job)}>${failureText(job)}</span> ${REPAIR.fits(job) ? fixButton(job) : ''}</span>`;
  const eta = state === 'waiting' ? estimateOf(job) : undefined;
  const expected = finishTime(eta) || finishRange(eta);
  return html`${progress} ${waitingReason(job, true) || job.activity}${expected ? html` <span class="dim">Done ${expected}.</span>` : ''}`;
}

function missingJob() {
  const job = findArchivedJob(route.id);
  if (!job) return job === null ? notFound : '';
  return html`<div class="nothing"><h2>${titleOf(job)}</h2><p>This job was deleted. You can still restore it. <a href="/jobs">All jobs</a></p>
    <div class="actions">${actionButtons(DELETED_JOB_ACTIONS, [job])}</div></div>`;
}

const notFound = html`<div class="nothing"><h2>Job not found</h2><p>It may have been deleted. <a href="/jobs">All jobs</a></p></div>`;
customElements.define('job-summary', JobSummary);
customElements.define('job-view', JobView);
