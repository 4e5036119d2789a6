// @ts-check
/**
 * The overview: what the farm does and until when, the newest frames, what needs attention, why jobs
 * wait, and the machines.
 */

import '../elements/farm-update.js';
import { firstSteps } from './start.js';
import { chip, statusText } from '../elements/status.js';
import { whenDone } from '../elements/when-done.js';
import { farmNotes } from '../elements/notices.js';
import { actionButton } from '../elements/action-button.js';
import { pictureOf, progress, thumbnail } from '../elements/job-parts.js';
import { foldSets, jobsIn } from '../lib/jobs/sets.js';
import { thumbnailOf } from '../lib/jobs/series.js';
import { changesIn } from './job/version.js';
import { dismissFailure } from '../lib/jobs/jobs.js';
import { briefly, causeOf, fixButton, noticeLine, offerButtons } from '../elements/job-notices.js';
import { farm, now } from '../lib/farm/farm.js';
import { isFarmPaused, pauseFarm } from '../lib/farm/settings.js';
import { html, repeat } from '../vendor/lit-html.js';
import { awaitsApproval, awaitsDelivery, estimateOf, finishRange, finishTime, forecast, isInDanger, kindOf, lastActive, needsAttention, shotOf, summaryOf, titleOf, versionOf } from '../lib/jobs/summary.js';
import { about, viewOf, wholeView } from '../lib/jobs/views.js';
import { END_PROBATION, activityText, listMachines, managerMark, stateOf, statusOf } from '../lib/machines/machines.js';
import { Component } from '../lib/component.js';
import { route, withQuery } from '../lib/browser/route.js';
import { taskLabel } from '../lib/jobs/tasks.js';
import { runningTasks, taskLogUrl, tryOtherMachine } from '../lib/jobs/problems.js';
import { counted, formatTime } from '../lib/format.js';

/** @typedef {import('../lib/farm/farm.js').Job} Job */

const DAY_MS = 24 * 3600_000;
const MAX_TILES = 24;
const MAX_ENDED = 12;
const FEW_TILES = 4; // with so few, the first one is larger
const MAX_NEXT = 4; // tiles of jobs that wait for their turn
const MAX_WAITING = 6;
const MAX_ASKED = 12;
const MAX_STUCK = 6;
const MAX_EXPLAINED = 6; // failed jobs that name their frames; the farm is asked for them
const NEXT_IN_LINE = ['waits-busy', 'waits-soon', 'waits-farm-paused'];

/** @param {Job} job */
const errorOf = (job) => viewOf(job).notices?.find(({ severity, topic }) => severity === 'error' && topic !== 'delivery');

/** @param {Job} job */
const waitingLine = (job) => about(wholeView(job).notices, 'waiting', 'delivery').map((one) => noticeLine(one, offerButtons(job, (one.actions ?? []).filter(({ kind }) => kind !== 'start-now'))))[0];

/** @param {Job} a @param {Job} b */
const byPriority = (a, b) => b.priority - a.priority || Date.parse(a.created) - Date.parse(b.created);

/** @param {Job} job */
const hasPicture = (job) => jobsIn([job]).some(({ id }) => farm.thumbnails.has(id));

/** Return those of the ended jobs that have a later version with a picture; an image does not stand for an animation. @param {Job[]} ended @param {Job[]} others */
function earlierVersions(ended, others) {
  const series = (/** @type {Job} */ job) => JSON.stringify([shotOf(job), job.metadata.project, job.settings.scene, job.type, Boolean(job.members)]);
  const number = (/** @type {Job} */ job) => summaryOf(job).version ?? 0;
  const pictured = [...ended, ...others].filter(hasPicture).sort((a, b) => number(a) - number(b));
  const latest = new Map(pictured.map((job) => [series(job), number(job)]));
  return new Set(ended.filter((job) => number(job) !== latest.get(series(job))));
}

class FarmOverview extends Component {
  get topics() {
    return ['farm', 'settings', 'jobs', 'work', 'workers', 'thumbnails', 'route'];
  }

  draw() {
    if (!farm.position) return html`<p class="headline dim">Loading…</p>`;
    if (route.view === 'start' || (!farm.jobs.size && !farm.archivedCount)) return html`<first-steps></first-steps>`;
    const jobs = foldSets(farm.jobs.values()).sort((a, b) => Date.parse(lastActive(b)) - Date.parse(lastActive(a)));
    const working = jobs.filter((job) => kindOf(job) === 'works').sort(byPriority);
    const toApprove = jobs.filter(awaitsApproval);
    const toRepair = jobs.filter((job) => kindOf(job) === 'waits' && !job.members && errorOf(job));
    const waiting = jobs.filter((job) => ['waits', 'paused'].includes(kindOf(job)) && !toApprove.includes(job) && !toRepair.includes(job));
    const recent = jobs.filter((job) => (['done', 'fails'].includes(kindOf(job)) || awaitsDelivery(job) || (job.members && kindOf(job) === 'over')) && hasPicture(job));
    // Tasks of a running job may wait, too, although workers are idle.
    const idle = [...farm.workers.values()].some((worker) => ['awake', 'in-use'].includes(statusOf(worker)));
    const blocked = idle ? working.filter(({ tally, members }) => tally.ready && !members) : [];
    const inLine = waiting.slice(0, MAX_ASKED).filter((job) => job.status === 'under-construction' || NEXT_IN_LINE.includes(causeOf(job)?.code ?? '')); // asking for all of a thousand jobs would take long
    const next = [...inLine].sort(byPriority).slice(0, MAX_NEXT);
    const unfinished = [...working, ...toApprove, ...next];
    const earlier = earlierVersions(recent, [...working, ...toApprove]);
    const isUnfolded = route.query.get('versions') === 'all';
    const tiles = [...unfinished, ...recent.filter((job) => isUnfolded || !earlier.has(job))].slice(0, Math.min(MAX_TILES, Math.max(unfinished.length, isUnfolded ? MAX_TILES : MAX_ENDED)));
    const withoutTile = waiting.filter((job) => !tiles.includes(job)).length;
    const reasons = [...waiting.slice(0, MAX_ASKED).filter((job) => !inLine.includes(job)), ...blocked].slice(0, MAX_WAITING).map((job) => ({ job, text: waitingLine(job) })).filter(({ job, text }) => text || kindOf(job) !== 'works');
    const failedJobs = jobs.filter((job) => (kindOf(job) === 'fails' || job.members?.some((one) => needsAttention(one) && !isInDanger(one))) && needsAttention(job) && now() - Date.parse(lastActive(job)) < DAY_MS);
    const attention = [
      ...toApprove.map((job) => ({ key: job.id, text: noticeItem(job, 'paused', `${about(viewOf(job).notices, 'waiting')[0]?.line ?? 'To approve'}.`) })),
      ...[...farm.jobs.values()].filter(isInDanger).map((job) => ({ key: `late ${job.id}`, text: noticeItem(job, 'soft-failed', summaryOf(job).deadline?.sentence) })),
      ...runningTasks().filter((task) => task.stuck).slice(0, MAX_STUCK).map((task) => ({ key: task.task_id, text: stuckItem(task) })),
      ...troubledMachines(),
      ...toRepair.map((job) => ({ key: job.id, text: errorOf(job)?.topic === 'waiting' ? noticeItem(job, 'soft-failed', waitingLine(job)) : failedItem(job, false) })),
      ...failedJobs.map((job, at) => ({ key: `failed ${job.id}`, text: failedItem(job, at < MAX_EXPLAINED && !job.members) })),
      ...farmNotes().map((text, at) => ({ key: at, text })),
    ];
    const hasQueue = working.length + toApprove.length + toRepair.length + waiting.length > 0;
    return html`<header class="headline"><div>${headline(jobs)}</div>${hasQueue || isFarmPaused() ? pauseButton() : ''}</header>
      <div class="overview">
        <section class="wall" ?data-few=${tiles.length <= FEW_TILES} aria-label="Newest frames">${repeat(tiles, (job) => job.id, tile)}
          <a class="more small" ?hidden=${working.length <= MAX_TILES} href="/jobs?show=works">${counted(working.length - MAX_TILES, 'more', 'more')}</a>
          <a class="versions small" ?hidden=${!earlier.size} href=${withQuery({ versions: isUnfolded ? '' : 'all' })}>${isUnfolded ? 'Hide' : 'Show'} earlier versions</a></section>
        <div class="side">
          ${remainingSteps()}
          ${attention.length ? html`<section class="attention"><h2>Needs attention</h2><ul>${repeat(attention, ({ key }) => key, ({ text }) => text)}</ul></section>` : ''}
          <farm-update></farm-update>
          ${withoutTile || reasons.length ? html`<section><h2>Waiting</h2><ul class="waiting">${repeat(reasons, ({ job }) => job.id, ({ job, text }) => html`<li>
              <a href=${`/jobs/${job.id}`}>${titleOf(job)}</a><p class="small dim">${kindOf(job) === 'works' ? 'It is rendering, and the rest of it waits. ' : ''}${text}</p></li>`)}</ul>
            <a class="small" ?hidden=${withoutTile <= reasons.length} href="/jobs?show=waits">${counted(withoutTile - reasons.length, 'more', 'more')}${
              inLine.length ? ' in the queue' : ''}</a></section>` : ''}
          <section><h2>Machines</h2><ul class="machine-list">${repeat(listMachines(), ({ id }) => id, machineRow)}</ul></section>
          ${hasQueue || farm.cluster?.nodes.some(({ power }) => power && power.once !== 'auto') ? whenDone() : ''}
        </div>
      </div>`;
  }
}

export const pauseButton = () => html`<button ?hidden=${farm.readOnly} title=${isFarmPaused() ? 'Render again' : 'Finish running frames, and start no others'}
  @click=${() => pauseFarm(!isFarmPaused())}>${isFarmPaused() ? 'Resume farm' : 'Pause farm'}</button>`;

/** Return the first steps until all are done; then a link for people who come later. */
function remainingSteps() {
  const steps = firstSteps();
  return steps.length ? html`<section><h2><a href="/start">First steps</a></h2><ul>${steps.map(({ name, status }) =>
    html`<li>${chip(status, name)}<span class="visually-hidden">: ${statusText(status)}</span></li>`)}</ul></section>`
    : html`<p class="add-on small dim"><a href="/start">Add-on for Blender</a></p>`;
}

/** Return what the farm does, and until when or since when. @param {Job[]} jobs */
function headline(jobs) {
  const rendering = !isFarmPaused() && jobs.some((job) => kindOf(job) === 'works') ? farm.headline.split(' ')[0] : '';
  const [last] = jobs.flatMap((job) => (kindOf(job) === 'done' ? [job] : job.members ?? [])).filter((job) => kindOf(job) === 'done')
    .sort((a, b) => Date.parse(lastActive(b)) - Date.parse(lastActive(a)));
  return html`<h1><span class="works">${rendering}</span>${farm.headline.slice(rendering.length)}</h1>${rendering ? html`<p>${queueEstimate(jobs)}</p>`
    : last ? html`<p>Last finished: <a href=${`/jobs/${last.id}`}>${titleOf(last)}</a>, ${formatTime(Date.parse(lastActive(last)))}.</p>` : ''}`;
}

/** Return when all jobs will be finished; "" unless that is known of each of them. @param {Job[]} jobs */
function queueEstimate(jobs) {
  const expected = forecast();
  if (!expected || expected.unknown || expected.eta.likely_s === undefined) return '';
  const range = finishRange(expected.eta);
  const which = jobs.flatMap((job) => job.members ?? [job]).some((job) => kindOf(job) === 'paused') ? 'All jobs but the paused ones' : 'All jobs';
  return `${which} finish ${range ? `between ${range.replace('–', ' and ')}` : finishTime(expected.eta)}.`;
}

/** @param {Job} job */
function tile(job) {
  const { state, failures, short_progress } = viewOf(job);
  const isRendered = state === 'rendering';
  const picture = thumbnailOf(job);
  const eta = isRendered ? estimateOf(job) : undefined;
  const until = eta?.is_failing ? html`<span class="fails">frames keep failing</span>` : finishTime(eta);
  return html`<a class="tile" href=${`/jobs/${job.id}`} data-state=${state}>
    ${job.members && (hasPicture(job) || kindOf(job) !== 'waits') ? pictureOf(job, 4) : kindOf(job) === 'waits' && !awaitsDelivery(job) ? html`<span class="still next">${causeOf(job)?.details}</span>` : thumbnail(picture, picture ? `Frame ${picture.frame}` : '')}
    <span class="caption">
      <strong><span class="ellipsis">${job.name}</span> ${versionOf(job)}</strong>
      <span class="small">${isRendered || state === 'done' ? '' : chip(state, state === 'failed' && failures ? '' : undefined)}
        <span class="dim">${short_progress}</span></span>
      <span class="small until">${until || (isRendered ? '' : html`<time-ago at=${lastActive(job)}></time-ago>`)}</span>
    </span>
    ${progress(job)}
    ${route.query.get('versions') === 'all' && changesIn(job) ? html`<span class="changes small dim ellipsis" title=${changesIn(job)}>${changesIn(job)}</span>` : ''}
  </a>`;
}

/** Return a job that failed, or cannot begin, with the reason and the button that helps. @param {Job} job @param {boolean} namesFrames */
function failedItem(job, namesFrames) {
  const cause = briefly(namesFrames ? causeOf(job) : errorOf(job));
  const hasFailed = jobsIn([job]).some((one) => kindOf(one) === 'fails');
  return html`<li>${chip(hasFailed ? 'failed' : 'soft-failed', '')}<div>
    <p class="title"><a class="ellipsis" href=${`/jobs/${job.id}${hasFailed && !job.members ? '?tab=problems' : ''}`}>${titleOf(job)}</a> <time-ago class="small dim" at=${lastActive(job)}></time-ago>
      <button class="quiet" ?hidden=${!hasFailed} title="It needs no attention any more; the job stays failed" @click=${() => dismissFailure(job)}>Dismiss</button></p>
    <p class="small dim">${viewOf(job).progress}.</p><p class="cause small" title=${cause}>${cause}</p>${fixButton(job)}</div></li>`;
}

/** @param {Job} job @param {string} status of its mark @param {unknown} text */
const noticeItem = (job, status, text) => html`<li>${chip(status, '')}<div><a href=${`/jobs/${job.id}`}>${titleOf(job)}</a><p class="small dim">${text}</p></div></li>`;

/** @param {import('../lib/jobs/problems.js').Running} task */
const stuckItem = (task) => html`<li>${chip('soft-failed', '')}<div><a href=${taskLogUrl(task)}>${task.job_name} · ${taskLabel(task)}</a>
  <p class="small dim">${task.stuck}, on ${task.worker_name}.</p><button @click=${() => tryOtherMachine(task)}>Try another machine</button></div></li>`;

/** Return the machines that fail what others complete. */
const troubledMachines = () =>
  [...farm.workers.values()].filter((worker) => worker.status === 'awake' && worker.trouble).map((worker) => ({ key: worker.id, text: html`<li>${chip('failing', '')}<div>
    <a href=${`/machines/${worker.id}`}>${worker.name}</a><p class="small dim">${worker.trouble}</p>${actionButton(END_PROBATION, [worker])}</div></li>` }));

/** @param {import('../lib/machines/machines.js').Machine} machine */
const machineRow = (machine) => html`<li><a href=${`/machines/${machine.id}`}>
  <span>${chip(stateOf(machine), machine.name)}${managerMark(machine)}</span><span class="small dim ellipsis">${activityText(machine)}</span></a>
  ${machine.node?.id === farm.node ? unpluggingLine() : ''}</li>`;

/** Return whether the machine that serves this page can be disconnected. */
function unpluggingLine() {
  const { text = '', line = '', is_warning: isWarning = false } = farm.cluster?.unplugging ?? {};
  return text ? html`<p class="unplugging small ${isWarning ? 'fails' : 'dim'}" title=${text}>${(!isWarning && line) || text}</p>` : '';
}

customElements.define('farm-overview', FarmOverview);
