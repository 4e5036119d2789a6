// @ts-check
/** A locked farm: who is let in, who asks to be, and the link with which this browser came. */

import { runAction } from './actions.js';
import { cachedGet, refetch, request } from './api.js';

export const ACCESS = '/api/p2p/v1/access';
const POLL_MS = 2000;

/** Return who is let in, for a component that follows the topic `clock`; undefined at first. */
export const currentAccess = () => cachedGet(ACCESS, Math.floor(Date.now() / POLL_MS), 200).data;

/**
 * Send a change, and show the result; return the answer, or undefined if it failed.
 * @param {string} method @param {string} path below ACCESS @param {string} message @param {unknown} [body]
 */
export async function changeAccess(method, path, message, body) {
  /** @type {any} */
  let answer;
  await runAction([path], async () => (answer = await request(method, ACCESS + path, body)), () => message);
  refetch(ACCESS);
  return answer;
}

/** Return what precedes a path on any node, so that this browser is let in there; "" without a link. */
export function linkPrefix() {
  const name = `farm-link-${location.port}=`;
  const cookie = document.cookie.split('; ').find((one) => one.startsWith(name));
  return cookie ? `/as/${cookie.slice(name.length)}` : '';
}
