// @ts-check
/** The farm's status in the bar: stuck tasks, online machines, and the node that serves this page. */

import { farm } from '../lib/farm/farm.js';
import { html } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';
import { runningTasks } from '../lib/jobs/running-tasks.js';
import { connection } from '../lib/farm/stream.js';

class FarmStatus extends Component {
  get topics() {
    return ['farm', 'work', 'connection', 'clock'];
  }

  draw() {
    const nodes = farm.cluster?.nodes ?? [];
    const here = nodes.find(({ id }) => id === farm.node);
    const onlineCount = nodes.filter(({ online }) => online).length;
    if (!here) return '';
    const stuck = runningTasks().filter((task) => task.stuck).length;
    return html`${stuck ? html`<a class="stuck" href="/machines">${stuck} stuck</a>` : ''}<span title=${`${here.name} serves this page; every other machine shows the same.`}>${
      connection.open ? `${onlineCount === 1 ? '1 machine' : `${onlineCount} machines`}, connected to ${here.name}` : `reconnecting to ${here.name}…`
    }</span>`;
  }
}
customElements.define('farm-status', FarmStatus);
