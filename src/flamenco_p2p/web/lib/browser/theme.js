// @ts-check
/** The page's theme: dark, light, or as the system; stored in this browser. */

import { onNextFrame, publish } from '../farm/topics.js';

const NAMES = ['as the system', 'dark', 'light'];

export const theme = () => document.documentElement.dataset.theme ?? NAMES[0];

/** @param {string | null} name */
function use(name) {
  if (name === 'dark' || name === 'light') document.documentElement.dataset.theme = name;
  else delete document.documentElement.dataset.theme;
}

export function nextTheme() {
  const next = NAMES[(NAMES.indexOf(theme()) + 1) % NAMES.length];
  use(next);
  localStorage.setItem('theme', next);
  publish('theme');
}

use(localStorage.getItem('theme'));
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => publish('theme'));

/* Drawing on a canvas in the theme's colours and the screen's resolution. */

/** Colours, cached until the next frame: a hundred canvases would compute all styles as often. @type {Map<string, string>} */
const cache = new Map();

/** @param {string} name of a colour registered in styles/tokens.css */
export function colour(name) {
  if (!cache.size) onNextFrame(() => cache.clear());
  const value = cache.get(name) ?? getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
  cache.set(name, value);
  return value;
}

/**
 * Fit a canvas to its box; return its context and size in CSS pixels, null if it has no size.
 * @param {HTMLCanvasElement} canvas
 * @param {{width: number, height: number}} [box] if it is known already
 * @returns {{ctx: CanvasRenderingContext2D, width: number, height: number} | null}
 */
export function fitCanvas(canvas, { width, height } = { width: canvas.clientWidth, height: canvas.clientHeight }) {
  const scale = window.devicePixelRatio || 1;
  if (!width || !height) return null;
  if (canvas.width !== Math.round(width * scale) || canvas.height !== Math.round(height * scale)) {
    canvas.width = Math.round(width * scale);
    canvas.height = Math.round(height * scale);
  }
  const ctx = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  ctx.setTransform(scale, 0, 0, scale, 0, 0);
  ctx.clearRect(0, 0, width, height);
  return { ctx, width, height };
}
