// @ts-check
/** The buttons for a request that waits for the current task: cancel it, or carry it out at once. */

import { actionButton } from '../../elements/action-button.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { PENDING_ACTIONS, lossIfNow } from '../../lib/machines/machines.js';

/** @param {import('../../lib/farm/farm.js').Worker[]} workers */
export const pendingActions = (workers) => html`<p class="pending actions" role="group" aria-label="Request after the current frame">${repeat(PENDING_ACTIONS, ({ name }) => name, (action) => {
    const fitting = workers.filter(action.fits);
    return fitting.length ? actionButton(action, fitting, action.name === 'Do it now' ? lossIfNow(fitting) : '') : '';
  })}</p>`;
