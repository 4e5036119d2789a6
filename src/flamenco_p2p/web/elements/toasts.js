// @ts-check
/** Messages about finished actions, also read by screen readers. */

import { dismissToast, toasts } from '../lib/farm/actions.js';
import { html, repeat } from '../vendor/lit-html.js';
import { Component, withCode } from '../lib/component.js';

class ToastStack extends Component {
  get topics() {
    return ['toasts'];
  }

  draw() {
    return html`<div role="status" aria-atomic="false">
      ${repeat(
        toasts,
        (toast) => toast.id,
        (toast) => html`<p ?data-bad=${toast.isError}>
          <span>${withCode(toast.text)}</span>
          <button class="undo" title="Ctrl Z" ?hidden=${!toast.undo} @click=${() => (toast.undo?.(), dismissToast(toast))}>Undo</button>
          <button class="quiet" @click=${() => dismissToast(toast)} aria-label="Dismiss">×</button>
        </p>`,
      )}
    </div>`;
  }
}
customElements.define('toast-stack', ToastStack);
