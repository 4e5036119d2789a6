// @ts-check
/** The machines as cards: newest picture, current task, recent history and hardware. */

import '../../elements/time-bar.js';
import '../../elements/time-ago.js';
import { sparklines } from '../../elements/sparkline.js';
import { chip } from '../../elements/status.js';
import { thumbnail } from '../../elements/frames/thumbnail.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { activityText, hardwareText, managerMark, recentLoads, stateOf, taskDuration } from '../../lib/machines/machines.js';
import { busyText, historyOf } from '../../lib/machines/machine-history.js';
import { counted, formatSize } from '../../lib/format.js';

/** @typedef {import('../../lib/machines/machines.js').Machine} Machine */

/** @param {Machine[]} machines @param {any} timeline @param {any} details */
export function machineCards(machines, timeline, details) {
  const loads = recentLoads();
  return html`<ul class="cards" aria-label="Machines">${repeat(machines, ({ id }) => id, (machine) => {
    const { worker, node } = machine;
    const isOwn = (/** @type {any} */ one) => one.node === node?.id;
    const found = details?.machines.find(isOwn);
    const picture = details?.pictures.find((/** @type {any} */ one) => one.worker_id === machine.id);
    const history = worker && historyOf(timeline, machine.id);
    return html`<li><a class="card" href=${`/machines/${machine.id}`}>
      ${thumbnail(picture, picture ? `Frame ${picture.frame}, the newest one of ${machine.name}` : '')}
      <strong class="ellipsis">${chip(stateOf(machine), machine.name)}${managerMark(machine)}</strong>
      <span class="small ellipsis">${activityText(machine)} <span class="dim">${worker ? taskDuration(worker) : ''}</span></span></a>
      ${history ? html`<time-bar .history=${history}></time-bar><p class="small">${comparison(history)}</p>` : ''}
      <p class="small dim">${found ? `${hardwareText(found.hardware)}, ${formatSize(found.load.disk_free_bytes)} free on disk` : worker?.last_seen ? html`Last seen <time-ago at=${worker.last_seen}></time-ago>` : ''}</p>
      <p class="small dim">${worker?.blenders?.length ? `Blender ${worker.blenders.map(({ version }) => version).join(', ')}` : ''}</p>
      ${sparklines(loads?.machines.find(isOwn))}
    </li>`;
  })}</ul>`;
}

/** Return how busy, fast and reliable a machine was. @param {import('../../lib/machines/machine-history.js').History} history */
export function comparison(history) {
  const { speed, tries, failed } = history;
  const speedText = speed === undefined ? '' : speed > 0.95 && speed < 1.05 ? 'average speed' : speed > 1 ? `${speed.toFixed(1)} × the average speed` : `takes ${(1 / speed).toFixed(1)} × as long as average`;
  return html`Busy ${busyText(history)}${speedText ? `, ${speedText}` : ''}${failed ? html`, <span class="fails">${failed} of ${counted(tries, 'attempt')} failed</span>` : ''}`;
}
