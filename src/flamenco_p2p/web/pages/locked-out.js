// @ts-check
/** All that a browser without a valid link sees of a locked farm. */

import { showToast } from '../lib/farm/actions.js';
import { linkPrefix } from '../lib/farm/access.js';
import { html } from '../vendor/lit-html.js';

export const lockedOutView = () => html`<main id="main" class="locked-out"><section class="section">
    <h1>This farm is locked</h1>
    <p>${linkPrefix() ? 'The link of this browser is no longer valid. Ask for a new one.' : 'Ask somebody at one of its machines for a link.'}
      Links are made on the farm’s page, under <strong>Settings</strong>, <strong>Access</strong>.</p>
    <form class="line" @submit=${open}><input name="link" aria-label="Link" placeholder="Paste a link" required autocomplete="off"> <button class="primary">Open</button></form>
    <p class="dim">On a machine of the farm, its own page needs no link: <code>flamenco-p2p --open</code>.
      To let this computer render, <a href="/get" target="_self">install flamenco-p2p</a>; it then asks to join.
      <a href="/docs/trust" target="_self">Who can do what</a></p>
  </section></main><toast-stack></toast-stack>`;

/** @param {SubmitEvent} event */
function open(event) {
  event.preventDefault();
  const text = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('link')).trim();
  const key = /(?:^|\/as\/)([0-9a-f]{32})(?:\/|$)/.exec(text)?.[1];
  if (key) location.assign(`/as/${key}${location.pathname}`);
  else showToast('That is not a complete link. It ends with /as/ and 32 letters and digits.', { isError: true });
}
