// @ts-check
/** The list of machines, as rows or cards, and beside it the open one (machine.js). */

import '../../elements/farm-update.js';
import '../../elements/list-box.js';
import '../../elements/time-bar.js';
import './machine.js';
import { machineCards } from './machine-cards.js';
import { longestTasks, usage } from './machine-usage.js';
import { onDemand } from './on-demand.js';
import { pendingActions } from './machines-pending.js';
import { chip, statusText } from '../../elements/status.js';
import { actionButtons } from '../../elements/action-button.js';
import { addMachineButton } from '../../elements/add-machine.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { MACHINE_ACTIONS, activityText, hardwareText, isPending, listMachines, machineDetails, managerMark, stateOf, statusOf, taskDuration } from '../../lib/machines/machines.js';
import { busyText, fetchTimeline, historyOf } from '../../lib/machines/machine-history.js';
import { Component } from '../../lib/component.js';
import { navigate, route, withQuery } from '../../lib/browser/route.js';
import { capitalize, countInWords, counted, joinNames, timeAgo } from '../../lib/format.js';

/** @typedef {import('../../lib/machines/machines.js').Machine} Machine */

const SPANS = [[1, 'hour'], [12, '12 hours'], [24, 'day'], [168, 'week']];
const LAYOUTS = [['', 'List'], ['cards', 'Cards']];

class MachinesView extends Component {
  /** @type {string[]} */
  #selected = [];

  get topics() {
    return ['workers', 'work', 'jobs', 'farm', 'tags', 'route'];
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
        <search>
          <input type="search" placeholder="Find machines" aria-label="Find machines by name, address or tag" title="Separate several with commas" .value=${query}
            @input=${(/** @type {any} */ event) => navigate(withQuery({ q: event.target.value }), { replace: true })}>
          <span class="hours" role="group" aria-label="Shown as">${LAYOUTS.map(([as, name]) => html`<a href=${withQuery({ as })}
            aria-current=${as === layout ? 'true' : nothing}>${name}</a>`)}</span>
          <span class="hours" role="group" aria-label="Time shown">${SPANS.map(([each, name]) => html`<a href=${withQuery({ hours: String(each) })}
            aria-current=${each === hours ? 'true' : nothing}>${name}</a>`)}</span>
        </search>
        ${layout === 'cards' ? machineCards(shown, timeline, details) : html`<list-box aria-label="Machines" .items=${shown} .active=${route.id}
          .row=${(/** @type {Machine} */ machine) => row(machine, timeline, details)}
          @activate=${(/** @type {any} */ event) => navigate(`/machines/${event.detail}${location.search}`)}
          @selection=${(/** @type {any} */ event) => {
            this.#selected = event.detail;
            this.redraw();
          }}></list-box>`}
        ${selected.length ? bulkActions(selected) : ''}
        ${route.id ? '' : html`<div class="usage-pane"><farm-update></farm-update>${onDemand()}${longestTasks()}${usage(timeline)}${dataStatus()}</div>`}
      </section>
      ${route.id ? html`<machine-view class="opened"></machine-view>` : ''}`;
  }
}

/** Return the filter for a search; machines match any of the comma-separated words. @param {string} query */
function machineFilter(query) {
  const words = query.toLowerCase().split(',').map((word) => word.trim()).filter(Boolean);
  return (/** @type {Machine} */ { name, worker, node }) => {
    const texts = [name, worker?.ip_address ?? node?.url ?? '', ...(worker?.tags ?? []).map((tag) => tag.name)];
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
    <span class="busy small number" title="How long it rendered, of the time shown">${worker && history ? busyText(history) : ''}</span>
    <span class="made small dim ellipsis">${node?.temporary ? 'temporary, ' : ''}${hardware ? hardwareText(hardware) : (worker?.platform ?? '')}</span>
  </div>`;
}

/** Return the actions for the selected machines. @param {import('../../lib/farm/farm.js').Worker[]} workers */
const bulkActions = (workers) => html`<div class="bulk-actions" role="toolbar" aria-label="Selected machines">
  ${isPending(workers) ? pendingActions(workers) : ''}
  <span>${counted(workers.length, 'machine')}</span>
  ${actionButtons(MACHINE_ACTIONS, workers)}
</div>`;

/** Return which machines vote, and how old the data shown is. */
function dataStatus() {
  const { cluster } = farm;
  const here = cluster?.nodes.find(({ id }) => id === farm.node);
  if (!cluster || !here) return '';
  const heard = cluster.age_s === null ? 'has not reached a manager yet' : cluster.age_s < 5 ? 'is up to date' : `last reached the manager ${timeAgo(Date.parse(cluster.now) - cluster.age_s * 1000)}`;
  const voters = cluster.nodes.flatMap(({ id, name }) => (cluster.voters.includes(id) ? name : []));
  return html`<div class="data-status small dim"><p>You are connected to ${here.name}, which ${heard}.</p>
    <details><summary>Advanced</summary><p>${joinNames(voters)} ${voters.length === 1 ? 'votes' : 'vote'} on changes of the farm’s data.${here.lag ? ` ${here.name} is ${counted(here.lag, 'change')} behind.` : ''}
    <span title="The generation changes when the farm loses most of its voters, and when farms merge">Generation ${cluster.generation.slice(0, 8)}, term ${cluster.term}.</span></p></details></div>`;
}

customElements.define('machines-view', MachinesView);
