// @ts-check
/**
 * Which rows of a list are selected: clicks and keys work as in a file manager.
 *
 * One row is `active`, any number is selected, and a range begins at the anchor. Rows that are not in
 * the list, for instance because of a filter, are never selected, so that actions only affect visible
 * rows.
 */

export class Selection {
  /** @type {Set<string>} */
  selected = new Set();
  active = '';
  #anchor = '';
  #keys;

  /** @param {() => string[]} keys returns the keys of all rows in their order */
  constructor(keys) {
    this.#keys = keys;
  }

  /** Deselect rows that are not in the list any more; return whether there were any. */
  prune() {
    const before = this.selected.size;
    if (before) {
      const there = new Set(this.#keys());
      for (const key of this.selected) if (!there.has(key)) this.selected.delete(key);
    }
    return this.selected.size < before;
  }

  /** Make a row active without changing the selection. @param {string} key */
  activate(key) {
    this.active = key;
    if (!this.selected.size) this.#anchor = key;
  }

  /** @param {string} key @param {{range?: boolean, toggle?: boolean}} how */
  select(key, { range = false, toggle = false } = {}) {
    if (range && this.#anchor) {
      const keys = this.#keys();
      const [from, to] = [keys.indexOf(this.#anchor), keys.indexOf(key)].sort((a, b) => a - b);
      if (!toggle) this.selected.clear();
      for (const each of keys.slice(Math.max(0, from), to + 1)) this.selected.add(each);
    } else if (toggle) {
      if (!this.selected.size && this.active && this.active !== key) this.selected.add(this.active);
      if (!this.selected.delete(key)) this.selected.add(key);
      this.#anchor = key;
    } else {
      this.selected.clear();
      this.#anchor = key;
    }
    this.active = key;
  }

  /** Move up or down; stop at the ends. @param {number} steps @param {boolean} range */
  move(steps, range) {
    const keys = this.#keys();
    const at = keys.indexOf(this.active);
    const key = keys[Math.min(Math.max(0, at + steps), keys.length - 1)];
    if (key !== undefined) this.select(key, { range });
  }

  selectAll() {
    this.selected = new Set(this.#keys());
  }

  clearSelection() {
    this.selected.clear();
    this.#anchor = this.active;
  }
}
