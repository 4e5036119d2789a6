// @ts-check
/** A machine's name, disk limit and graphics cards, which can be changed from any machine. */

import { runAction } from '../lib/farm/actions.js';
import { cachedGet, refetch, request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { formatSize } from '../lib/format.js';
import { html, keyed } from '../vendor/lit-html.js';

/** @typedef {{name: string, disk_percent: number, disk_limit_bytes: number, cards?: string[], unused_cards?: string[]}} MachineSettings */

/** Return the fields; none for a machine that is off, or whose version lacks them. @param {import('../lib/farm/farm.js').FarmNode} node */
export function machineSettings(node) {
  const path = `/api/p2p/v1/nodes/${node.id}/settings`;
  /** @type {MachineSettings | undefined} */
  const settings = node.online && !farm.readOnly ? cachedGet(path, `${node.name} ${node.version}`).data : undefined;
  if (!settings) return '';

  /** @param {'name' | 'disk_percent'} key @param {(saved: MachineSettings) => string} describe */
  const saveOnChange = (key, describe) => async (/** @type {Event} */ event) => {
    const field = /** @type {HTMLInputElement} */ (event.target);
    if (!field.reportValidity()) return;
    let saved = settings;
    const send = async (/** @type {string | number} */ value) => {
      saved = await request('PUT', path, { [key]: value });
      refetch(path);
    };
    await runAction([key === 'name' ? field.value : field.valueAsNumber], send, () => describe(saved), () => send(settings[key]));
    field.value = String(saved[key]);
  };

  const unused = settings.unused_cards ?? [];
  const useCard = (/** @type {string} */ card) => async (/** @type {Event} */ event) => {
    const box = /** @type {HTMLInputElement} */ (event.target);
    const isUsed = box.checked;
    const send = async (/** @type {string[]} */ cards) => {
      await request('PUT', path, { unused_cards: cards });
      refetch(path);
    };
    const wanted = isUsed ? unused.filter((one) => one !== card) : [...unused, card];
    const text = `From its next frame on, ${settings.name} renders ${isUsed ? 'with' : 'without'} ${card}.`;
    const saved = await runAction([wanted], send, () => text, () => send(unused));
    if (!saved.length) box.checked = !isUsed;
  };

  return keyed(node.id, html`<section class="machine-settings"><h2>Settings</h2>
    <p><label><span>Name</span> <input required maxlength="63" autocomplete="off" .value=${settings.name}
      @change=${saveOnChange('name', ({ name }) => `The machine is called “${name}” now.`)}></label></p>
    <p><label title="For the files of jobs. Old ones are deleted first; results stay until they are delivered"><span>Disk limit</span>
      <input type="number" required min="1" max="95" .value=${String(settings.disk_percent)}
        @change=${saveOnChange('disk_percent', ({ name, disk_limit_bytes: limit }) => `${name} keeps at most ${formatSize(limit)} of jobs’ files.`)}></label>
      <span class="dim">% of its disk: ${formatSize(settings.disk_limit_bytes)}</span></p>
    ${(settings.cards ?? []).map((card) => html`<p><label><input type="checkbox" .checked=${!unused.includes(card)} @change=${useCard(card)}> Render with ${card}</label></p>`)}
  </section>`);
}
