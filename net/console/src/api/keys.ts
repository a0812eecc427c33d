// Lists keys like a directory, and watches them for changes.
import { useEffect } from "preact/hooks";
import { sleep } from "../lib/clock";
import { ApiError, apiPath, get, postRequest, send, type RequestOptions } from "./client";
import { refreshAll } from "./poll";
import type { KeyRow, ResponseOf } from "./types";

/** A key, or a folder of keys that share a prefix ending in "/". */
export type KeyEntry = { name: string; row?: KeyRow; folder?: { keys: number; partial: boolean } };

const maxPages = 20;
const pageSize = 500;
/** Sorts after every other character. */
const lastCodePoint = "\u{10ffff}";

/** The entries directly below a prefix. A folder of any size costs at most one page. */
export async function listDirectory(namespace: string, prefix: string, signal: AbortSignal) {
  const entries: KeyEntry[] = [];
  let after: string | undefined;
  for (let pages = 0; pages < maxPages; ++pages) {
    const request = postRequest(["resources", "kv", "list"], { namespace, prefix, limit: pageSize, after });
    const page = await send<ResponseOf<"listKeys">>(request, { exact: true, signal });
    for (const row of page.rows) {
      const folderName = row.key.slice(0, row.key.indexOf("/", prefix.length) + 1);
      const previous = entries.at(-1);
      if (!folderName) entries.push({ name: row.key, row });
      else if (previous?.folder && previous.name === folderName) ++previous.folder.keys;
      else entries.push({ name: folderName, folder: { keys: 1, partial: false } });
    }
    if (!page.truncated || page.nextAfter === null) return { entries, complete: true };
    const last = entries.at(-1);
    if (last?.folder) last.folder.partial = true;
    after = last?.folder ? last.name + lastCodePoint : page.nextAfter;
  }
  return { entries, complete: false };
}

/** Refreshes the page when a key below the prefix changes. It starts once `rows` are loaded. */
export function useKeyWatch(ns: string, prefix: string, rows: (KeyRow | undefined)[] | undefined) {
  useEffect(() => {
    if (!rows) return;
    const lifetime = new AbortController();
    let request = new AbortController();
    document.addEventListener("visibilitychange", () => document.hidden && request.abort(), {
      signal: lifetime.signal,
    });
    const watch = async () => {
      let after = Math.max(0, ...rows.map(row => row?.version ?? 0));
      for (; !lifetime.signal.aborted; await sleep(500)) {
        if (document.hidden) continue;
        request = new AbortController();
        try {
          const body = { ns, prefix, after, timeoutMs: 30_000 };
          const changes = await send<ResponseOf<"watchKeys">>(postRequest(["kv", "watch"], body), {
            signal: request.signal,
          });
          if (changes.rows.length) refreshAll();
          after = changes.next;
        } catch (error) {
          if (error instanceof ApiError && error.status === 400) return;
          await sleep(5000);
        }
      }
    };
    void watch();
    return () => {
      lifetime.abort();
      request.abort();
    };
  }, [ns, prefix, rows === undefined]);
}

/** The first `maxRows` keys with a prefix. */
export async function listKeys(
  filter: { namespace: string; prefix?: string; keysOnly?: boolean },
  maxRows: number,
  signal?: AbortSignal,
) {
  const rows: KeyRow[] = [];
  let after: string | null = null;
  do {
    const request = postRequest(["resources", "kv", "list"], {
      ...filter,
      after,
      limit: Math.min(1000, maxRows - rows.length),
    });
    const page: ResponseOf<"listKeys"> = await send(request, { exact: true, signal });
    rows.push(...page.rows);
    after = page.nextAfter;
  } while (after !== null && rows.length < maxRows);
  return { rows, complete: after === null };
}

/** Null if the key does not exist. Unlike `getMany`, this needs only the read-only role. */
export async function readKey(namespace: string, key: string, options: RequestOptions = {}) {
  const row = await get<ResponseOf<"getKey">>(apiPath(["kv", namespace, key]), options);
  return row.found ? row : null;
}
