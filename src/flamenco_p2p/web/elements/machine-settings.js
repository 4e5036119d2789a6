// @ts-check
/** A machine's name, disk limit and graphics cards, which can be changed from any machine. */

import { runAction } from '../lib/farm/actions.js';
import { cachedGet, refetch, request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { formatSize } from '../lib/format.js';
import { html, keyed } from '../vendor/lit-html.js';

/** @typedef {{name: string, disk_percent: number, disk_limit_bytes: number, cards?: string[], unused_cards?: string[], denoise_on_gpu?: boolean}} MachineSettings */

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

  /** @param {'unused_cards' | 'denoise_on_gpu'} key @param {(isTicked: boolean) => [unknown, string]} change the new value, and what to say */
  const saveOnTick = (key, change) => async (/** @type {Event} */ event) => {
    const box = /** @type {HTMLInputElement} */ (event.target);
    const [wanted, text] = change(box.checked);
    const send = async (/** @type {unknown} */ value) => {
      await request('PUT', path, { [key]: value });
      refetch(path);
    };
    const saved = await runAction([wanted], send, () => text, () => send(settings[key]));
    if (!saved.length) box.checked = !box.checked;
  };
  const unused = settings.unused_cards ?? [];
  const useCard = (/** @type {string} */ card) => saveOnTick('unused_cards', (isUsed) => [
    isUsed ? unused.filter((one) => one !== card) : [...unused, card],
    `From its next frame on, ${settings.name} renders ${isUsed ? 'with' : 'without'} ${card}.`,
  ]);
  const denoiseOnGpu = saveOnTick('denoise_on_gpu', (isOn) => [isOn, `New jobs from ${settings.name} ${isOn ? 'denoise on the graphics card' : 'denoise as their scenes say'}.`]);

  return keyed(node.id, html`<section class="machine-settings"><h2>Settings</h2>
    <p><label><span>Name</span> <input required maxlength="63" autocomplete="off" .value=${settings.name}
      @change=${saveOnChange('name', ({ name }) => `The machine is called “${name}” now.`)}></label></p>
    <p><label title="For the files of jobs. Old ones are deleted first; results stay until they are delivered"><span>Disk limit</span>
      <input type="number" required min="1" max="95" .value=${String(settings.disk_percent)}
        @change=${saveOnChange('disk_percent', ({ name, disk_limit_bytes: limit }) => `${name} keeps at most ${formatSize(limit)} of jobs’ files.`)}></label>
      <span class="dim">% of its disk: ${formatSize(settings.disk_limit_bytes)}</span></p>
    ${(settings.cards ?? []).map((card) => html`<p><label><input type="checkbox" .checked=${!unused.includes(card)} @change=${useCard(card)}> Render with ${card}</label></p>`)}
    ${'denoise_on_gpu' in settings ? html`<p><label><input type="checkbox" .checked=${settings.denoise_on_gpu} @change=${denoiseOnGpu}> Always denoise on GPU</label><br>
      <span class="small dim">For the jobs that are submitted here. It is faster, with very slightly different pixels.</span></p>` : ''}
  </section>`);
}
