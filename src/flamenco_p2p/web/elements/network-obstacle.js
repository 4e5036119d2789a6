// @ts-check
/** What keeps other machines away from this one, or whether to let them in, in one line on top of every view. */

import { Component, withCode } from '../lib/component.js';
import { runAction } from '../lib/farm/actions.js';
import { request } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { html } from '../vendor/lit-html.js';
import { actionButton } from './action-button.js';
import { menuButton } from './menu.js';

/** @typedef {import('../lib/farm/farm.js').Obstacle} Obstacle */

/** @param {'homes' | 'distrust'} route @param {string[]} fingerprints @param {string} outcome */
const changeTrust = (route, fingerprints, outcome) =>
  runAction([fingerprints], () => request('POST', `/api/p2p/v1/cluster/${route}`, { fingerprints }), () => outcome);

/** @type {import('./action-button.js').Action<string>} */
export const trustNetwork = {
  name: 'Trust This Network',
  fits: Boolean,
  confirm: () => 'Everybody on it could run programs on your machines. Is it your own network?',
  act: (fingerprints) => changeTrust('homes', fingerprints, 'Everybody on that network can use the farm now.'),
};

/** @type {import('./action-button.js').Action<string>} */
export const distrustNetwork = {
  name: 'Stop trusting',
  fits: Boolean,
  act: (fingerprints) => changeTrust('distrust', fingerprints, 'The farm is closed to strangers there.'),
};

/** The question has the warning already. @type {import('./action-button.js').Action<string>} */
const answerYes = { name: trustNetwork.name, fits: Boolean, act: trustNetwork.act };

/** @type {import('./action-button.js').Action<string>} */
const answerNo = {
  name: 'Not My Network',
  fits: Boolean,
  act: (fingerprints) => changeTrust('distrust', fingerprints, 'The farm stays closed to strangers there.'),
};

/** @param {Obstacle} obstacle */
function explanation({ details, remedy }) {
  const [advice, ...commands] = remedy.split('\n');
  return html`<p>${details} ${withCode(advice)}</p>${commands.map((command) => html`<p><code>${command}</code></p>`)}`;
}

class NetworkObstacle extends Component {
  #isAsking = false;
  #showsTrust = false;

  get topics() {
    return ['farm'];
  }

  draw() {
    const { obstacle, trust_question: question } = farm.cluster ?? {};
    if (question) {
      return html`<p data-calm><span role="status"><strong>${question.line}</strong> ${question.details}</span></p>
        <p data-calm>${actionButton(answerYes, question.fingerprints)} ${actionButton(answerNo, question.fingerprints)}</p>`;
    }
    if (obstacle?.action === 'trust') return this.#protection(obstacle);
    this.#showsTrust = false;
    if (!obstacle) return null;
    return html`<p><span role="status" title=${obstacle.details}>${obstacle.line}</span> ${this.#button(obstacle)}</p>`;
  }

  /** A foreign network is no fault, so its button is one step away. @param {Obstacle} obstacle */
  #protection({ line, details, fingerprints }) {
    const toggle = () => {
      this.#showsTrust = !this.#showsTrust;
      this.redraw();
    };
    return html`<p data-calm><span role="status">${line}</span> <button class="quiet" aria-expanded=${this.#showsTrust} @click=${toggle}>Details</button></p>
      ${this.#showsTrust ? html`<p data-calm><span>${details} In a café or a hotel, leave it so. On your own network, trust lets new machines join.</span> ${actionButton(trustNetwork, fingerprints)}</p>` : ''}`;
  }

  /** @param {Obstacle} obstacle */
  #button(obstacle) {
    const { action, button, details } = obstacle;
    if (action === 'explain') return menuButton(button, () => explanation(obstacle), button);
    if (action === 'allow' && this.#isAsking) return html`<span class="dim">Answer the system’s question; it may wait in the taskbar.</span>`;
    return html`<button title=${details} @click=${() => this.#allow(obstacle)}>${button}</button>`;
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
