// @ts-check
/** On the artist's machine: whether a finished or paused job is out of date, and the button that renders it again. */

import { polledGet, refetch, request } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { navigate, route } from '../../lib/browser/route.js';
import { runAction } from '../../lib/farm/actions.js';
import { ENDED_KINDS, keepsItsFiles } from '../../lib/jobs/summary.js';

const SHOWN_CAUSES = 3;
/** The jobs whose files are being submitted. @type {Set<string>} */
const submitting = new Set();

/** @param {string} id */
const changesPath = (id) => `/api/p2p/v1/jobs/${id}/changes`;

class JobChanges extends Component {
  #compared = '';

  get topics() {
    return ['route', `jobs/${route.id}`];
  }

  connectedCallback() {
    super.connectedCallback();
    // Files mostly change while another program is in front.
    this.listen(window, 'focus', () => refetch(changesPath(route.id)));
  }

  draw() {
    const job = farm.jobs.get(route.id);
    if (this.#compared !== route.id) refetch(changesPath(route.id));
    this.#compared = route.id;
    const isPausedCopy = job?.status === 'paused' && Boolean(job.storage?.files);
    if (!job || !(job.status in ENDED_KINDS || isPausedCopy)) return '';
    const { data } = polledGet(changesPath(job.id), job.updated);
    if (!data?.blendfile) return '';
    const { newer_job: newer } = data;
    const isOfSkipped = !data.causes.length && data.since_skipped?.length;
    const causes = isOfSkipped ? data.since_skipped : data.causes;
    const shown = `${causes.slice(0, SHOWN_CAUSES).join(', ')}${causes.length > SHOWN_CAUSES ? ' and more' : ''}.`;
    if (isPausedCopy) return data.causes.length ? html`<span><strong>Out of date:</strong> ${shown} ${keepsItsFiles(job) ? 'The job renders its files as they were submitted.' : ''}</span>` : '';
    return html`<button title=${`Submit ${data.blendfile} as it is now, in the same way`} ?disabled=${submitting.has(job.id)}
        @click=${() => this.#renderAgain(job.id)}>${submitting.has(job.id) ? 'Submitting…' : 'Render again'}</button>
      ${causes.length ? html`<span title=${causes.slice(0, 30).join('\n')}><strong>${isOfSkipped ? 'Frames that it has skipped are out of date:' : 'Out of date:'}</strong> ${shown}</span>` : html`<span class="dim">Its scene has not changed.</span>`}
      ${data.lost_results ? html`<strong>In its folder, ${data.lost_results}.</strong>` : ''}
      ${newer ? html`<a href=${`/jobs/${newer}`}>Newer job</a>` : ''}`;
  }

  /** @param {string} id */
  async #renderAgain(id) {
    if (submitting.has(id)) return;
    submitting.add(id);
    this.redraw();
    let message = 'Submitted again.';
    const submit = async () => {
      const { job_ids: [created], warning } = await request('POST', `/api/p2p/v1/jobs/${id}/render-again`);
      if (warning) message += ` ${warning}`;
      if (created && route.id === id) navigate(`/jobs/${created}`);
    };
    await runAction([id], submit, () => message);
    submitting.delete(id);
    this.redraw();
  }
}

customElements.define('job-changes', JobChanges);
