// @ts-check
/** Plays the video of the task whose id is the attribute `task`. */

import { Component } from '../../lib/component.js';
import { cachedGet } from '../../lib/farm/cached-get.js';
import { html } from '../../lib/html.js';

class JobVideo extends Component {
  #openedAt = Date.now();
  #hasFailed = false;

  draw() {
    const { data, error, loading } = cachedGet(`/api/p2p/v1/tasks/${this.getAttribute('task')}/pictures`, this.#openedAt, 500);
    if (loading || error || !data) return html`<p class="dim">${error || 'Loading…'}</p>`;
    const [{ url, name }] = data.pictures;
    if (this.#hasFailed) return html`<p class="dim">The video cannot be played here. <a href=${url} download=${name.split('/').at(-1)}>Download it</a></p>`;
    return html`<video src=${url} aria-label="Video of the job" controls autoplay loop playsinline @error=${() => this.#fail()}></video>`;
  }

  #fail() {
    this.#hasFailed = true;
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
