// @ts-check
/** What machines do when the queue is done: the choices, and the warning on top of every view. */

import { Component, withCode } from '../lib/component.js';
import { runAction } from '../lib/farm/actions.js';
import { FarmError, request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { counted } from '../lib/format.js';
import { html } from '../vendor/lit-html.js';
import { choice } from './menu.js';

/** @typedef {import('../lib/farm/farm.js').FarmNode} FarmNode */

const CHOICES = [['stay-on', 'Stay on'], ['sleep', 'Go to sleep'], ['shut-down', 'Shut down']];
const GROUPS = {
  once: { label: 'This time', auto: 'Undo this choice' },
  setting: { label: 'Always', auto: 'Sleep if the farm woke it' },
};

const machinesThatAreOn = () => (farm.cluster?.nodes ?? []).filter((node) => node.online && !node.temporary);

/** @param {FarmNode[]} nodes @param {object} change @param {string} words */
function choose(nodes, change, words) {
  const send = (/** @type {FarmNode} */ node) => request('PUT', `/api/p2p/v1/nodes/${node.id}/when-done`, change).catch((error) => {
    if (error instanceof FarmError) error.message = `${node.name}: ${error.message}`;
    throw error;
  });
  void runAction(nodes, send, (count, [first]) => `${count === 1 ? first.name : counted(count, 'machine')}: ${words.toLowerCase()}.`);
}

/** @param {FarmNode[]} nodes @param {'once' | 'setting'} key */
function choices(nodes, key, label = GROUPS[key].label) {
  const isOpen = key === 'once' && nodes.every(({ power }) => (power?.once ?? 'auto') === 'auto');
  const all = isOpen ? CHOICES : [...CHOICES, ['auto', GROUPS[key].auto]];
  const present = isOpen ? 'Choose…' : all.find(([id]) => nodes.every(({ power }) => power?.[key] === id))?.[1] ?? 'Differs by machine';
  return html`<p class="tools"><span class="dim">${label}</span>${choice(`When the queue is done: ${label}`, present, all,
    (id) => choose(nodes, { [key]: id }, key === 'once' && id === 'auto' ? 'The choice is undone' : `${GROUPS[key].label}, ${all.find(([one]) => one === id)?.[1]}`))}</p>`;
}

/** Return the choices of one machine, or of all. @param {FarmNode} [node] */
export function whenDone(node) {
  const nodes = machinesThatAreOn().filter(({ id }) => !node || id === node.id);
  if (!nodes.length || farm.readOnly) return '';
  return html`<section><h2>When the queue is done</h2>
    ${node ? [choices(nodes, 'once'), choices(nodes, 'setting')] : choices(nodes, 'once', 'All machines')}
    ${nodes.map(({ name, power }) => (power?.text ? html`<p class="small">${name} ${withCode(power.text)}.</p>` : ''))}</section>`;
}

class PowerWarning extends Component {
  get topics() {
    return ['farm'];
  }

  draw() {
    const planning = machinesThatAreOn().filter(({ power }) => power?.is_due);
    const nodes = planning.filter(({ power }) => power?.state === 'warning');
    if (!nodes.length) return null;
    const text = nodes.length === 1 ? `${nodes[0].name} ${nodes[0].power?.text}.` : `${nodes.length} machines turn off within a minute, as the queue is done.`;
    return html`<p><span role="status">${text}</span>
      <button ?hidden=${farm.readOnly} @click=${() => choose(planning, { once: 'stay-on' }, 'This time, stay on')}>Keep on</button></p>`;
  }
}
customElements.define('power-warning', PowerWarning);
