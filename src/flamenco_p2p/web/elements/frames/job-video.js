// @ts-check
/** Plays the video of the task whose id is the attribute `task`. */

import { Component } from '../../lib/component.js';
import { cachedGet, getFile, retryIfTemporary } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';

class JobVideo extends Component {
  #openedAt = Date.now();
  /** @type {unknown} */
  #failure = null;

  draw() {
    const { data, error, loading } = cachedGet(`/api/p2p/v1/tasks/${this.getAttribute('task')}/pictures`, this.#openedAt, 500);
    if (loading || error || !data) return html`<p class="dim">${error || 'Loading…'}</p>`;
    if (this.#failure) return html`<p class="dim">${this.#failure}</p>`;
    const [{ url, name, changed }] = data.pictures;
    const frames = farm.tasks?.frames.frames ?? [];
    const hasGaps = frames[frames.length - 1] - frames[0] >= frames.length;
    const note = changed ? 'The video was changed after this job, perhaps by a later one.'
      : farm.jobs.get(farm.tasks?.job ?? '')?.settings.skipped_frames ? 'The video also has the frames that existed before this job.'
      : hasGaps ? 'The video skips the frames that the job leaves out, so it is shorter than Play.' : '';
    return html`<video src=${url} aria-label="Video of the job" controls autoplay loop playsinline @error=${() => this.#fail(url, name)}></video>
      <p class="small dim" ?hidden=${!note}>${note}</p>`;
  }

  /** A video does not tell whether the farm or its format is at fault. @param {string} url @param {string} name */
  async #fail(url, name) {
    if (!this.isConnected) return;
    const isRetry = Boolean(this.#failure);
    const request = new AbortController();
    this.#failure = await getFile(url, request.signal).then(
      () => isRetry ? null : html`The video cannot be played here. <a href=${url} download=${name.split('/').at(-1)}>Download it</a>`,
      (error) => {
        retryIfTemporary(error, () => void this.#fail(url, name));
        return error.message;
      },
    );
    request.abort();
    this.redraw();
  }

  /** End the download, which occupies one of the browser's few connections. */
  disconnectedCallback() {
    super.disconnectedCallback();
    const video = this.querySelector('video');
    video?.removeAttribute('src');
    video?.load();
  }
}

customElements.define('job-video', JobVideo);
