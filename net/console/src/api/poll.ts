// Polling with little load on the broker: one request per poll at a time, none while the tab is
// hidden, and longer intervals when responses are slow.
import { useEffect, useRef, useState } from "preact/hooks";
import { now } from "../lib/clock";
import { Store } from "../lib/store";
import { ApiError, send, takePrefetchedResponse, type ApiRequest } from "./client";

/** After an error, `data` is still the last successful response. */
export type Polled<T> = { data?: T; receivedAt?: number; error?: ApiError };

/** A window that ends now, or a fixed one in milliseconds since the epoch. */
export type TimeRange = { lastSeconds: number; wholeMinutes?: boolean } | { from: number; to?: number };

export type PollOptions<T> = {
  /** 0 sends the request once. */
  intervalMs: number;
  /** Makes the request a POST. */
  body?: unknown;
  exact?: boolean;
  acceptStatus?: number;
  /** Sent as `from` and `to`. */
  range?: TimeRange;
  /** Marks the page's main request, which the user can copy. */
  primary?: boolean;
  /** The broker caches and rate-limits this response itself, so a slow one needs no backoff. */
  cachedByBroker?: boolean;
  /** Replaces the single request. The path is then only a cache key. */
  load?: (signal: AbortSignal) => Promise<T>;
  onData?: (data: T, requestedAt: number) => void;
};

/** Suspends polling, so that nothing on screen changes. */
export const frozen = new Store(false);
export const lastResponseAt = new Store(0);
export const primaryRequest = new Store<ApiRequest | null>(null);

/** Makes every active poll send its request now. */
export const refreshAll = () => void dispatchEvent(new Event("refresh"));

/** The next request waits at least this many times as long as the last one took. */
const backoffFactor = 20;

// The latest responses, so that a page that is opened again renders at once.
const cache = new Map<string, { data: unknown; receivedAt: number }>();
const maxCacheEntries = 60;

const cacheKey = (path: string | null, body?: unknown, range?: TimeRange) =>
  JSON.stringify([path, body, range]);
const cached = <T>(key: string) => cache.get(key) as Polled<T> | undefined;
export const cachedResponse = <T>(path: string) => cached<T>(cacheKey(path))?.data;

function remember(key: string, data: unknown) {
  cache.delete(key);
  cache.set(key, { data, receivedAt: Date.now() });
  if (cache.size > maxCacheEntries) cache.delete(cache.keys().next().value!);
  lastResponseAt.set(Date.now());
}

function withRange(path: string, range: TimeRange | undefined) {
  if (!range) return path;
  const encode = (ms: number) => encodeURIComponent(new Date(ms).toISOString());
  const prefix = `${path}${path.includes("?") ? "&" : "?"}from=`;
  if ("from" in range) return prefix + encode(range.from) + (range.to ? `&to=${encode(range.to)}` : "");
  const from = now() - range.lastSeconds * 1000;
  return prefix + encode(range.wholeMinutes ? from - (from % 60_000) : from);
}

/** Polls `path` while the component is mounted. A null path sends nothing. */
export function usePoll<T>(path: string | null, options: PollOptions<T>): Polled<T> {
  const key = cacheKey(path, options.body, options.range);
  const prefetched = useRef<{ data: T; requestedAt: number } | null>(null);
  const [state, setState] = useState<Polled<T> & { key: string }>(() => {
    prefetched.current = takePrefetchedResponse<T>(path);
    return prefetched.current ? { key, data: prefetched.current.data, receivedAt: Date.now() } : { key: "" };
  });

  useEffect(() => {
    if (path === null) return;
    const { intervalMs, body, exact, acceptStatus } = options;
    const controller = new AbortController();
    const { signal } = controller;
    let timer = 0;
    let inFlight = false;
    let refreshQueued = false;

    const nextRequest = () => {
      const request = {
        method: body === undefined ? "GET" : "POST",
        path: withRange(path, options.range),
        body,
      };
      if (options.primary) primaryRequest.set(request);
      return request;
    };
    const accept = (data: T, requestedAt: number) => {
      options.onData?.(data, requestedAt);
      remember(key, data);
    };
    const schedule = (delayMs: number) => {
      if (intervalMs) timer = window.setTimeout(() => poll(), delayMs);
    };
    const poll = async (forced = false) => {
      clearTimeout(timer);
      // A response that is in flight may predate the change that caused the refresh.
      refreshQueued ||= forced && inFlight;
      if (document.hidden || inFlight || (frozen.value && !forced && cache.has(key))) return;
      const request = nextRequest();
      const requestedAt = Date.now();
      let delayMs = intervalMs;
      inFlight = true;
      try {
        const data = await (options.load?.(signal) ?? send<T>(request, { exact, acceptStatus, signal }));
        if (signal.aborted) return;
        accept(data, requestedAt);
        setState({ key, data, receivedAt: Date.now() });
      } catch (thrown) {
        if (signal.aborted) return;
        const error = thrown instanceof ApiError ? thrown : new ApiError(0, "console", String(thrown));
        setState(previous => ({ ...(previous.key === key ? previous : cached<T>(key)), key, error }));
        delayMs = Math.max(delayMs, error.retryAfterMs);
      }
      inFlight = false;
      if (refreshQueued) {
        refreshQueued = false;
        void poll(true);
      } else
        schedule(Math.max(delayMs, options.cachedByBroker ? 0 : backoffFactor * (Date.now() - requestedAt)));
    };

    if (prefetched.current) {
      nextRequest();
      accept(prefetched.current.data, prefetched.current.requestedAt);
      prefetched.current = null;
      schedule(intervalMs);
    } else void poll();
    document.addEventListener("visibilitychange", () => poll(), { signal });
    addEventListener("refresh", () => poll(true), { signal });
    const unsubscribe = frozen.subscribe(() => frozen.value || poll());
    return () => {
      controller.abort();
      clearTimeout(timer);
      unsubscribe();
    };
  }, [key]);

  return state.key === key ? state : { ...cached<T>(key) };
}
