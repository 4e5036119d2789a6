// @ts-check
/** The context menu of the selected jobs: opened by right click, long touch or the menu key. */

import { fixButton } from '../../elements/fix-button.js';
import { actionButton } from '../../elements/action-button.js';
import { openMenuAt } from '../../elements/menu.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { isFollowed, toggleFollow } from '../../lib/jobs/job-notifications.js';
import { DELETED_JOB_ACTIONS, JOB_ACTIONS, mayHaveFolder, openFolder } from '../../lib/jobs/jobs.js';
import { ENDED_KINDS, titleOf } from '../../lib/jobs/summary.js';
import { copyText } from '../../lib/browser/clipboard.js';
import { counted } from '../../lib/format.js';
import { afterMenu, bulkMenus } from './actions.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

class JobMenu extends Component {
  /** @type {Job[]} */
  #jobs = [];
  #areDeleted = false;
  #position = { x: 0, y: 0 };

  /** Open the menu for jobs. @param {Job[]} jobs @param {MouseEvent} event @param {boolean} areDeleted */
  open(jobs, event, areDeleted) {
    const byKey = event.button !== 2;
    const box = /** @type {Element} */ (event.target).getBoundingClientRect();
    this.#position = byKey ? { x: box.left, y: Math.min(box.bottom, innerHeight) } : { x: event.clientX, y: event.clientY };
    [this.#jobs, this.#areDeleted] = [jobs, areDeleted];
    this.redraw();
  }

  draw() {
    const [job] = this.#jobs;
    if (!job) return '';
    const one = this.#jobs.length === 1;
    const actions = this.#areDeleted ? DELETED_JOB_ACTIONS : JOB_ACTIONS;
    return html`<div popover class="menu" role="menu" aria-label=${one ? titleOf(job) : counted(this.#jobs.length, 'job')}
      @click=${() => this.#closeUnlessAsking()} @change=${() => this.#popover?.hidePopover()} @toggle=${(/** @type {any} */ { target, newState }) => target === this.#popover && newState === 'closed' && ((this.#jobs = []), this.redraw())}>
      ${one && !this.#areDeleted ? html`<a class="button" href=${`/jobs/${job.id}`}>Open</a><a class="button" href=${`/jobs/${job.id}`} target="_blank">Open in a new tab</a>
        <button ?hidden=${job.status in ENDED_KINDS} @click=${() => toggleFollow(job)}>${isFollowed(job) ? 'Do not notify me' : 'Notify me'}</button>` : ''}
      ${one && !this.#areDeleted ? html`${fixButton(job)}<button ?hidden=${!mayHaveFolder(job)} @click=${() => openFolder(job)}>Open folder</button>` : ''}
      ${repeat(actions.filter(({ fits }) => this.#jobs.some(fits)), ({ name }) => name, (action) => {
        const fitting = this.#jobs.filter(action.fits);
        return actionButton(action, fitting, fitting.length < this.#jobs.length ? ` ${fitting.length}` : '');
      })}
      ${this.#areDeleted ? '' : bulkMenus(this.#jobs)}${this.#areDeleted ? '' : afterMenu(this.#jobs)}
      <button @click=${() => copyLinks(this.#jobs)}>Copy ${one ? 'link' : 'links'}</button></div>`;
  }

  afterDraw() {
    const menu = this.#popover;
    if (!menu || menu.matches(':popover-open')) return;
    openMenuAt(menu, this.#position);
    /** @type {HTMLElement | null} */ (menu.querySelector('a, button'))?.focus();
  }

  get #popover() {
    return /** @type {HTMLElement | null} */ (this.querySelector('.menu'));
  }

  /** Close the menu after an action, unless that asks for a confirmation, or a menu in it is open. */
  #closeUnlessAsking() {
    if (!this.querySelector('.question:popover-open') && document.activeElement?.localName !== 'select') this.#popover?.hidePopover();
  }
}

/** @param {Job[]} jobs */
const copyLinks = (jobs) => copyText(jobs.map(({ id }) => `${location.origin}/jobs/${id}`).join('\n'), `${jobs.length === 1 ? 'Link' : 'Links'} copied.`);

customElements.define('job-menu', JobMenu);
