// @ts-check
/**
 * Runs an action on one or several items, and shows one message about the result, with Undo where that
 * is possible.
 */

import { FarmError } from './api.js';
import { publish } from './topics.js';

/** @typedef {{id: number, text: unknown, isError: boolean, undo?: () => void, until: number}} Toast */

const TOAST_MS = 7000;
const MAX_PARALLEL = 6; // browsers limit the connections to one machine, and the event stream needs one
const LONG_TOAST_MS = 20_000; // for errors, and for messages with Undo
/** @type {Toast[]} */
export const toasts = [];
let lastId = 0;

/** Show a message. @param {unknown} text plain, or a template with links @param {{isError?: boolean, undo?: () => void, duration_ms?: number}} [more] */
export function showToast(text, { isError = false, undo, duration_ms = isError || undo ? LONG_TOAST_MS : TOAST_MS } = {}) {
  const toast = { id: ++lastId, text, isError, undo, until: Date.now() + duration_ms };
  toasts.push(toast);
  publish('toasts');
  setTimeout(() => dismissToast(toast), duration_ms);
  return toast;
}

/** @param {Toast} toast */
export function dismissToast(toast) {
  const index = toasts.indexOf(toast);
  if (index >= 0) toasts.splice(index, 1);
  publish('toasts');
}

/**
 * Run an action on each item and show a message; `undo` reverts it for the items on which it succeeded.
 * @template T
 * @param {T[]} items @param {(item: T) => Promise<unknown>} act @param {(count: number, succeeded: T[]) => string} describe
 * @param {(item: T) => Promise<unknown>} [undo]
 */
export async function runAction(items, act, describe, undo) {
  /** @type {T[]} */
  const succeeded = [];
  /** @type {Set<string>} */
  const errors = new Set();
  const remaining = items.values();
  const runRemaining = async () => {
    for (const item of remaining) {
      try {
        await act(item);
        succeeded.push(item);
      } catch (error) {
        errors.add(error instanceof FarmError ? error.message : String(error));
      }
    }
  };
  await Promise.all(Array.from({ length: MAX_PARALLEL }, runRemaining));
  if (succeeded.length) {
    showToast(describe(succeeded.length, succeeded), { undo: undo && (() => void runAction(succeeded, undo, () => 'Undone.')) });
  }
  for (const message of errors) showToast(message, { isError: true });
  return succeeded;
}

/* Copies text, also on pages that another machine serves over plain http. */

/** @param {string} text @param {string} message for people */
export async function copyText(text, message) {
  showToast((await copy(text)) ? message : text);
}

/** @param {string} text */
async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return copySelection(text);
  }
}

/** Copy by selecting the text in a field: browsers offer `navigator.clipboard` only over https and from the same machine. @param {string} text */
function copySelection(text) {
  const field = document.createElement('textarea');
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  field.value = text;
  field.className = 'visually-hidden';
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand('copy');
  field.remove();
  focused?.focus({ preventScroll: true });
  return isCopied;
}
