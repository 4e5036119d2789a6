// @ts-check
/** The structure of the open job: similar tasks as one box, in the order of their dependencies. */

import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { route } from '../../lib/browser/route.js';
import { STATUS, spansOf } from '../../lib/jobs/tasks.js';
import { counted, formatNumber, joinNames } from '../../lib/format.js';

/** @typedef {{name: string, type: string, tasks: string, after: number[], level: number}} Group */

class JobGroups extends Component {
  get topics() {
    return ['tasks', 'route'];
  }

  draw() {
    const { tasks } = farm;
    /** @type {Group[]} */
    const groups = cachedGet(`/api/p2p/v1/jobs/${route.id}/groups`, tasks && Math.max(tasks.total, tasks.rows.length)).data?.groups ?? [];
    if (groups.length < 2 || !tasks) return '';
    const levels = [...new Set(groups.map(({ level }) => level))].sort((a, b) => a - b);
    return html`<ol class="groups" aria-label="Order of the tasks">${levels.map((level) => html`<li><ul>${groups
      .filter((group) => group.level === level)
      .map((group) => box(group, groups, tasks))}</ul></li>`)}</ol>`;
  }
}

/** @param {Group} group @param {Group[]} all @param {import('../../lib/jobs/tasks.js').Tasks} tasks */
function box(group, all, tasks) {
  let [total, done, active, failed] = [0, 0, 0, 0];
  for (const [first, last] of spansOf(group.tasks)) {
    for (let no = first; no <= last; no++) {
      const status = tasks.get(no)?.[STATUS];
      total++;
      if (status === 'completed') done++;
      if (status === 'active') active++;
      if (status === 'failed') failed++;
    }
  }
  const part = (/** @type {number} */ of) => `${(100 * of) / total}%`;
  const plain = group.after.every((before) => all[before].level === group.level - 1) && all.filter(({ level }) => level === group.level - 1).length === group.after.length;
  return html`<li><strong class="ellipsis">${group.name}</strong>
    <span class="small dim">${done === total ? counted(total, 'task') : `${formatNumber(done)} of ${counted(total, 'task')}`}</span>
    <span class="progress"><i class="done" .style="width: ${part(done)}"></i><i class="works" .style="width: ${part(active)}"></i><i class="fails" .style="width: ${part(failed)}"></i></span>
    ${group.after.length && !plain ? html`<span class="small dim">after ${joinNames(group.after.map((before) => all[before].name))}</span>` : ''}</li>`;
}

customElements.define('job-groups', JobGroups);
