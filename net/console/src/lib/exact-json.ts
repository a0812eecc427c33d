// JSON that preserves number literals. JSON.parse rounds 73314510714175488 and turns 1299.90
// into 1299.9. It also sorts members with numeric names, whose order matters to other languages.

/** A number literal that does not survive conversion to a double. */
export class ExactNumber {
  constructor(readonly literal: string) {}
}

// Random, so that no payload contains it.
const marker = `number ${Math.random()}`;
// Strings are matched so that digits inside them are skipped.
const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"(?:\s*:)?|-?\d[\d.eE+-]*/g;
const namePrefix = `name ${Math.random()} `;
/** For each parsed object with numeric names, its names in their original order. */
const memberOrder = new WeakMap<object, string[]>();

function mark(token: string): string {
  if (/^"\d+"\s*:$/.test(token)) return `"${namePrefix}${token.slice(1)}`;
  return token[0] === '"' || String(Number(token)) === token ? token : `{"${marker}":"${token}"}`;
}

function unmark(value: Record<string, unknown>): unknown {
  if (marker in value) return new ExactNumber(value[marker] as string);
  if (!Object.keys(value).some(name => name.startsWith(namePrefix))) return value;
  const members = new Map(Object.entries(value).map(([name, item]) => [name.replace(namePrefix, ""), item]));
  const object = Object.fromEntries(members);
  memberOrder.set(object, [...members.keys()]);
  return object;
}

function orderedEntries(value: object): [string, unknown][] {
  const places = memberOrder.get(value)?.map(name => [name, undefined] as const);
  return places
    ? [...new Map<string, unknown>([...places, ...Object.entries(value)])]
    : Object.entries(value);
}

/** Parses JSON from the broker. It does not validate number literals. */
export function parseExact(text: string): unknown {
  const marked = text.replace(stringOrNumber, mark);
  if (marked === text) return JSON.parse(text);
  return JSON.parse(marked, (_name, value) =>
    value !== null && typeof value === "object" && !Array.isArray(value) ? unmark(value) : value,
  );
}

/** Parses JSON that a user typed. Errors refer to positions in `text`. */
export function parseStrict(text: string): unknown {
  JSON.parse(text);
  return parseExact(text);
}

export function stringifyExact(value: unknown, indentStep = "", indent = ""): string {
  if (value instanceof ExactNumber) return value.literal;
  if (value === null || typeof value !== "object") return JSON.stringify(value) ?? "null";
  const inner = indent + indentStep;
  const lineBreak = (depth: string) => (indentStep ? `\n${depth}` : "");
  const members = Array.isArray(value)
    ? value.map(item => stringifyExact(item, indentStep, inner))
    : orderedEntries(value)
        .filter(([, item]) => item !== undefined)
        .map(
          ([name, item]) =>
            JSON.stringify(name) + (indentStep ? ": " : ":") + stringifyExact(item, indentStep, inner),
        );
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  if (!members.length) return open + close;
  return open + members.map(member => lineBreak(inner) + member).join(",") + lineBreak(indent) + close;
}
