// Requests as shell commands that are safe to paste, whatever names they contain.
import { hasToken, type ApiRequest } from "../api/client";
import { stringifyExact } from "./exact-json";
import { escapeInvisible, invisibleCharacters } from "./text";

const quote = (text: string) => `'${text.replace(/'/g, `'\\''`)}'`;

export function toCurl({ method, path, body }: ApiRequest) {
  const url = new URL(path, document.baseURI);
  url.hash = "";
  const words = ["curl"];
  if (method !== (body === undefined ? "GET" : "POST")) words.push(`-X ${method}`);
  if (hasToken()) words.push(`-H "Authorization: Bearer $QUEEN_TOKEN"`);
  words.push(quote(url.href.replace(/'/g, "%27")));
  if (body !== undefined) words.push(`-d ${quote(escapeInvisible(stringifyExact(body)))}`);
  return words.join(" ");
}

/** Several requests stop at the first that fails. */
export const toCurlSequence = (requests: ApiRequest[]) =>
  requests.map(request => toCurl(request) + (requests.length > 1 ? " --fail" : "")).join(" &&\n");

/**
 * The command names this broker, because the user's shell may point at another one.
 * Returns undefined if an argument contains characters that a terminal would interpret.
 */
export function toQueenctl(...args: string[]) {
  if (args.some(arg => arg.search(invisibleCharacters) >= 0)) return undefined;
  const { origin, pathname } = new URL(".", document.baseURI);
  const words = ["queenctl", "--server", origin + pathname.replace(/\/$/, ""), ...args];
  return words.map(word => (/^[\w./:@=-]+$/.test(word) ? word : quote(word))).join(" ");
}
