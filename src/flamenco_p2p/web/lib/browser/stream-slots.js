// @ts-check
/**
 * Decides which tabs may keep their event stream open: the few that were used last.
 *
 * A browser has six connections to a node for all its tabs, and a stream occupies one. The list is in
 * `localStorage`, as Web Locks need https. A tab that has crashed drops off its end.
 */

const SLOTS = 3;
const KEY = 'streams';
const thisTab = Math.random().toString(36).slice(2);

const holders = () => (localStorage.getItem(KEY) ?? '').split(' ').filter(Boolean);
const otherHolders = () => holders().filter((tab) => tab !== thisTab);

export const hasSlot = () => holders().includes(thisTab);

/** Take a slot, if need be from the tab that was used longest ago. */
export const takeSlot = () => localStorage.setItem(KEY, [thisTab, ...otherHolders()].slice(0, SLOTS).join(' '));

export function takeFreeSlot() {
  if (holders().length < SLOTS) takeSlot();
}

export function releaseSlot() {
  if (hasSlot()) localStorage.setItem(KEY, otherHolders().join(' '));
}
