// @ts-check
/** Where the frames of the open job are: the folder, with buttons to copy its path and to open it. */

import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { filesOf } from '../../lib/jobs/job-files.js';
import { openFolder } from '../../lib/jobs/jobs.js';
import { copyText } from '../../lib/browser/clipboard.js';
import { route, withQuery } from '../../lib/browser/route.js';
import { Component } from '../../lib/component.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

class JobFolder extends Component {
  get topics() {
    return ['route', `jobs/${route.id}`];
  }

  draw() {
    const job = farm.jobs.get(route.id);
    if (!job) return '';
    const { data } = cachedGet(`/api/p2p/v1/jobs/${job.id}/folder`, job.tally.done); // a script may choose another one
    const folder = data?.folder || sharedFolder(job);
    if (!data && !folder) return ''; // its place stays free
    if (!folder) return job.storage?.files ? html`<span class="dim">Frames</span> ${elsewhere(job)}` : '';
    return html`<span class="dim">Frames</span> <code>${folder}</code>
      <button class="quiet" @click=${() => copyText(folder, 'Path copied.')}>Copy path</button>
      <button class="quiet" ?hidden=${!data?.folder} @click=${() => openFolder(job)}>Open folder</button>`;
  }
}

/** Return the folder of a job whose files all machines see, as the farm calls it; "" if it has none. @param {Job} job */
function sharedFolder({ settings, storage }) {
  const folder = String(settings.render_output_path ?? '').replace(/[\\/][^\\/]*$/, '') || String(settings.folder ?? '');
  return storage?.files || folder.startsWith('{') ? '' : folder;
}

/** Return who gets the frames, for a browser on another machine. @param {Job} job */
function elsewhere(job) {
  const { home } = filesOf(job).data ?? {};
  return html`<span>${home ? `arrive on ${home.name || 'a removed machine'}` : 'are stored by the farm'}</span> <a href=${withQuery({ tab: 'files' })}>Download</a>`;
}

customElements.define('job-folder', JobFolder);
