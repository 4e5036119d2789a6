// @ts-check
/**
 * The shown frame of the open job in large, with a player and a comparison with another job of the
 * same file. A click opens it in full size.
 *
 * Until people select a frame, the view follows the newest one.
 */

import './full-frame.js';
import './job-video.js';
import { cachedGet } from '../../lib/farm/api.js';
import { farm } from '../../lib/farm/farm.js';
import { html, keyed } from '../../vendor/lit-html.js';
import { otherVersions } from '../../lib/jobs/jobs.js';
import { frameText, interruption, runningWork, workOn } from '../../lib/machines/machines.js';
import { Component } from '../../lib/component.js';
import { route } from '../../lib/browser/route.js';
import { showFrame, showTask, shownFrame, stepWithKeys } from '../../lib/jobs/shown-frame.js';
import { NO, ROLE, STATUS, taskId } from '../../lib/jobs/tasks.js';
import { titleOf } from '../../lib/jobs/summary.js';
import { formatTime } from '../../lib/format.js';
import { thumbnailUrl } from '../job-parts.js';
import { videoButtons, videosOf } from './video-buttons.js';

/** @typedef {import('./full-frame.js').Source} Source */

const AHEAD = 12; // pictures that are loaded in advance

class FrameView extends Component {
  #playing = 0;
  /** The task whose video plays, as from `place`. */
  #videoAt = '';
  /** @type {number | null} */
  #frameBeforeVideo = null;
  #isComparing = false;
  #comparedWith = ''; // the id of a job; "": the last one before that has the frame
  #split = 50; // percent

  get topics() {
    return ['route', 'shown-frame', 'thumbnails', 'tasks', 'work', 'clock', `jobs/${route.id}`];
  }

  get #fullFrame() {
    return /** @type {import('./full-frame.js').FullFrame | null} */ (this.querySelector('full-frame'));
  }

  connectedCallback() {
    super.connectedCallback();
    this.listen(document, 'visibilitychange', () => this.#videoAt && this.#toggleVideo()); // it occupies a connection
  }

  disconnectedCallback() {
    super.disconnectedCallback();
    this.#stop();
  }

  draw() {
    const job = farm.jobs.get(route.id);
    const { frame } = shownFrame();
    const own = sourceOf(frame);
    const url = own?.preview;
    const versions = job ? otherVersions(job) : [];
    const { other, source = null, note = '' } = this.#isComparing && own ? this.#compared(versions, own.frame) : {};
    const many = (farm.tasks?.thumbnails.size ?? 0) > 1;
    const video = videosOf(job).find(({ task }) => task === shownFrame().task);
    if (!video || this.#videoAt !== place()) this.#videoAt = '';
    const opens = own !== null && !this.#videoAt;
    const comparison = html`<button class="quiet" ?hidden=${!versions.length || !opens} aria-pressed=${String(this.#isComparing)} title="Compare with another job of the same file"
        @click=${() => ((this.#isComparing = !this.#isComparing), this.redraw())}>Compare</button>
      ${other && opens ? html`<label class="small">left: <select aria-label="Compare with" @change=${(/** @type {any} */ event) => ((this.#comparedWith = event.target.value), this.redraw())}>
        ${versions.map((one) => html`<option value=${one.id} .selected=${one === other}>${titleOf(one)}, ${formatTime(Date.parse(one.created))}</option>`)}</select></label>` : ''}`;
    this.#fullFrame?.update({ name: job ? titleOf(job) : '', frame, own, other: source, note: own ? note : whyNoPicture(frame), comparison });
    return html`<figure title=${opens ? 'Full size' : ''} ?data-empty=${!url} ?data-opens=${opens} tabindex="0" aria-label="Frame: arrow keys step, Space plays, Enter shows the full size" .style="--wiped: ${this.#split}%"
        @keydown=${(/** @type {KeyboardEvent} */ event) => this.#videoAt || this.#onKey(event)}
        @click=${(/** @type {MouseEvent} */ event) => opens && this.#open(pointIn(event))}
        @pointermove=${(/** @type {PointerEvent} */ event) => source && this.#moveSplit(event)}>
        ${video && this.#videoAt ? keyed(video.task, html`<job-video task=${taskId(route.id, video.task)}></job-video>`)
          : url ? html`<img src=${url} alt=${`Frame ${frame} of ${job?.name ?? ''}`} draggable="false">`
          : html`<p class="dim">${whyNoPicture(frame)}</p>`}
        ${opens && url && source ? html`<img class="before" src=${source.preview} alt=${`Frame ${frame} of ${other?.name}, the other job`} draggable="false">` : ''}
      </figure>
      <div class="player" role="group" aria-label="Player">
        <button class="quiet" data-quick ?hidden=${!many} aria-pressed=${String(this.#playing > 0)} @click=${() => this.#toggle()}>
          ${this.#playing ? stopMark : playMark}${this.#playing ? 'Stop' : 'Play'}
        </button>
        ${videoButtons(job, this.#videoAt ? video : undefined, (task) => this.#toggleVideo(task))}
        ${comparison}
        ${opens && source ? html`<input type="range" aria-label="How much of the other job is shown" .value=${String(this.#split)}
            @input=${(/** @type {any} */ event) => ((this.#split = Number(event.target.value)), this.redraw())}>
          <a class="small" href=${`/jobs/${source.job}`}>Open it</a>` : opens && note ? html`<span class="small dim">${note}</span>` : ''}
      </div>
      <full-frame></full-frame>`;
  }

  /** Return the chosen job, or else the first one that has the frame. @param {import('../../lib/farm/farm.js').Job[]} versions @param {number} frame */
  #compared(versions, frame) {
    const chosen = versions.find(({ id }) => id === this.#comparedWith);
    for (const other of chosen ? [chosen] : versions) {
      const { data, error } = cachedGet(`/api/p2p/v1/jobs/${other.id}/stills`, farm.thumbnails.get(other.id)?.at);
      if (!data) return { other: chosen, note: error || 'Loading…' };
      const [, task, at] = data.stills.find((/** @type {number[]} */ one) => one[0] === frame) ?? [];
      if (at) return { other, source: { job: other.id, task, frame, at, preview: thumbnailUrl(other.id, frame, at) } };
    }
    return { other: chosen, note: versions.length ? `${chosen ? 'That job has no' : 'No other job of this file has a'} picture of frame ${frame}.` : '' };
  }

  /** @param {number[]} [centre] */
  #open(centre = [0.5, 0.5]) {
    const { frame, followsNewest } = shownFrame();
    if (followsNewest) showFrame(frame); // or the next frame would replace it
    this.#stop();
    this.redraw();
    this.#fullFrame?.open(centre);
  }

  /** Play the video of a task; without one, or if it plays already, show the frame again. @param {number} [video] */
  #toggleVideo(video) {
    this.#stop();
    const { frame, task, followsNewest } = shownFrame();
    const plays = video !== undefined && !(this.#videoAt && task === video);
    if (!this.#videoAt) this.#frameBeforeVideo = followsNewest ? null : frame;
    if (plays) showTask(video);
    else showFrame(this.#frameBeforeVideo);
    this.#videoAt = plays ? place() : '';
    this.redraw();
  }

  /** @param {PointerEvent} event */
  #moveSplit(event) {
    const { left, width } = /** @type {Element} */ (event.currentTarget ?? this.querySelector('figure')).getBoundingClientRect();
    this.#split = Math.round(Math.min(100, Math.max(0, (100 * (event.clientX - left)) / width)));
    this.redraw();
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    if (event.key === 'Enter') return this.#open();
    if (event.key !== ' ') return stepWithKeys(event);
    event.preventDefault();
    this.#toggle();
  }

  #toggle() {
    if (this.#playing) this.#stop();
    else this.#play();
    this.redraw();
  }

  #stop() {
    cancelAnimationFrame(this.#playing);
    this.#playing = 0;
  }

  /** The clock decides which frame is due; a picture stays until the next one that exists. */
  #play() {
    const tasks = farm.tasks;
    if (!tasks || tasks.thumbnails.size < 2) return;
    const rate = Number(farm.jobs.get(route.id)?.settings.fps) || 24;
    const rendered = () => [...tasks.thumbnails.keys()].sort((a, b) => a - b);
    let frames = rendered();
    // In order, the frames so far are the shot's beginning; otherwise they stand for all of it.
    const isSpread = farm.jobs.get(route.id)?.settings.whole_shot_first && tasks.isComplete;
    const step = tasks.frames.frames[1] - tasks.frames.frames[0] || 1;
    const here = shownFrame();
    let due = here.followsNewest ? -Infinity : (here.frame ?? -Infinity);
    let last = performance.now();
    const requested = new Set();
    const advance = () => {
      if (farm.tasks !== tasks) return this.#stop();
      if (frames.length !== tasks.thumbnails.size) frames = rendered();
      const shot = isSpread ? tasks.frames.frames : frames;
      const now = performance.now();
      due = shot[0] + ((Math.max(0, due - shot[0]) + ((now - last) * rate) / 1000) % (shot[shot.length - 1] + step - shot[0]));
      last = now;
      const index = Math.max(0, frames.findLastIndex((frame) => frame <= due));
      if (frames[index] !== shownFrame().frame) showFrame(frames[index]);
      for (const frame of frames.slice(index, index + AHEAD)) {
        if (!requested.has(frame)) new Image().src = thumbnailUrl(tasks.job, frame, tasks.thumbnails.get(frame) ?? 0);
        requested.add(frame);
      }
      this.#playing = requestAnimationFrame(advance);
    };
    this.#videoAt = '';
    advance();
  }
}

const place = () => `${route.id}/${shownFrame().task}`;

/** Return the point of the picture that was clicked, from 0 to 1. @param {MouseEvent} event */
function pointIn({ target, offsetX, offsetY }) {
  if (!(target instanceof HTMLImageElement) || !target.naturalWidth) return undefined;
  const { width, height, naturalWidth, naturalHeight } = target;
  const scale = Math.min(width / naturalWidth, height / naturalHeight);
  return [0.5 + (offsetX - width / 2) / (naturalWidth * scale), 0.5 + (offsetY - height / 2) / (naturalHeight * scale)];
}

/** Return the task and the status of a frame of the open job, if they are known. @param {number} frame */
function stateOf(frame) {
  const { tasks } = farm;
  const index = tasks?.indexOfFrame(frame) ?? -1;
  return tasks && index >= 0 ? { task: tasks.rows[tasks.frames.rows[index]][NO], status: tasks.statusAt(index) } : null;
}

/** Return where the pictures of a rendered frame are; it may lack a preview. @param {number | null} frame @returns {Source | null} */
function sourceOf(frame) {
  if (frame === null) return null;
  const newest = farm.thumbnails.get(route.id);
  const { at = 0, task } = newest?.frame === frame ? newest : { at: farm.tasks?.thumbnails.get(frame), task: farm.tasks?.thumbnailTasks.get(frame) };
  const state = stateOf(frame);
  const isOfCamera = farm.tasks?.get(task ?? 0)?.[ROLE] === 'image'; // a frame may have several
  const maker = state?.status === 'completed' && !isOfCamera ? state.task : task;
  // A preview arrives before its file, so `at` changes once more then.
  const isSaved = farm.tasks?.get(maker ?? 0)?.[STATUS] === 'completed';
  return maker === undefined ? null : { job: route.id, task: maker, frame, at: isSaved ? at : -1, preview: at ? thumbnailUrl(route.id, frame, at) : '' };
}

const elsewhere = () => (farm.cluster?.nodes.some(({ online }) => !online) ? ' They may be on a machine that is not connected.' : '');

/** @param {number | null} frame */
function whyNoPicture(frame) {
  const { tasks } = farm;
  if (!tasks?.isComplete || !tasks.areThumbnailsKnown) return 'Loading…';
  if (frame === null) {
    if (tasks.thumbnails.size && !shownFrame().followsNewest) return 'This task renders no frame.';
    if (tasks.thumbnails.size) return 'Loading…'; // which of them is the newest
    return firstProgress() || (tasks.hasFinishedFrame() ? `This machine has no previews of these frames.${elsewhere()}` : 'No frame rendered yet.');
  }
  const state = stateOf(frame);
  if (state?.status === 'completed') return `Frame ${frame} has no preview here. Click to see it in full size.`;
  if (state?.status !== 'active') return `There is no picture of frame ${frame}.`;
  const work = workOn(taskId(route.id, state.task));
  const progress = frameText(work);
  return interruption(work) || `Frame ${frame} is being rendered${progress ? `: ${progress}` : ''}.`;
}

/** Return how far the first frames of the open job are, if machines report it. */
function firstProgress() {
  const running = runningWork().filter((work) => work.job_id === route.id && frameText(work));
  return running.length && `The first ${running.length === 1 ? 'frame is' : 'frames are'} being rendered: ${running.map(frameText).join('; ')}.`;
}

const playMark = html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path class="full" d="M4 2.500v11L13.500 8z"/></svg>`;
const stopMark = html`<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path class="full" d="M3.500 3.500h9v9h-9z"/></svg>`;
customElements.define('frame-view', FrameView);
