// @ts-check
/** The head of the open job or set: its name, its state in a line, one main action, and a menu with the others. */

import { mainButton, noticeLine } from '../../elements/job-notices.js';
import { menuButton } from '../../elements/menu.js';
import { chip } from '../../elements/status.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { Component } from '../../lib/component.js';
import { refetch } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { counted } from '../../lib/format.js';
import { laterVersions } from '../../lib/jobs/series.js';
import { findSet, setIdOf } from '../../lib/jobs/sets.js';
import { queryForOtherJob } from '../../lib/jobs/shown-frame.js';
import { contradictsDeadline, estimateOf, finishRange, finishTime, lastActive, summaryOf, titleOf } from '../../lib/jobs/summary.js';
import { about, viewOf, wholeAnswer, wholeView } from '../../lib/jobs/views.js';
import { html, keyed } from '../../vendor/lit-html.js';
import { jobMenu } from '../jobs/actions.js';
import { changesLine, changesPath } from './changes.js';
import { folderContents, folderNotices, folderPath, hasOtherVersion } from './folder.js';
import { versionLine } from './version.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const MAX_WARNED = 6;
/** In a set, notices of these topics only name their jobs. */
const FOLDED = { submission: 'Submitted with warnings', delivery: 'Not all files are in their folder yet', remark: 'Something was noticed while rendering' };

class JobHeader extends Component {
  get topics() {
    return ['route', 'clock', `jobs/${route.id}`];
  }

  connectedCallback() {
    super.connectedCallback();
    this.listen(window, 'focus', () => [changesPath(route.id), folderPath(route.id)].forEach(refetch)); // files mostly change while another program is in front
  }

  draw() {
    const job = farm.jobs.get(route.id) ?? findSet(route.id);
    if (!job) return '';
    const [set, { state, progress, failures }] = [setIdOf(job), viewOf(job)];
    const back = `/jobs${set && `/${set}`}${queryForOtherJob()}`;
    return keyed(job.id, html`<a class="back" href=${back} aria-label=${set ? 'Back to the set' : 'Back to all jobs'}>←</a>
      <h1>${titleOf(job)}</h1>
      <div class="actions">${mainButton(job)}${menuButton('More actions', () => jobMenu([job.id]))}</div>
      <p class="lead">${chip(state, state === 'failed' && failures ? '' : undefined)} <span>${progress}</span> ${timeOf(job)}
        ${set && html`<a href=${back}>Set “${job.set?.name}”</a>`} ${versionLine(job)} ${changesLine(job)} ${job.members ? setNotices(job) : notices(job)}</p>`);
  }
}

/** Return when a job has ended, or when it will. @param {Job} job */
function timeOf(job) {
  const { state, needs_attention } = viewOf(job);
  if (['done', 'canceled'].includes(state)) return html`<time-ago class="dim" at=${lastActive(job)}></time-ago>`;
  const { data } = wholeAnswer(job);
  const eta = job.members ? estimateOf(job) : contradictsDeadline(job, data?.eta) ? undefined : data?.eta;
  const [when, range] = [finishTime(eta), finishRange(eta)];
  if (state !== 'rendering') return state === 'waiting' && !needs_attention && (when || range) ? html`<span class="dim">Done ${when || range}.</span>` : '';
  return when || range ? html`<span title=${range}>done <strong>${when || range}</strong></span>` : html`<span class="dim">${(data?.at_work?.length && eta?.why) || ''}</span>`;
}

/** @param {Job} job */
const noticesOf = (job) => (wholeView(job).notices ?? []).filter(({ topic, severity }) => severity !== 'detail' || topic === 'waiting');

/** Return a job's notices, except those that its problems list. @param {Job} job */
function notices(job) {
  const [all, tab, isDone] = [noticesOf(job), route.query.get('tab'), job.status === 'completed'];
  const listed = [...about(all, 'failure').slice(1), ...about(all, 'submission'), ...(isDone && tab !== 'problems' && tab !== 'log' ? [] : about(all, 'remark'))];
  // People open an earlier version for its picture. What a folder has is read there, not told from what the job once did.
  const isEarlier = isDone && (hasOtherVersion(job) || laterVersions(job).length > 0);
  const { folder, set_aside: setAside = [] } = folderContents(job);
  const outdated = all.filter(({ code, severity }) => (isEarlier && severity === 'info') || (code === 'final-video' && folder) || (code === 'set-aside' && setAside.length));
  const { warnings, deadline } = summaryOf(job);
  return html`${isDone && warnings ? html`<a href=${withQuery({ tab: 'problems' })}>${counted(warnings, 'warning')}</a>` : ''}
    ${[...folderNotices(job), ...all.filter((one) => !listed.includes(one) && !outdated.includes(one))].map((one) => noticeLine(one))}
    ${deadline?.offered && tab ? html`<a href=${withQuery({ tab: '' })}>Compare and choose</a>` : ''}`;
}

/** @param {Job} set */
function setNotices(set) {
  const all = noticesOf(set);
  const listed = about(all, 'failure', 'waiting').slice(1);
  const stall = all.find(({ code }) => code === 'delivery-stalled'); // it names the machines
  return html`${all.filter((one) => one === stall || (!listed.includes(one) && !(one.topic in FOLDED))).map((one) => noticeLine(one))}${Object.entries(FOLDED).map(([topic, text]) => {
    const jobs = [...new Map(about(all, topic).filter((one) => one !== stall).flatMap((one) => one.jobs ?? []).map(({ id, name }) => [id, name]))];
    return jobs.length ? html`<span class="notice warns">${text}:
      ${jobs.slice(0, MAX_WARNED).map(([id, name], at) => html`${at ? ', ' : ''}<a href=${`/jobs/${id}?tab=problems`}>${name}</a>`)}${jobs.length > MAX_WARNED ? ' and more' : ''}.</span>` : '';
  })}`;
}

customElements.define('job-header', JobHeader);
