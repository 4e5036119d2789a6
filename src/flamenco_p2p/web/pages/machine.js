// @ts-check
/** One machine: its current task, history, hardware, worker, sleep schedule and role in the farm. */

import '../elements/start-at-login.js';
import '../elements/week-grid.js';
import { comparison, sparklines } from '../elements/machine-charts.js';
import { chip } from '../elements/status.js';
import { thumbnail } from '../elements/job-parts.js';
import { actionButton, actionButtons } from '../elements/action-button.js';
import { fetchBlenderButton } from '../elements/farm-update.js';
import { machineSettings } from '../elements/machine-settings.js';
import { whenDone } from '../elements/when-done.js';
import { runAction } from '../lib/farm/actions.js';
import { polledGet, request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { guard, html, keyed, repeat } from '../vendor/lit-html.js';
import { MACHINE_ACTIONS, PENDING_ACTIONS, ROLES, END_PROBATION, activityOf, addressOf, changeTags, frameText, isPending, listMachines, lossIfNow, lostWork, machineDetails, managerMark, preparation, recentLoads, stateOf, taskDuration, taskNames, workOf } from '../lib/machines/machines.js';
import { fetchTimeline, historyOf } from '../lib/machines/machine-history.js';
import { Component, row, withCode } from '../lib/component.js';
import { isOnNodesMachine, route } from '../lib/browser/route.js';
import { counted, formatDuration, formatSize, formatTime, timeAgo } from '../lib/format.js';
import { publish } from '../lib/farm/topics.js';
import { titleOf } from '../lib/jobs/summary.js';
import { taskNumber } from '../lib/jobs/tasks.js';

/** @typedef {import('../lib/farm/farm.js').Worker} Worker */

const MAX_JOBS = 8;
/** @type {Record<number, string>} */
const SPANS = { 1: 'hour', 24: 'day', 168: 'week' };

class MachineView extends Component {
  get topics() {
    return ['workers', 'work', 'jobs', 'thumbnails', 'farm', 'tags', 'route', 'clock'];
  }

  draw() {
    const found = listMachines().find(({ id, node }) => id === route.id || node?.id === route.id);
    if (!found) return farm.position ? html`<div class="nothing"><h2>Machine not found</h2><p><a href="/machines">All machines</a></p></div>` : '';
    const { worker, node } = found;
    const isOwn = (/** @type {any} */ one) => one.node === node?.id;
    const details = machineDetails();
    const machine = details?.machines.find(isOwn);
    return html`<header>
        <a class="back" href="/machines" aria-label="Back to all machines">←</a>
        <h1>${found.name}${managerMark(found)}</h1>
        <div class="actions">${worker ? keyed(worker.id, actionButtons(MACHINE_ACTIONS, [worker])) : ''}</div>
        <p class="lead">${chip(stateOf(found), activityOf(found).state)} ${worker ? html`<span>${activityOf(found).doing}</span> <span class="dim">${taskDuration(worker)}</span>` : ''}</p>
        ${worker?.trouble ? html`<p class="trouble"><span>${worker.trouble}</span> ${actionButton(END_PROBATION, END_PROBATION.fits(worker) ? [worker] : [])}</p>` : ''}
        ${worker && isPending([worker]) ? pendingActions([worker]) : ''}
      </header>
      ${worker ? html`${currentTask(worker, details)}${recentHistory(worker)}` : ''}
      <div class="details">
        ${machine ? html`<section><h2>Machine</h2><dl>
          ${machine.hardware.graphics.map((/** @type {any} */ card) => row('Graphics', `${card.name}${card.memory_bytes ? `, ${formatSize(card.memory_bytes)}` : ''}`))}
          ${row('Processor', html`${machine.hardware.processor}, ${machine.hardware.cores} cores ${gauge(machine.load.processor / 100, `${Math.round(machine.load.processor)} % busy`, 2)}`)}
          ${row('Memory', freeOf(machine.hardware.memory_bytes, machine.load.memory_free_bytes))}
          ${row('Disk', freeOf(machine.hardware.disk_bytes, machine.load.disk_free_bytes))}
          ${row('System', machine.hardware.system)}
        </dl>${sparklines(recentLoads()?.machines.find(isOwn))}</section>` : ''}
        ${node ? machineSettings(node) : ''}
        ${worker ? html`${machineUse(found.name, machine)}${workerDetails(worker, addressOf(found))}` : ''}
        ${node ? [whenDone(node), nodeDetails(node)] : ''}
      </div>`;
  }
}

/** Return the current task, with the newest picture that this machine has rendered. @param {Worker} worker @param {any} details */
function currentTask(worker, details) {
  const work = farm.work.get(worker.id);
  if (!work?.job_id) return '';
  const picture = details?.pictures.find((/** @type {any} */ one) => one.worker_id === worker.id);
  return html`<a class="at-work" href=${`/jobs/${work.job_id}?task=${taskNumber(work.task_id ?? '')}`}>
    ${thumbnail(picture, picture ? `Frame ${picture.frame}, the newest one of this machine` : '')}<span><strong>${farm.jobs.get(work.job_id)?.name}</strong><br>
    <span class="small dim">${taskNames(work)}${(work.steps_total ?? 0) > 1 ? `, ${work.steps_completed ?? 0} of ${counted(work.steps_total ?? 0, 'frame')}` : ''}${frameText(work) ? `, ${(work.steps_total ?? 0) > 1 && !preparation(work) ? 'this frame ' : ''}${frameText(work)}` : ''}</span></span></a>`;
}

const NO_BLENDER = 'None works. Install it there, from blender.org. Or unpack a portable one on any machine with the same system: the farm copies it.';

/** Return the worker's programs, tags and sleep schedule. @param {Worker} worker @param {string} address */
const workerDetails = (worker, address) => html`<section><h2>Rendering</h2><dl>
    ${row('Blender', (worker.blenders ?? []).map(({ version, kind }) => `${version}${kind === 'installed' ? '' : ` (${kind})`}`).join(', ') || (worker.node ? NO_BLENDER : 'unknown'))}
    ${devicesOf(worker)}
    ${row('Runs', worker.supported_task_types.join(', '))}
    ${row('Version', worker.version)}
    ${row('Address', address)}
  </dl></section>
  <section><h2>Tags</h2>${tags(worker)}</section>
  <section><h2>Sleep schedule</h2>${keyed(worker.id, html`<week-grid .schedule=${guard([worker.sleep_schedule], () => worker.sleep_schedule)}
    .lostWork=${() => lostWork(workOf(worker.id))}
    .save=${(/** @type {any} */ schedule) => saveSchedule(worker, schedule)}></week-grid>`)}</section>`;

/** @type {Record<string, string>} */
const CARD_TYPES = { OPTIX: 'OptiX', ONEAPI: 'oneAPI', METAL: 'Metal' };
/** @type {Record<string, string>} */
const DRAWING = { gpu: 'graphics card', cpu: 'processor, which is slow', none: 'not possible' };

/** Return what Cycles and EEVEE render with, for the Blender that can do most. @param {Worker} worker */
function devicesOf(worker) {
  const known = (worker.blenders ?? []).flatMap(({ devices }) => devices ?? []);
  const devices = known.find(({ cards }) => cards?.length) ?? known[0];
  if (!devices) return '';
  const cards = devices.cards ?? []; // those of the best type come first
  const best = cards.filter((/** @type {any} */ card) => card.type === cards[0].type).map((/** @type {any} */ card) => card.name);
  return html`${row('Cycles', html`${best.length ? `${CARD_TYPES[cards[0].type] ?? cards[0].type}: ${best.join(', ')}` : 'processor'}${
    devices.problem ? html`<p class="small dim">${devices.problem}</p>` : ''}`)}
    ${devices.eevee ? row('EEVEE', html`${DRAWING[devices.eevee] ?? devices.eevee}${devices.eevee_problem ? html`<p class="small dim">${devices.eevee_problem}</p>` : ''}`) : ''}`;
}

/** @param {import('../lib/farm/farm.js').FarmNode} node */
function nodeDetails(node) {
  const files = node.id === farm.node ? polledGet('/api/p2p/v1/node/files', farm.jobs.size, 30_000).data : null;
  const seen = node.seen_s === null ? 'It is not connected.' : `It was last online ${timeAgo(Date.now() + farm.clockOffset - node.seen_s * 1000)}.`;
  const knows = node.lag ? `, ${counted(node.lag, 'change')} behind` : ', up to date';
  return html`<section><h2>In the farm</h2>
    <p>${node.temporary ? 'Temporary: it never votes, and leaves when it has nothing to do.' : node.online ? ROLES[node.role] : seen}${node.online ? html` <span class="dim" title="Changes of the farm’s data that this machine has">It has ${counted(node.applied, 'change')}${knows}.</span>` : ''}</p>
    ${node.why ? html`<p>${node.why}</p>` : ''}
    ${files ? html`<p>${storedFiles(files)}</p>` : ''}
    ${isOnNodesMachine && node.id === farm.node ? html`<p><start-at-login></start-at-login></p>` : ''}
    ${node.online ? html`<machine-doctor .node=${node.id}></machine-doctor>
      <p class="small"><a href=${node.url} target="_blank" rel="noopener">Open the farm’s page on this machine</a></p>` : ''}</section>`;
}

/** Return how much space the files of jobs take, and what for. @param {any} files */
function storedFiles({ used_bytes: used, raw_passes_bytes: passes, kept }) {
  const needed = kept.length ? `${counted(kept.length, 'job')} still ${kept.length === 1 ? 'needs' : 'need'} some of them.` : 'No job needs them now; they are deleted when the space is needed.';
  const ofPasses = passes ? `, ${formatSize(passes)} of them raw passes` : '';
  return `It stores ${formatSize(used)} of jobs’ files${ofPasses}. ${used ? needed : ''}`;
}

/** Return what the machine did in the last hours, and for which jobs. @param {Worker} worker */
function recentHistory(worker) {
  const hours = Number(route.query.get('hours')) || 12;
  const timeline = fetchTimeline(hours);
  const history = historyOf(timeline, worker.id);
  if (!history) return '';
  const ownEfforts = timeline.efforts.filter((/** @type {any[]} */ effort) => effort[0] === worker.id);
  ownEfforts.sort((/** @type {any[]} */ a, /** @type {any[]} */ b) => b[2] - a[2]);
  return html`<section class="lately"><h2>In the last ${SPANS[hours] ?? `${hours} hours`} <span class="small dim">${comparison(history)}</span></h2>
    <time-bar .history=${history}></time-bar>
    <ul>${ownEfforts.slice(0, MAX_JOBS).map(
      (/** @type {any[]} */ [, job, seconds, , failed]) => html`<li><a class="ellipsis" href=${`/jobs/${timeline.jobs[job].id}`}>${titleOf(farm.jobs.get(timeline.jobs[job].id) ?? timeline.jobs[job])}</a>
        <span class="small dim">${formatDuration(seconds)}</span> ${failed ? html`<span class="small fails">${counted(failed, 'attempt')} failed</span>` : ''}</li>`,
    )}</ul></section>`;
}

/** @param {Worker} worker */
function tags(worker) {
  const isOwn = new Set((worker.tags ?? []).map(({ id }) => id));
  if (!farm.tags.length) return html`<p class="dim">With tags, jobs can be restricted to certain machines. <a href="/settings/tags">Create a tag</a></p>`;
  const toggle = (/** @type {string} */ id) =>
    changeTags(worker, (ids) => (isOwn.has(id) ? ids.filter((each) => each !== id) : [...ids, id]), `${worker.name} has new tags.`);
  return html`<div class="tags">${repeat(farm.tags, ({ id }) => `${worker.id} ${id}`, (tag) => html`<button aria-pressed=${String(isOwn.has(tag.id))} title=${tag.description ?? ''}
    @click=${() => toggle(tag.id)}>${tag.name}</button>`)}</div>`;
}

/** Save the schedule; return whether the farm accepted it. @param {Worker} worker @param {any} schedule */
async function saveSchedule(worker, schedule) {
  const path = `/api/v3/worker-mgt/workers/${worker.id}/sleep-schedule`;
  const before = worker.sleep_schedule ?? { ...schedule, is_active: false };
  const words = schedule.is_active ? `sleeps ${schedule.start_time || '00:00'} to ${schedule.end_time || '24:00'}${schedule.days_of_week ? ' on the days that you chose' : ''}` : 'has no sleep schedule';
  return (await runAction([worker], () => request('POST', path, schedule), () => `${worker.name} ${words}.`, () => request('POST', path, before))).length > 0;
}

/** @param {number} all @param {number} free */
const freeOf = (all, free) => html`${formatSize(free)} free of ${formatSize(all)} ${gauge(1 - free / all, `${Math.round(100 - (100 * free) / all)} % used`)}`;

/** `most`: a fuller gauge is shown in red. @param {number} full @param {string} words */
const gauge = (full, words, most = 0.92) => html`<span class="gauge" role="img" aria-label=${words} title=${words} ?data-full=${full > most}><i .style="width: ${100 * full}%"></i></span>`;

customElements.define('machine-view', MachineView);

/* The buttons for a request that waits for the current task: cancel it, or carry it out at once. */

/** @param {import('../lib/farm/farm.js').Worker[]} workers */
export const pendingActions = (workers) => html`<p class="pending actions" role="group" aria-label="Request after the current frame">${repeat(PENDING_ACTIONS, ({ name }) => name,
  (action) => actionButton(action, workers.filter(action.fits), action.destructive ? lossIfNow(workers.filter(action.fits)) : ''))}</p>`;

/* When a machine renders the jobs of others: its settings, which can be changed from any machine. */

/** @typedef {{use: string, away_after: string, render_on_battery: boolean}} Use */

const CHOICES = [
  ['idle', 'While nobody uses it', 'While somebody does, it only renders that person’s jobs', 'renders for others while nobody uses it'],
  ['always', 'Always', 'Also while somebody uses it', 'always renders for others'],
  ['never', 'Never', 'Not even its own person’s jobs', 'never renders'],
];
const AWAY_AFTER = [['1m', '1 minute'], ['5m', '5 minutes'], ['15m', '15 minutes'], ['1h', '1 hour']];

/** What was set on this page, until the machines are fetched again. @type {Map<string, Use>} */
const changed = new Map();
const FETCHED_AFTER_MS = 11_000;

/** @param {string} name @param {any} machine its details */
function machineUse(name, machine) {
  /** @type {Use | undefined} */
  const use = changed.get(machine?.node) ?? machine?.use;
  if (!use) return '';
  const present = use.use === 'auto' ? 'idle' : use.use;
  /** @param {Partial<Use>} values @param {string} text */
  const set = (values, text) => {
    const before = Object.fromEntries(Object.keys(values).map((key) => [key, use[/** @type {keyof Use} */ (key)]]));
    const send = (/** @type {any} */ wanted) => async () => {
      const answer = await request('PUT', `/api/p2p/v1/nodes/${machine.node}/use`, wanted);
      changed.set(machine.node, answer);
      setTimeout(() => changed.get(machine.node) === answer && changed.delete(machine.node), FETCHED_AFTER_MS);
      publish('workers');
    };
    void runAction([name], send(values), () => text, send(before));
  };
  return html`<section><h2>Renders</h2>
    <div class="tags" role="group" aria-label="Renders">${repeat(CHOICES, ([id]) => `${machine.node} ${id}`, ([id, word, title, text]) => html`<button title=${title}
      aria-pressed=${String(id === present)} @click=${() => set({ use: id }, `${name} ${text}.`)}>${word}</button>`)}</div>
    ${present === 'idle' ? html`<p><label>Nobody has touched it for <select aria-label="Nobody has touched it for"
      @change=${(/** @type {any} */ event) => set({ away_after: event.target.value }, `${name} counts as unused after ${event.target.selectedOptions[0].text}.`)}>
      ${[...AWAY_AFTER, ...(AWAY_AFTER.some(([value]) => value === use.away_after) ? [] : [[use.away_after, use.away_after]])].map(
        ([value, word]) => html`<option value=${value} ?selected=${value === use.away_after}>${word}</option>`)}</select></label></p>` : ''}
    ${present === 'never' ? '' : html`<p><label><input type="checkbox" .checked=${use.render_on_battery}
      @change=${(/** @type {any} */ event) => set({ render_on_battery: event.target.checked }, `${name} ${event.target.checked ? 'also renders' : 'does not render'} on battery.`)}> Also on battery</label></p>`}
  </section>`;
}

/* A button that runs a machine's doctor, and the problems found, each with its remedy. */

/** @typedef {{name: string, verdict: string, finding: string, remedy?: string}} Finding */

/** @type {Record<string, string>} */
const MARKS = { problem: 'failed', warning: 'soft-failed' };

class MachineDoctor extends Component {
  #node = '';
  #isRunning = false;
  #checkedAt = 0;
  #error = '';
  /** @type {Finding[] | null} */
  #findings = null;

  /** The id of the machine's node. @param {string} node */
  set node(node) {
    if (node === this.#node) return;
    this.#node = node;
    this.#findings = null;
    this.#error = '';
    this.redraw();
  }

  draw() {
    const problems = (this.#findings ?? []).filter(({ verdict }) => verdict !== 'ok');
    const passed = (this.#findings?.length ?? 0) - problems.length;
    return html`<p><button title="Checks its network, firewall, disk and clock; contacts only the farm’s own machines" ?disabled=${this.#isRunning} @click=${() => this.#check()}>${this.#isRunning ? 'Running…' : 'Run diagnostics'}</button>
        <span class="dim" role="status">${this.#findings || this.#error ? `At ${formatTime(this.#checkedAt)}: ` : ''}${this.#findings && !problems.length ? `${counted(passed, 'check')} passed.` : ''}</span></p>
      ${this.#error ? html`<p class="fails" role="alert">${this.#error}</p>` : ''}
      <ul class="findings">${problems.sort((a, b) => a.verdict.localeCompare(b.verdict)).map((one) => html`<li>${chip(MARKS[one.verdict], one.verdict)}
        <div>${withCode(one.finding)}<p class="dim">${withCode(one.remedy)}</p>${one.name === 'blender' ? fetchBlenderButton(this.#node) : ''}</div></li>`)}</ul>`;
  }

  async #check() {
    const node = this.#node;
    this.#isRunning = true;
    this.#checkedAt = Date.now();
    this.#findings = null;
    this.#error = '';
    this.redraw();
    try {
      const { findings } = await request('POST', `/api/p2p/v1/nodes/${node}/doctor`);
      if (node === this.#node) this.#findings = findings;
    } catch (error) {
      this.#error = /** @type {Error} */ (error).message;
    }
    this.#isRunning = false;
    this.redraw();
  }
}

customElements.define('machine-doctor', MachineDoctor);
