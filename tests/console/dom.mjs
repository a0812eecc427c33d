// A minimal DOM and manual timers, with which the whole console renders in Node. There is no layout.
import { setMaxListeners } from "node:events";

// Every component listens for route changes, and Node warns from the eleventh listener on.
setMaxListeners(0);

class Element {
  childNodes = [];
  parentNode = null;
  attributes = {};
  listeners = {};
  style = { setProperty() {} };
  clientWidth = 2000;
  clientHeight = 800;
  scrollTop = 0;

  constructor(localName, data) {
    Object.assign(this, { localName, data, nodeType: localName ? 1 : 3 });
  }
  get ownerDocument() {
    return globalThis.document;
  }
  get firstChild() {
    return this.childNodes[0] ?? null;
  }
  get nextSibling() {
    const siblings = this.parentNode?.childNodes ?? [];
    return siblings[siblings.indexOf(this) + 1] ?? null;
  }
  get textContent() {
    return String(this.data ?? this.childNodes.map(child => child.textContent).join(""));
  }
  insertBefore(child, next) {
    child.remove();
    this.childNodes.splice(next ? this.childNodes.indexOf(next) : this.childNodes.length, 0, child);
    child.parentNode = this;
  }
  removeChild(child) {
    child.remove();
  }
  remove() {
    this.parentNode?.childNodes.splice(this.parentNode.childNodes.indexOf(this), 1);
    this.parentNode = null;
  }
  setAttribute(name, value) {
    this.attributes[name] = value;
  }
  removeAttribute(name) {
    delete this.attributes[name];
  }
  addEventListener(type, listener) {
    this.listeners[type.toLowerCase()] = { type, listener };
  }
  removeEventListener(type) {
    delete this.listeners[type.toLowerCase()];
  }
  /** Calls this element's own listener. Events do not bubble. */
  fire(name, fields) {
    const { type, listener } = this.listeners[name];
    const event = { type, target: this, currentTarget: this, preventDefault() {}, stopPropagation() {} };
    listener.call(this, { ...event, ...fields });
  }
  /** Supports only `tag`, `.class` and `tag.class`. */
  querySelectorAll(selector) {
    const [tag, name] = selector.split(".");
    const matches = ({ localName, attributes }) =>
      (!tag || localName === tag) && (!name || attributes.class?.split(" ").includes(name));
    return this.childNodes.flatMap(child => [
      ...(matches(child) ? [child] : []),
      ...child.querySelectorAll(selector),
    ]);
  }
  querySelector(selector) {
    return this.querySelectorAll(selector)[0] ?? null;
  }
  getBoundingClientRect() {
    return { left: 0, right: this.clientWidth };
  }
  replaceChildren() {}
  scrollIntoView() {}
  showModal() {}
  close() {}
  focus() {}
  blur() {}
}

class Inert {
  observe() {}
  disconnect() {}
  setData() {}
  destroy() {}
}

const createStorage = (items = new Map()) => ({
  getItem: name => items.get(name) ?? null,
  setItem: (name, value) => items.set(name, value),
  removeItem: name => items.delete(name),
});

export const root = new Element("div");
const events = new EventTarget();
const timers = new Set();
/** Debounces and effects are due within this time, and polls are not. */
const maxSettleDelayMs = 250;

export const globals = {
  window: globalThis,
  document: Object.assign(new EventTarget(), {
    baseURI: "https://queen.test/",
    documentElement: new Element("html"),
    createElementNS: (_, name) => new Element(name),
    createElement: name => new Element(name),
    createTextNode: text => new Element(undefined, text),
    getElementById: () => root,
    querySelector: selector => root.querySelector(selector),
  }),
  location: { hash: "", protocol: "https:", host: "queen.test" },
  history: { replaceState: (_state, _title, hash) => (globalThis.location.hash = hash) },
  sessionStorage: createStorage(),
  localStorage: createStorage(),
  addEventListener: (type, listener, { signal } = {}) => {
    events.addEventListener(type, listener);
    // With Node's own `signal` option, the listener can remain after a garbage collection.
    signal?.addEventListener("abort", () => events.removeEventListener(type, listener));
  },
  removeEventListener: events.removeEventListener.bind(events),
  dispatchEvent: events.dispatchEvent.bind(events),
  HashChangeEvent: Event,
  HTMLElement: Element,
  ResizeObserver: Inert,
  Plot: Inert,
  innerHeight: 240, // Six rows of each table.
  matchMedia: () => new EventTarget(),
  takeEarlyKeys: () => [],
  setInterval: () => 0,
  setTimeout: (callback, delayMs = 0) => {
    const timer = { callback, delayMs };
    timers.add(timer);
    return timer;
  },
  clearTimeout: timer => timers.delete(timer),
};

/** Runs promises and timers until only long timers remain. The first round runs those up to `elapsedMs`. */
export async function settle(elapsedMs = maxSettleDelayMs) {
  for (; ; elapsedMs = maxSettleDelayMs) {
    await new Promise(setImmediate);
    const due = [...timers].filter(({ delayMs }) => delayMs <= elapsedMs);
    if (!due.length) return;
    for (const timer of due) if (timers.delete(timer)) timer.callback();
  }
}

const blocks = /^(div|p|h\d|li|section|figure|nav|pre|footer|label|details)$/;

function describe(element) {
  const { localName, attributes, childNodes } = element;
  if (!localName) return element.textContent;
  if (attributes.role === "img") return `(${attributes["aria-label"]})`;
  if (attributes.class === "icon") return "";
  if (/^meter\b/.test(attributes.class))
    return ` (${Math.round(parseFloat(childNodes[0].style.width))}% ${attributes.class}) `;
  const text = childNodes.map(describe).join("");
  const tone = /\b(ok|info|warning|critical)\b/.exec(attributes.class)?.[0];
  const isOn = ["aria-pressed", "aria-sort", "aria-current", "checked"].some(
    name => attributes[name] && attributes[name] !== "false",
  );
  const content = `${tone && text ? `{${tone}}` : ""}${text}${isOn ? "*" : ""}`;
  if (localName === "a") return ` [${content}](${attributes.href}) `;
  if (localName === "button") return ` <${content}${attributes.disabled ? ", disabled" : ""}> `;
  if (/^(input|textarea)$/.test(localName)) return ` _${attributes.value ?? element.value ?? content}_ `;
  if (/^(gridcell|columnheader)$/.test(attributes.role) || /^(dt|option)$/.test(localName))
    return `${content} | `;
  return blocks.test(localName) ? `\n${content}\n` : localName === "small" ? ` ${content} ` : content;
}

/** Lines of text, with `[links](url)`, `<buttons>`, `_inputs_`, `{tones}`, `(charts)` and `selected*`. */
export const outline = element =>
  describe(element)
    .split("\n")
    .map(line => line.replace(/\s+/g, " ").trim())
    .filter(Boolean);
