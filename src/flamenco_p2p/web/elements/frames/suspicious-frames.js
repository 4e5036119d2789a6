// @ts-check
/** The frames that look wrong beside their neighbours, as the farm has found by itself. */

import { cachedGet } from '../../lib/farm/cached-get.js';
import { farm } from '../../lib/farm/farm.js';
import { html } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { route } from '../../lib/browser/route.js';
import { framesLabel } from '../../lib/jobs/frame-selection.js';
import { showFrame } from '../../lib/jobs/shown-frame.js';
import { rangesText } from '../../lib/jobs/tasks.js';
import { counted } from '../../lib/format.js';

const MAX_SHOWN = 12;

/** Return why each suspicious frame is suspicious, for a component that is being drawn. @returns {Map<number, string>} */
export function suspiciousFrames() {
  const { tasks } = farm;
  if (!tasks?.thumbnails.size) return new Map();
  const version = `${tasks.thumbnails.size} ${farm.jobs.get(tasks.job)?.updated}`;
  const { data } = cachedGet(`/api/p2p/v1/jobs/${tasks.job}/doubtful-frames`, version);
  return new Map((data?.frames ?? []).map((/** @type {{frame: number, fault: string}} */ { frame, fault }) => [frame, fault]));
}

class SuspiciousFrames extends Component {
  /** Re-renders frames. @type {(frames: string) => unknown} */
  rerender = () => {};

  get topics() {
    return ['tasks', 'thumbnails', `jobs/${route.id}`];
  }

  draw() {
    const suspicious = suspiciousFrames();
    if (!suspicious.size) return '';
    const frames = [...suspicious.keys()];
    return html`<span>${counted(frames.length, 'frame')} ${frames.length === 1 ? 'looks' : 'look'} suspicious:</span>
      ${frames.slice(0, MAX_SHOWN).map((frame) => html`<button class="quiet" @click=${() => showFrame(frame)}>${frame} <span class="dim">${suspicious.get(frame)}</span></button>`)}
      <button @click=${() => this.rerender(rangesText(frames))}>Re-render ${framesLabel(frames)}</button>`;
  }
}

customElements.define('suspicious-frames', SuspiciousFrames);
