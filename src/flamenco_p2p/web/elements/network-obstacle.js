// @ts-check
/** What keeps other machines away from this one, in one line with one button, on top of every view. */

import { Component, withCode } from '../lib/component.js';
import { runAction } from '../lib/farm/actions.js';
import { request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { html } from '../vendor/lit-html.js';
import { menuButton } from './menu.js';

/** @typedef {import('../lib/farm/farm.js').Obstacle} Obstacle */

/** @param {string[]} fingerprints */
export const trustNetworks = (fingerprints) =>
  runAction([fingerprints], () => request('POST', '/api/p2p/v1/cluster/homes', { fingerprints }), () => 'Everybody on this network can use the farm now.');

/** @param {Obstacle} obstacle */
function explanation({ details, remedy }) {
  const [advice, ...commands] = remedy.split('\n');
  return html`<p>${details} ${withCode(advice)}</p>${commands.map((command) => html`<p><code>${command}</code></p>`)}`;
}

class NetworkObstacle extends Component {
  #isAsking = false;

  get topics() {
    return ['farm'];
  }

  draw() {
    const obstacle = farm.cluster?.obstacle;
    if (!obstacle) return null;
    return html`<p><span role="status" title=${obstacle.details}>${obstacle.line}</span> ${this.#button(obstacle)}</p>`;
  }

  /** @param {Obstacle} obstacle */
  #button(obstacle) {
    const { action, button, details, fingerprints } = obstacle;
    if (action === 'explain') return menuButton(button, () => explanation(obstacle), button);
    if (action === 'allow' && this.#isAsking) return html`<span class="dim">Answer the system’s question; it may wait in the taskbar.</span>`;
    return html`<button title=${details} @click=${() => (action === 'trust' ? trustNetworks(fingerprints) : this.#allow(obstacle))}>${button}</button>`;
  }

  /** @param {Obstacle} obstacle */
  async #allow({ action, remedy }) {
    this.#isAsking = true;
    this.redraw();
    const outcome = action === 'allow' ? 'The firewall lets other machines in now.' : remedy;
    await runAction([action], () => request('POST', '/api/p2p/v1/node/allow-connections'), () => outcome);
    this.#isAsking = false;
    this.redraw();
  }
}
customElements.define('network-obstacle', NetworkObstacle);
