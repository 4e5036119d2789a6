// @ts-check
/** When a machine renders the jobs of others: its settings, which can be changed from any machine. */

import { runAction } from '../../lib/farm/actions.js';
import { request } from '../../lib/farm/api.js';
import { publish } from '../../lib/farm/topics.js';
import { html, repeat } from '../../vendor/lit-html.js';

/** @typedef {{use: string, away_after: string, render_on_battery: boolean}} Use */

const CHOICES = [
  ['idle', 'While nobody uses it', 'While somebody does, it only renders that person’s jobs', 'renders for others while nobody uses it'],
  ['always', 'Always', 'Also while somebody uses it', 'always renders for others'],
  ['never', 'Never', 'Not even its own person’s jobs', 'never renders'],
];
const AWAY_AFTER = [['1m', '1 minute'], ['5m', '5 minutes'], ['15m', '15 minutes'], ['1h', '1 hour']];

/** What was set on this page, until the machines are fetched again. @type {Map<string, Use>} */
const changed = new Map();

/** @param {string} name @param {any} machine its details */
export function machineUse(name, machine) {
  /** @type {Use | undefined} */
  const use = changed.get(machine?.node) ?? machine?.use;
  if (!use) return '';
  const present = use.use === 'auto' ? 'idle' : use.use;
  /** @param {Partial<Use>} values @param {string} text */
  const set = (values, text) => {
    const before = Object.fromEntries(Object.keys(values).map((key) => [key, use[/** @type {keyof Use} */ (key)]]));
    const send = (/** @type {any} */ wanted) => async () => {
      changed.set(machine.node, await request('PUT', `/api/p2p/v1/nodes/${machine.node}/use`, wanted));
      publish('workers');
    };
    void runAction([name], send(values), () => text, send(before));
  };
  return html`<section><h2>Renders for others</h2>
    <div class="tags" role="group" aria-label="Renders for others">${repeat(CHOICES, ([id]) => `${machine.node} ${id}`, ([id, word, title, text]) => html`<button title=${title}
      aria-pressed=${String(id === present)} @click=${() => set({ use: id }, `${name} ${text}.`)}>${word}</button>`)}</div>
    ${present === 'idle' ? html`<p><label>Nobody has touched it for <select aria-label="Nobody has touched it for"
      @change=${(/** @type {any} */ event) => set({ away_after: event.target.value }, `${name} counts as unused after ${event.target.selectedOptions[0].text}.`)}>
      ${[...AWAY_AFTER, ...(AWAY_AFTER.some(([value]) => value === use.away_after) ? [] : [[use.away_after, use.away_after]])].map(
        ([value, word]) => html`<option value=${value} ?selected=${value === use.away_after}>${word}</option>`)}</select></label></p>` : ''}
    ${present === 'never' ? '' : html`<p><label><input type="checkbox" .checked=${use.render_on_battery}
      @change=${(/** @type {any} */ event) => set({ render_on_battery: event.target.checked }, `${name} ${event.target.checked ? 'also renders' : 'does not render'} on battery.`)}> Also on battery</label></p>`}
  </section>`;
}
