// @ts-check
/** Long-running tasks, and who used how much of the farm's time; shown below the list of machines. */

import { agreedShares, costText } from '../../lib/machines/costs.js';
import { html, nothing, repeat } from '../../vendor/lit-html.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { taskLabel } from '../../lib/jobs/tasks.js';
import { runningTasks, taskLogUrl, tryOtherMachine } from '../../lib/jobs/running-tasks.js';
import { formatDuration } from '../../lib/format.js';

const MAX_RUNNING = 6;
const LONG_S = 120;
const MAX_SHARES = 8;

/** Return the tasks that have been running for long, stuck ones first. */
export function longestTasks() {
  const total = runningTasks().filter((task) => task.stuck || task.ran_s >= LONG_S);
  if (!total.length) return '';
  return html`<section class="usage"><h2>Longest running</h2><ul class="running">${repeat(total.slice(0, MAX_RUNNING), (task) => task.task_id, (task) => html`<li>
    <span class="ellipsis">${task.worker_name}</span><a class="ellipsis" href=${taskLogUrl(task)}>${task.job_name} · ${taskLabel(task.name)}</a>
    <span class="small">${formatDuration(task.ran_s)}${task.usual_s ? html` <span class="dim">usually ${formatDuration(task.usual_s)}</span>` : ''}</span>
    <span class=${task.stuck ? 'small fails' : 'small dim'}>${task.stuck || `no progress for ${formatDuration(task.silent_s)}`}</span>
    <button class="quiet" @click=${() => tryOtherMachine(task)}>Try another machine</button></li>`)}</ul></section>`;
}

/** Return for whom the machines worked, and what that cost. @param {any} timeline */
export function usage(timeline) {
  if (!timeline?.efforts.length) return '';
  const byProject = route.query.get('by') === 'project';
  /** Seconds by worker id, for each person or project. @type {Map<string, Record<string, number>>} */
  const parts = new Map();
  let total = 0;
  for (const [worker, job, seconds] of timeline.efforts) {
    const { submitter, project } = timeline.jobs[job];
    const who = byProject ? project || 'no project' : submitter.split('@')[0] || 'unknown';
    const part = parts.get(who) ?? {};
    parts.set(who, part);
    part[worker] = (part[worker] ?? 0) + seconds;
    total += seconds;
  }
  const shares = agreedShares();
  const sum = (/** @type {Record<string, number>} */ part) => Object.values(part).reduce((most, seconds) => most + seconds, 0);
  const shown = [...parts].sort((a, b) => sum(b[1]) - sum(a[1])).slice(0, MAX_SHARES);
  return html`<section class="usage"><h2>Used by
      <span class="hours" role="group" aria-label="By">${[['', 'people'], ['project', 'projects']].map(
        ([by, name]) => html`<a href=${withQuery({ by })} aria-current=${(by === 'project') === byProject ? 'true' : nothing}>${name}</a>`,
      )}</span></h2>
    <ul>${shown.map(([who, part]) => {
      const share = shares.get(who);
      const percent = Math.round((100 * sum(part)) / total);
      const words = share === undefined ? `${percent} %` : `${percent} % of the time; agreed share: ${share} %`;
      return html`<li><span class="ellipsis">${who}</span>
        <span class="part" role="img" aria-label=${words} title=${words} ?data-over=${share !== undefined && percent > share}>
          <i .style="width: ${percent}%"></i>${share === undefined ? '' : html`<b .style="left: ${share}%"></b>`}</span>
        <span class="small">${costText(part)}</span></li>`;
    })}</ul></section>`;
}
