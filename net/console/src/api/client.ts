// HTTP requests to the broker that served this page. Paths are relative, so that the console
// works under any path prefix of a proxy.
import { tokenStorageKey, type Fetched } from "../boot-state";
import { parseExact, stringifyExact } from "../lib/exact-json";
import { Store } from "../lib/store";

export type ApiRequest = { method: string; path: string; body?: unknown };

/** An error response, or no response at all (status 0). */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
    readonly retryAfterMs = 0,
  ) {
    super(message);
  }

  get isNotFound() {
    return this.status === 404 && this.code !== "no_such_route";
  }

  /** A proxy got no response from the broker. Some use statuses from 520 on for that. */
  private get isGatewayFailure() {
    return this.status === 502 || this.status === 504 || this.status >= 520;
  }

  /** The request may or may not have taken effect. */
  get isOutcomeUnknown() {
    return this.status === 0 || this.status === 503 || this.isGatewayFailure;
  }
}

// -- authentication ------------------------------------------------------------

/** Set while the sign-in page is shown. It can be dismissed unless the broker requires a token. */
export const signInPrompt = new Store<{ required: boolean; reason: string } | null>(null);
const awaitingToken: (() => void)[] = [];

/** Only a renewal replaces it, so everything on this page belongs to one tenant. */
let pageToken = sessionStorage.getItem(tokenStorageKey);
export const hasToken = () => sessionStorage.getItem(tokenStorageKey) !== null;

/** Any claim may name the tenant, so all must be equal, except those that each issue changes. */
function isRenewal(token: string) {
  const claimsOf = (jwt: string) => {
    const claims = JSON.parse(atob(jwt.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
    return JSON.stringify({ ...claims, exp: 0, iat: 0, nbf: 0, jti: 0 });
  };
  try {
    return pageToken !== null && claimsOf(token) === claimsOf(pageToken);
  } catch {
    return false; // One of them is no JWT.
  }
}

/**
 * Verifies the token, and keeps it for this tab. A renewal resumes the requests that were waiting.
 * Any other token reloads the page, which discards them, the open dialog and all cached responses.
 */
export async function signIn(input: string) {
  const token = input.trim().replace(/^bearer\s+/i, "");
  if (!/^[!-~]+$/.test(token))
    throw new Error("A token has no spaces or special characters. Paste it again.");
  const fetched = await fetchText({ method: "GET", path: "auth/me" }, token, {});
  if (!fetched.response.ok) throw toApiError(fetched);
  sessionStorage.setItem(tokenStorageKey, token);
  if (!isRenewal(token)) return location.reload();
  pageToken = token;
  signInPrompt.set(null);
  for (const resume of awaitingToken.splice(0)) resume();
}

/** Reloads the page, which also discards all cached responses. */
export function signOut() {
  sessionStorage.removeItem(tokenStorageKey);
  location.reload();
}

// -- requests ------------------------------------------------------------------

export type RequestOptions = {
  /** Preserves number literals in the response. */
  exact?: boolean;
  idempotencyKey?: string;
  /** The value of Queen-Attempt, by which the broker rejects abandoned attempts. */
  attempt?: string;
  signal?: AbortSignal;
  /** An error status whose body is treated as a normal response. */
  acceptStatus?: number;
};

const maxPrefetchAgeMs = 10_000;

/** Hands out the boot script's request, at most once. */
function takePrefetch(path: string | null) {
  const { prefetch } = globalThis;
  if (prefetch?.path !== path || Date.now() - prefetch.startedAt > maxPrefetchAgeMs) return null;
  globalThis.prefetch = undefined;
  return prefetch;
}

/** The prefetched response for this path, if it has already arrived and succeeded. */
export function takePrefetchedResponse<T>(path: string | null): { data: T; requestedAt: number } | null {
  const prefetch = globalThis.prefetch?.result?.response.ok && takePrefetch(path);
  if (!prefetch) return null;
  try {
    return { data: JSON.parse(prefetch.result!.text), requestedAt: prefetch.startedAt };
  } catch {
    return null; // The regular request reports the error.
  }
}

async function fetchText(
  request: ApiRequest,
  token: string | null,
  options: RequestOptions,
): Promise<Fetched> {
  const headers: Record<string, string> = {};
  if (token) headers["Authorization"] = `Bearer ${token}`;
  if (options.idempotencyKey) headers["Idempotency-Key"] = options.idempotencyKey;
  if (options.attempt) headers["Queen-Attempt"] = options.attempt;
  const body = request.body === undefined ? undefined : stringifyExact(request.body);
  try {
    const prefetch = takePrefetch(request.path);
    if (prefetch) return await prefetch.promise;
    const { method, path } = request;
    const response = await fetch(path, { method, headers, body, signal: options.signal, cache: "no-store" });
    return { response, text: await response.text() };
  } catch (error) {
    if (options.signal?.aborted) throw error;
    throw new ApiError(0, "unreachable", "The broker is unreachable.");
  }
}

function toApiError({ response, text }: Fetched) {
  let body: { error?: string; detail?: string; code?: string; reason?: string } = {};
  try {
    body = JSON.parse(text) ?? {};
  } catch {
    // A proxy's error page: only the status is known.
  }
  return new ApiError(
    response.status,
    body.code ?? body.reason ?? "",
    body.detail || body.error || `HTTP ${response.status}`,
    Number(response.headers.get("Retry-After") ?? 0) * 1000,
  );
}

/** Sends a request. After a 401 it waits for the user to sign in, and then sends it again. */
export async function send<T>(request: ApiRequest, options: RequestOptions = {}): Promise<T> {
  for (;;) {
    const token = pageToken;
    const fetched = await fetchText(request, token, options);
    const { response, text } = fetched;
    if (response.status === 401) {
      if (token !== pageToken) continue; // The user signed in while the request was in flight.
      signInPrompt.set({ required: true, reason: token ? toApiError(fetched).message : "" });
      await new Promise<void>(resume => awaitingToken.push(resume));
      continue;
    }
    if (!response.ok && response.status !== options.acceptStatus) throw toApiError(fetched);
    if (!text) return null as T;
    try {
      return (options.exact ? parseExact(text) : JSON.parse(text)) as T;
    } catch {
      throw new ApiError(response.status, "no_json", "The response is not JSON; a proxy may have sent it.");
    }
  }
}

export const get = <T>(path: string, options?: RequestOptions) => send<T>({ method: "GET", path }, options);

/** Builds `api/v1/<segments>?<query>`, fully encoded. Null, undefined and "" are omitted. */
export function apiPath(
  segments: string[],
  query: Record<string, string | number | boolean | null | undefined> = {},
) {
  const encode = (text: string) => encodeURIComponent(text).replace(/'/g, "%27");
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== null && value !== undefined && value !== "")
    .map(([name, value]) => `${encode(name)}=${encode(String(value))}`);
  return `api/v1/${segments.map(encode).join("/")}${pairs.length ? `?${pairs.join("&")}` : ""}`;
}

export const postRequest = (segments: string[], body?: unknown): ApiRequest => ({
  method: "POST",
  path: apiPath(segments),
  body,
});

/** A version 4 UUID. `crypto.randomUUID` is unavailable without TLS. */
export function randomUuid() {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  bytes[6] = (bytes[6] & 15) | 64;
  bytes[8] = (bytes[8] & 63) | 128;
  const hex = [...bytes].map(byte => byte.toString(16).padStart(2, "0")).join("");
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
