// @ts-check
/** The buttons that approve or cancel a test, below its frames until people select one. */

import { thumbnailUrl } from '../../elements/frames/thumbnail.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { runJobAction } from '../../lib/jobs/jobs.js';
import { Component } from '../../lib/component.js';
import { route } from '../../lib/browser/route.js';
import { showFrame, shownFrame } from '../../lib/jobs/shown-frame.js';
import { FRAMES, spansOf } from '../../lib/jobs/tasks.js';
import { durationText } from '../../lib/durations.js';

class JobTest extends Component {
  get topics() {
    return ['route', 'shown-frame', 'tasks', 'thumbnails', 'settings'];
  }

  draw() {
    const { tasks } = farm;
    const job = farm.jobs.get(route.id);
    if (!tasks || !job) return '';
    const before = shownFrame().followsNewest ? tasks.tests : [];
    const frames = before.flatMap((row) => spansOf(row[FRAMES]).map(([first]) => first)).sort((a, b) => a - b);
    const settings = cachedGet('/api/p2p/v1/settings').data?.settings ?? [];
    const limit = settings.find((/** @type {any} */ one) => one.key === 'pause_limit')?.value ?? '0s';
    return html`<div class="sample">${repeat(frames, (frame) => frame, (frame) => {
        const at = tasks.thumbnails.get(frame);
        return html`<button class="frame" @click=${() => showFrame(frame)}>
          ${at ? html`<img src=${thumbnailUrl(tasks.job, frame, at)} alt="" draggable="false">` : html`<span class="dim">no picture</span>`}
          <span>Frame ${frame}</span></button>`;
      })}</div>
      <div class="verdict">
        <button class="primary" @click=${() => runJobAction('Resume', [job])}>Render all</button>
        <button @click=${() => runJobAction('Cancel', [job])}>Cancel</button>
        <p class="dim small">Something is wrong? Cancel the job, fix and save the scene in Blender, and submit it again:
          new test frames are rendered, and <em>Compare</em> shows what has changed.
          ${limit === '0s' ? '' : `Without a decision, the job resumes after ${durationText(limit)}.`}</p>
      </div>`;
  }
}

customElements.define('job-test', JobTest);
