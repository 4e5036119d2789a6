// @ts-check
/** What the farm says about itself: lost data, a missing copy, a service that does not answer. */

import { farm } from '../lib/farm/farm.js';
import { html } from '../vendor/lit-html.js';
import { chip } from './status.js';
import { withCode } from '../lib/component.js';

/** Return the farm's notes as items of a list. */
export function farmNotes() {
  return (farm.cluster?.notes ?? []).map((note) => html`<li>${chip('soft-failed', '')}<p class="small">${withCode(note)}</p></li>`);
}
