// @ts-check
/** The list of machines, as rows or cards, and beside it the open one (machine.js). */

import '../elements/farm-update.js';
import { filters } from '../elements/list-box.js';
import { comparison, sparklines } from '../elements/machine-charts.js';
import { pendingActions } from './machine.js';
import { chip, statusText } from '../elements/status.js';
import { actionButtons } from '../elements/action-button.js';
import { addMachineButton } from '../elements/add-machine.js';
import { farm, ownNode } from '../lib/farm/farm.js';
import { connection } from '../lib/farm/stream.js';
import { html, nothing, repeat } from '../vendor/lit-html.js';
import { MACHINE_ACTIONS, activityText, addressOf, hardwareText, isPending, listMachines, machineDetails, managerMark, recentLoads, stateOf, statusOf, taskDuration } from '../lib/machines/machines.js';
import { agreedShares, costText, fetchTimeline, historyOf } from '../lib/machines/machine-history.js';
import { Component, withCode } from '../lib/component.js';
import { navigate, replaceQuery, route, withQuery } from '../lib/browser/route.js';
import { capitalize, countInWords, counted, formatDuration, formatSize, timeAgo } from '../lib/format.js';
import { thumbnail } from '../elements/job-parts.js';
import { picturesOf, taskLabel } from '../lib/jobs/tasks.js';
import { runningTasks, taskLogUrl, tryOtherMachine } from '../lib/jobs/problems.js';
import { cachedGet, refetch, request } from '../lib/farm/api.js';
import { runAction } from '../lib/farm/actions.js';

/** @typedef {import('../lib/machines/machines.js').Machine} Machine */

const SPANS = [[1, 'hour'], [12, '12 hours'], [24, 'day'], [168, 'week']];
const LAYOUTS = [['', 'List'], ['cards', 'Cards']];

class MachinesView extends Component {
  /** @type {string[]} */
  #selected = [];

  get topics() {
    return ['workers', 'work', 'jobs', 'farm', 'connection', 'tags', 'route'];
  }

  draw() {
    const hours = Number(route.query.get('hours')) || 12;
    const layout = route.id ? '' : (route.query.get('as') ?? '');
    const query = route.query.get('q') ?? '';
    const timeline = fetchTimeline(hours);
    const details = machineDetails();
    const shown = listMachines().filter(machineFilter(query));
    const selected = shown.flatMap(({ id, worker }) => (worker && this.#selected.includes(id) ? worker : []));
    this.toggleAttribute('data-open', Boolean(route.id));
    return html`<section class="finder" aria-label="Machines">
        <header class="headline"><h1>${summary()}</h1>${addMachineButton()}</header>
        ${filters(listMachines().length, query || layout || route.query.has('hours'), html`<search>
          <input type="search" placeholder="Find machines" aria-label="Find machines by name, address or tag" title="Separate several with commas" .value=${query}
            @input=${(/** @type {any} */ event) => replaceQuery({ q: event.target.value })}>
          <span class="hours" role="group" aria-label="Shown as">${LAYOUTS.map(([as, name]) => html`<a href=${withQuery({ as })}
            aria-current=${as === layout ? 'true' : nothing}>${name}</a>`)}</span>
          <span class="hours" role="group" aria-label="Time shown">${SPANS.map(([each, name]) => html`<a href=${withQuery({ hours: String(each) })}
            aria-current=${each === hours ? 'true' : nothing}>${name}</a>`)}</span>
        </search>`)}
        ${layout === 'cards' ? machineCards(shown, timeline, details) : html`<list-box aria-label="Machines" .items=${shown} .active=${route.id}
          .row=${(/** @type {Machine} */ machine) => row(machine, timeline, details)}
          @activate=${(/** @type {any} */ event) => navigate(`/machines/${event.detail}${location.search}`)}
          @selection=${(/** @type {any} */ event) => {
            this.#selected = event.detail;
            this.redraw();
          }}></list-box>`}
        ${selected.length ? bulkActions(selected) : ''}
        ${route.id ? '' : html`<div class="usage-pane"><farm-update data-lasting></farm-update>${onDemand()}${longestTasks()}${usage(timeline)}${dataStatus()}</div>`}
      </section>
      ${route.id ? html`<machine-view class="opened"></machine-view>` : ''}`;
  }
}

/** Return the filter for a search; machines match any of the comma-separated words. @param {string} query */
function machineFilter(query) {
  const words = query.toLowerCase().split(',').map((word) => word.trim()).filter(Boolean);
  return (/** @type {Machine} */ machine) => {
    const texts = [machine.name, addressOf(machine), ...(machine.worker?.tags ?? []).map((tag) => tag.name)];
    return !words.length || words.some((word) => texts.some((text) => text.toLowerCase().includes(word)));
  };
}

function summary() {
  if (!farm.position) return 'Loading…';
  const all = [...farm.workers.values()];
  if (!all.length) return 'No machine renders here yet.';
  const states = listMachines().flatMap(({ worker }) => (worker ? statusOf(worker) : []));
  const parts = [...new Set(states)].sort((a, b) => Number(b === 'busy') - Number(a === 'busy')).map((state, at) => {
    const machines = countInWords(states.filter((other) => other === state).length, 'machine');
    return `${at ? machines.replace(/ machines?$/, '') : machines} ${statusText(state)}`;
  });
  return `${capitalize(parts.join(', '))}.`;
}

/** @param {Machine} machine @param {any} timeline @param {any} details */
function row(machine, timeline, details) {
  const { worker, node, name } = machine;
  const history = historyOf(timeline, machine.id);
  const hardware = details?.machines.find((/** @type {any} */ one) => one.node === node?.id)?.hardware;
  return html`<div class="machine-row">
    <span class="name ellipsis">${chip(stateOf(machine), name)}${managerMark(machine)}</span>
    <span class="doing small ellipsis">${activityText(machine)} <span class="dim">${worker ? taskDuration(worker) : ''}</span></span>
    <time-bar .history=${worker ? history : undefined} ?hidden=${!worker}></time-bar>
    <span class="made small dim ellipsis">${node?.temporary ? 'temporary, ' : ''}${hardware ? hardwareText(hardware) : (worker?.platform ?? '')}</span>
  </div>`;
}

/** Return the actions for the selected machines. @param {import('../lib/farm/farm.js').Worker[]} workers */
const bulkActions = (workers) => html`<div class="bulk-actions" role="toolbar" aria-label="Selected machines">
  ${isPending(workers) ? pendingActions(workers) : ''}
  <span>${counted(workers.length, 'machine')}</span>
  ${actionButtons(MACHINE_ACTIONS, workers)}
</div>`;

/** Return how old the data shown is, and what waits for machines that are away. */
function dataStatus() {
  const { cluster } = farm;
  const here = ownNode();
  if (!cluster || !here) return '';
  if (connection.lost) return html`<div class="data-status usage dim"><p>You were connected to ${here.name}, which no longer answers.</p></div>`;
  const isAlone = cluster.nodes.length > 1 && cluster.nodes.every((node) => node === here || !node.online);
  const current = isAlone ? 'reaches no other machine' : 'is up to date';
  const heard = cluster.age_s === null ? 'has not reached a manager yet' : cluster.age_s < 5 ? current : `last reached the manager ${timeAgo(Date.parse(cluster.now) - cluster.age_s * 1000)}`;
  return html`<details class="data-status usage dim" ?open=${isAlone || (cluster.age_s ?? Infinity) >= 5}><summary>Connection</summary><p>You are connected to ${here.name}, which ${heard}.</p>
    ${(cluster.absences ?? []).map((note) => html`<p>${withCode(note)}</p>`)}</details>`;
}

customElements.define('machines-view', MachinesView);

/* The machines as cards: newest picture, current task, recent history and hardware. */

/** @param {Machine[]} machines @param {any} timeline @param {any} details */
function machineCards(machines, timeline, details) {
  const loads = recentLoads();
  return html`<ul class="cards" aria-label="Machines">${repeat(machines, ({ id }) => id, (machine) => {
    const { worker, node } = machine;
    const isOwn = (/** @type {any} */ one) => one.node === node?.id;
    const found = details?.machines.find(isOwn);
    const picture = details?.pictures.find((/** @type {any} */ one) => one.worker_id === machine.id);
    const history = worker && historyOf(timeline, machine.id);
    return html`<li><a class="card" href=${`/machines/${machine.id}`}>
      ${thumbnail(picture, picture ? `Frame ${picture.frame}, the newest one of ${machine.name}` : '')}
      <strong class="ellipsis">${chip(stateOf(machine), machine.name)}${managerMark(machine)}</strong>
      <span class="small ellipsis">${activityText(machine)} <span class="dim">${worker ? taskDuration(worker) : ''}</span></span></a>
      ${history ? html`<time-bar .history=${history}></time-bar><p class="small">${comparison(history)}</p>` : ''}
      <p class="small dim">${found ? `${hardwareText(found.hardware)}, ${formatSize(found.load.disk_free_bytes)} free on disk` : worker?.last_seen && worker.status !== 'error' ? html`Last seen <time-ago at=${worker.last_seen}></time-ago>` : ''}</p>
      <p class="small dim">${worker?.blenders?.length ? `Blender ${worker.blenders.map(({ version }) => version).join(', ')}` : ''}</p>
      ${sparklines(loads?.machines.find(isOwn))}
    </li>`;
  })}</ul>`;
}

/* Long-running tasks, and who used how much of the farm's time; shown below the list of machines. */

const MAX_RUNNING = 6;
const LONG_S = 120;
const MAX_SHARES = 8;

/** Return the tasks that have been running for long, stuck ones first. */
function longestTasks() {
  const total = runningTasks().filter((task) => task.stuck || (task.ran_s >= LONG_S && !task.is_repetition));
  if (!total.length) return '';
  return html`<section class="usage"><h2>Longest running</h2><ul class="running">${repeat(total.slice(0, MAX_RUNNING), (task) => task.task_id, (task) => html`<li>
    <span class="ellipsis">${task.worker_name}</span><a class="ellipsis" href=${taskLogUrl(task)}>${task.job_name} · ${taskLabel(task)}</a>
    <span class="small">${formatDuration(task.ran_s)}${task.usual_s ? html` <span class="dim">usually ${formatDuration(task.usual_s)}${picturesOf(task) > 1 ? ' a frame' : ''}</span>` : ''}</span>
    <span class=${task.stuck ? 'small fails' : 'small dim'}>${task.stuck || `no progress for ${formatDuration(task.silent_s)}`}</span>
    <button class="quiet" @click=${() => tryOtherMachine(task)}>Try another machine</button></li>`)}</ul></section>`;
}

/** Return for whom the machines worked, and what that cost. @param {any} timeline */
function usage(timeline) {
  if (!timeline?.efforts.length) return '';
  const byProject = route.query.get('by') === 'project';
  /** Seconds by worker id, for each person or project. @type {Map<string, Record<string, number>>} */
  const parts = new Map();
  let total = 0;
  for (const [worker, job, seconds] of timeline.efforts) {
    const { submitter, project } = timeline.jobs[job];
    const who = byProject ? project || 'no project' : submitter.split('@')[0] || 'unknown';
    const part = parts.get(who) ?? {};
    parts.set(who, part);
    part[worker] = (part[worker] ?? 0) + seconds;
    total += seconds;
  }
  const shares = agreedShares();
  const sum = (/** @type {Record<string, number>} */ part) => Object.values(part).reduce((most, seconds) => most + seconds, 0);
  const shown = [...parts].sort((a, b) => sum(b[1]) - sum(a[1])).slice(0, MAX_SHARES);
  return html`<details class="usage" ?open=${shown.length > 1 || route.query.has('by')}><summary>Used by</summary>
      <span class="hours" role="group" aria-label="By">${[['person', 'people'], ['project', 'projects']].map(
        ([by, name]) => html`<a href=${withQuery({ by })} aria-current=${(by === 'project') === byProject ? 'true' : nothing}>${name}</a>`,
      )}</span>
    <ul>${shown.map(([who, part]) => {
      const share = shares.get(who);
      const percent = Math.round((100 * sum(part)) / total);
      const words = share === undefined ? `${percent} %` : `${percent} % of the time; agreed share: ${share} %`;
      return html`<li><span class="ellipsis">${who}</span>
        <span class="part" role="img" aria-label=${words} title=${words} ?data-over=${share !== undefined && percent > share}>
          <i .style="width: ${percent}%"></i>${share === undefined ? '' : html`<b .style="left: ${share}%"></b>`}</span>
        <span class="small">${costText(part)}</span></li>`;
    })}</ul></details>`;
}

/* Machines on demand: what the farm asks of its provider, and why; shown below the list of machines. */

const PATH = '/api/p2p/v1/provider';
const INTERVAL_MS = 3000;
const MAX_REQUESTS = 3;

/** Return the section, if the farm has a provider. */
function onDemand() {
  // The answer changes without events, so each drawing asks for the next one.
  const status = farm.cluster?.has_provider && cachedGet(PATH, performance.now(), INTERVAL_MS).data;
  if (!status) return '';
  return html`<section class="usage on-demand"><h2>On demand <a class="small" href="/settings/on-demand">Limits</a></h2>
    <p class="small">${counted(status.running, 'temporary machine')} of at most ${status.max_machines}. ${hoursText(status)} ${status.summary}</p>
    ${status.trouble ? html`<p class="small"><span class="fails">${withCode(status.trouble)}</span> ${status.can_resume === false ? '' : html`<button @click=${resume}>Resume requests</button>`}</p>` : ''}
    <ul>${repeat(status.requests.slice(0, MAX_REQUESTS), (/** @type {any} */ one) => one.id, (one) => html`<li class="small">
      <time-ago class="dim" at=${one.time}></time-ago><span>${counted(one.machines, 'machine')} requested. ${one.outcome} <span class="dim">${one.reason}</span></span></li>`)}</ul></section>`;
}

/** @param {{hours_today: number, hours_per_day: number}} status */
function hoursText({ hours_today: used, hours_per_day: most }) {
  return `Machine hours today: ${used}${most ? ` of at most ${most}` : ', without a limit'}.`;
}

async function resume() {
  await runAction([`${PATH}/resume`], (path) => request('POST', path), () => 'Machines are requested again when tasks wait.');
  refetch(PATH);
}
