// @ts-check
/** A time relative to now, kept up to date, with the exact time as tooltip: <time-ago at="2026-…">. */

import { Component } from '../lib/component.js';
import { formatDateTime, timeAgo } from '../lib/format.js';

class TimeAgo extends Component {
  static observedAttributes = ['at'];

  get topics() {
    return ['clock'];
  }

  attributeChangedCallback() {
    this.redraw();
  }

  draw() {
    const at = Date.parse(this.getAttribute('at') ?? '');
    if (!at) return '';
    this.title = formatDateTime(at);
    return timeAgo(at);
  }
}
customElements.define('time-ago', TimeAgo);
