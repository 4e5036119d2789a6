// @ts-check
/**
 * Templates that cannot turn data into markup.
 *
 * `html` is markup with slots, `render` shows it in an element and later updates only what differs,
 * `each` draws lists by key. Only the fixed parts of a template, which are written in our own source,
 * are ever parsed as HTML. A slot's value is set as text, attribute, property or listener.
 *
 * A slot can be between tags, or a whole attribute, or a part of one. Attributes whose names begin
 * with `@` are listeners, with `.` properties, with `?` boolean attributes; `style:NAME` is a style.
 */

/** @typedef {{place: number, name: string, between: string[], first: number}} Bound */
/** @typedef {{content: DocumentFragment, bound: Bound[], slots: {place: number, at: number}[]}} Plan */

const MARKER = 'hole-';
const factory = /** @type {any} */ (window).trustedTypes;
const policy = factory
  ? factory.createPolicy('template', { createHTML: (/** @type {string} */ text) => text })
  : { createHTML: (/** @type {string} */ text) => text };
/** @type {WeakMap<TemplateStringsArray, Plan>} */
const compiled = new WeakMap();

/** Markup with the values of its slots. A class, so that no data can pass for it. */
class Template {
  /** @param {TemplateStringsArray} strings @param {unknown[]} values */
  constructor(strings, values) {
    this.strings = strings;
    this.values = values;
  }
}

/** What `each` returns. */
class List {
  /** @param {unknown[]} items @param {(item: any) => unknown} key @param {(item: any) => unknown} draw */
  constructor(items, key, draw) {
    this.items = items;
    this.key = key;
    this.draw = draw;
  }
}

/** @param {TemplateStringsArray} strings @param {unknown[]} values */
export const html = (strings, ...values) => new Template(strings, values);

/**
 * Return a list whose elements stay with their items when it is sorted.
 * @template T
 * @param {T[]} items @param {(item: T) => unknown} key @param {(item: T) => unknown} draw
 */
export const each = (items, key, draw) => new List(items, key, draw);

/** Show a value in an element, in place of the one before. @param {unknown} value @param {any} element */
export function render(value, element) {
  if (!element.shown) {
    const end = element.appendChild(document.createComment(''));
    element.shown = new Slot(end);
  }
  element.shown.fill(value);
}

/** @param {TemplateStringsArray} strings @returns {Plan} */
function compile(strings) {
  const cached = compiled.get(strings);
  if (cached) return cached;
  let text = '';
  strings.forEach((part, at) => {
    text += part;
    if (at === strings.length - 1) return;
    const inTag = text.lastIndexOf('<') > text.lastIndexOf('>');
    text += inTag ? `${MARKER}${at};` : `<!--${MARKER}${at}-->`;
  });
  const template = document.createElement('template');
  template.innerHTML = policy.createHTML(text.replace(/^\s*\n\s*|\s*\n\s*$/g, ''));
  /** @type {Plan} */
  const plan = { content: template.content, bound: [], slots: [] };
  const nodes = document.createTreeWalker(plan.content, 129); // elements and comments
  for (let place = 0; nodes.nextNode(); place++) {
    const node = nodes.currentNode;
    if (node instanceof Element) {
      for (const { name, value } of [...node.attributes]) {
        if (!value.includes(MARKER)) continue;
        const parts = value.split(/hole-(\d+);/);
        const between = parts.filter((_, index) => index % 2 === 0);
        plan.bound.push({ place, name, between, first: Number(parts[1]) });
        node.removeAttribute(name);
      }
    } else if (node.nodeValue?.startsWith(MARKER)) {
      plan.slots.push({ place, at: Number(node.nodeValue.slice(MARKER.length)) });
      node.nodeValue = '';
    }
  }
  compiled.set(strings, plan);
  return plan;
}

/** A template in the page: its slots, and the last value of each. */
class Instance {
  /** @param {Template} template */
  constructor({ strings }) {
    this.strings = strings;
    const plan = compile(strings);
    this.fragment = /** @type {DocumentFragment} */ (document.importNode(plan.content, true));
    /** @type {Node[]} */
    const nodes = [];
    const walker = document.createTreeWalker(this.fragment, 129);
    while (walker.nextNode()) nodes.push(walker.currentNode);
    this.bound = plan.bound.map((each) => new Attribute(/** @type {Element} */ (nodes[each.place]), each));
    this.slots = plan.slots.map(({ place, at }) => ({ at, slot: new Slot(nodes[place]) }));
  }

  /** @param {unknown[]} values */
  fill(values) {
    for (const { at, slot } of this.slots) slot.fill(values[at]);
    for (const attribute of this.bound) attribute.set(values); // after the slots: a select's value needs its options
  }
}

/** An attribute, property, style or listener with slots in it. */
class Attribute {
  /** @param {Element} element @param {Bound} bound */
  constructor(element, { name, between, first }) {
    this.element = element;
    this.kind = name.startsWith('style:') ? ':' : '@.?'.includes(name[0]) ? name[0] : '';
    this.name = this.kind === ':' ? name.slice(6) : name.slice(this.kind.length);
    this.between = between;
    this.first = first;
    /** @type {unknown} */
    this.last = undefined;
    if (this.kind === '@') element.addEventListener(this.name, this);
  }

  /** @param {Event} event */
  handleEvent(event) {
    if (typeof this.last === 'function') this.last.call(this.element, event);
  }

  /** @param {unknown[]} values */
  set(values) {
    const count = this.between.length - 1;
    let value = values[this.first];
    if (count > 1 || this.between[0] || this.between[1]) {
      value = this.between.reduce((text, part, at) => `${text}${values[this.first + at - 1] ?? ''}${part}`);
    }
    if (value === this.last) return;
    this.last = value;
    const element = /** @type {any} */ (this.element);
    if (this.kind === '.') element[this.name] = value;
    else if (this.kind === '?') element.toggleAttribute(this.name, Boolean(value));
    else if (this.kind === ':') element.style.setProperty(this.name, value ?? null);
    else if (this.kind === '' && (value === null || value === undefined || value === false)) {
      element.removeAttribute(this.name);
    } else if (this.kind === '') element.setAttribute(this.name, String(value));
  }
}

/** A place between tags; its content lies between `start` and `end`. */
class Slot {
  /** @param {Node} end */
  constructor(end) {
    this.end = end;
    this.start = /** @type {Node} */ (end.parentNode).insertBefore(document.createTextNode(''), end);
    /** @type {Text | null} */
    this.text = null;
    /** @type {Instance | null} */
    this.instance = null;
    /** @type {Map<unknown, Slot> | null} */
    this.items = null;
    /** @type {unknown} */
    this.last = undefined;
  }

  /** @param {any} value */
  fill(value) {
    if (value instanceof Template) this.#fillTemplate(value);
    else if (value instanceof List) this.#fillList(value.items, value.key, value.draw);
    else if (Array.isArray(value)) this.#fillList(value, null, (item) => item);
    else if (value === this.last && !this.instance && !this.items) return;
    else if (value instanceof Node) this.#clear().#insert(value);
    else this.#fillText(value === null || value === undefined || value === false ? '' : String(value));
    this.last = value;
  }

  /** @param {string} text */
  #fillText(text) {
    if (this.text) {
      this.text.data = text;
      return;
    }
    const node = document.createTextNode(text);
    this.#clear().#insert(node);
    this.text = node;
  }

  /** @param {Template} template */
  #fillTemplate(template) {
    if (this.instance?.strings === template.strings) {
      this.instance.fill(template.values);
      return;
    }
    this.#clear();
    this.instance = new Instance(template);
    this.instance.fill(template.values);
    this.#insert(this.instance.fragment);
  }

  /** @param {any[]} values @param {((item: any) => unknown) | null} key @param {(item: any) => unknown} draw */
  #fillList(values, key, draw) {
    if (!this.items) this.#clear();
    const before = this.items ?? new Map();
    const keys = values.map((value, at) => (key ? key(value) : at));
    const wanted = new Set(keys);
    for (const [name, slot] of before) if (!wanted.has(name)) slot.#remove();
    const parent = /** @type {Node} */ (this.end.parentNode);
    /** @type {Map<unknown, Slot>} */
    const items = new Map();
    let next = /** @type {Node} */ (this.start.nextSibling);
    values.forEach((value, at) => {
      let slot = before.get(keys[at]);
      if (!slot) slot = new Slot(parent.insertBefore(document.createComment(''), next));
      else if (slot.start !== next) slot.#moveBefore(next);
      next = /** @type {Node} */ (slot.end.nextSibling);
      items.set(keys[at], slot);
      slot.fill(draw(value));
    });
    this.items = items;
  }

  /** @param {Node} node */
  #insert(node) {
    /** @type {Node} */ (this.end.parentNode).insertBefore(node, this.end);
  }

  #clear() {
    while (this.start.nextSibling !== this.end) /** @type {ChildNode} */ (this.start.nextSibling).remove();
    this.text = this.instance = this.items = null;
    return this;
  }

  /** @param {Node} place */
  #moveBefore(place) {
    const parent = /** @type {Node} */ (place.parentNode);
    for (let node = /** @type {Node} */ (this.start), next; ; node = /** @type {Node} */ (next)) {
      next = node.nextSibling;
      parent.insertBefore(node, place);
      if (node === this.end) return;
    }
  }

  #remove() {
    this.#clear();
    /** @type {ChildNode} */ (this.start).remove();
    /** @type {ChildNode} */ (this.end).remove();
  }
}

/** Return a sentence of the farm, with what stands between backticks as code; other values as they are. @param {unknown} text */
export const withCode = (text) =>
  typeof text !== 'string' ? text : text.split(/`([^`]+)`/).map((part, at) => (at % 2 ? html`<code>${part}</code>` : part));
