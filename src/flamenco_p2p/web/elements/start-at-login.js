// @ts-check
/** Switches the start of this machine's node at login; only for a browser on the same machine. */

import { runAction } from '../lib/farm/actions.js';
import { polledGet, refetch, request } from '../lib/farm/api.js';
import { html, nothing } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';

const PATH = '/api/p2p/v1/node/autostart';

class StartAtLogin extends Component {
  draw() {
    const { data } = polledGet(PATH);
    return data ? html`<label title=${data.started_by || nothing}><input type="checkbox" .checked=${data.is_on}
      @change=${(/** @type {any} */ event) => this.#change(event.target, data)}> Start when I log in</label>` : '';
  }

  /** @param {HTMLInputElement} box @param {any} before */
  async #change(box, before) {
    const isOn = box.checked;
    box.checked = before.is_on; // until the node has answered
    const set = (/** @type {any} */ state) => request('PUT', PATH, state).finally(() => refetch(PATH));
    const words = isOn ? 'This machine will render after each login.' : 'The farm will not start here by itself.';
    await runAction([{ is_on: isOn }], set, () => words, () => set(before));
  }
}
customElements.define('start-at-login', StartAtLogin);
