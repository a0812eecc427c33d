// The console's HTTP client: errors, sign-in, paging and the broker's clock, without a browser or a broker.
import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { importSource } from "./modules.mjs";

const jwt = claims => `h.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.s`;
const tokenFor = (exp, tenant = "ä?>") => jwt({ sub: "anna", tenant, exp, jti: String(exp) });
const stored = new Map([["queen.token", tokenFor(1)]]);
const api = await importSource(
  ["api/client", "api/queries", "lib/clock"].map(name => `export * from "./src/${name}";`).join(""),
  { sessionStorage: { getItem: name => stored.get(name) ?? null, setItem: stored.set.bind(stored) } },
);

test("an error keeps its code, its detail and its Retry-After", async () => {
  for (const [status, body, expected] of [
    [429, '{"error":"e","detail":"d","code":"c"}', { code: "c", message: "d", retryAfterMs: 2000 }],
    [409, '{"error":"e","reason":"r"}', { code: "r", message: "e", isOutcomeUnknown: false }],
    [520, "<html>", { message: "HTTP 520", isOutcomeUnknown: true }],
    [404, '{"code":"no_such_route"}', { isNotFound: false }],
    [200, "<html>", { code: "no_json" }],
  ]) {
    globalThis.fetch = async () => new Response(body, { status, headers: { "Retry-After": "2" } });
    await assert.rejects(api.get("health"), expected);
  }
});

test("a path encodes its segments, and omits only empty parameters", () => {
  const query = { a: "", b: null, c: 0, d: false, e: "&" };
  assert.equal(api.apiPath(["a/b", "it's"], query), "api/v1/a%2Fb/it%27s?c=0&d=false&e=%26");
});

test("after a 401, a request waits for a renewed token, and is never sent with another tenant's", async () => {
  const [renewed, foreign] = [tokenFor(2), tokenFor(2, "other")];
  const accepted = [];
  globalThis.fetch = async (path, { headers }) => {
    const token = headers.Authorization.slice("Bearer ".length);
    if (![renewed, foreign, "opaque"].includes(token)) return Response.json({}, { status: 401 });
    if (path === "health") accepted.push(token);
    return Response.json({});
  };
  location.reload = mock.fn();
  const prompted = new Promise(resolve => api.signInPrompt.subscribe(resolve));
  const waiting = api.get("health");
  await prompted;
  assert.deepEqual(api.signInPrompt.value, { required: true, reason: "HTTP 401" });
  await assert.rejects(api.signIn("two words"), /no spaces/);
  await assert.rejects(api.signIn("bad"), { status: 401 });
  assert.equal(stored.get("queen.token"), tokenFor(1));
  for (const token of [foreign, "opaque"]) {
    await api.signIn(token);
    assert.equal(stored.get("queen.token"), token);
  }
  await api.signIn(` Bearer ${renewed} `);
  assert.equal(location.reload.mock.callCount(), 2);
  assert.deepEqual([await waiting, api.signInPrompt.value], [{}, null]);
  assert.deepEqual(accepted, [renewed]);
});

test("a role that may not pop reads the backlog from the group, beyond partitions without lag", async () => {
  const idle = { partition: "idle", offsetLag: 0 };
  const lagging = { partition: "p", offsetLag: 3, leaseActive: true };
  globalThis.fetch = async path => {
    if (path.includes("/pop/")) return Response.json({}, { status: 403 });
    const truncated = path.endsWith("limit=1000");
    return Response.json({ q: { truncated, partitions: truncated ? [idle] : [idle, lagging] } });
  };
  assert.deepEqual(await api.groupBacklog("q", "g"), [
    { queue: "q", partition: "p", partitionId: "p", pending: 3, state: "leased", until: null },
  ]);
});

test("a timer search follows at most 50 pages", async () => {
  globalThis.fetch = async after => Response.json({ rows: [after], nextAfter: after + 1 });
  const { rows, nextAfter } = await api.readTimerPages((after = 0) => after);
  assert.deepEqual([rows, nextAfter], [[...Array(50).keys()], 50]);
});

test("the clock follows the broker's, but ignores differences that latency explains", context => {
  context.mock.method(Date, "now", () => 0);
  const offsets = [900, 60_000, 61_500, 62_500].map(brokerMs => {
    api.syncClock(new Date(brokerMs).toISOString(), 0);
    return api.now();
  });
  assert.deepEqual(offsets, [0, 60_000, 60_000, 62_500]);
});

test("the boot script prefetches the page's list, which the first request takes", async () => {
  const events = new EventTarget();
  const fetched = [];
  const { promise: loaded, resolve: append } = Promise.withResolvers();
  const keyEvent = new Event("keydown");
  await importSource(`import "./src/boot";`, {
    sessionStorage: { getItem: () => "good", setItem: () => {} },
    localStorage: { getItem: () => "dark" },
    location: { hash: "#/alerts?mark=1" },
    document: {
      documentElement: { style: {} },
      createElement: () => ({}),
      getElementById: id => ({ textContent: id }),
      head: { append },
    },
    addEventListener: events.addEventListener.bind(events),
    removeEventListener: events.removeEventListener.bind(events),
    requestAnimationFrame: setImmediate,
    fetch: async (path, { headers }) => Response.json(fetched.push([path, headers.Authorization])),
  });
  assert.deepEqual(fetched, [["api/v1/needs", "Bearer good"]]);
  assert.equal(document.documentElement.style.colorScheme, "dark");
  events.dispatchEvent(keyEvent);
  assert.deepEqual(takeEarlyKeys(), [keyEvent]);
  events.dispatchEvent(keyEvent);
  assert.deepEqual(takeEarlyKeys(), []);
  events.dispatchEvent(new Event("DOMContentLoaded"));
  assert.deepEqual(await loaded, { textContent: "chunk-main" });
  globalThis.prefetch.startedAt = Infinity; // It never expires, however slow this machine is.
  const responses = [await api.get("health"), await api.get("api/v1/needs"), await api.get("api/v1/needs")];
  assert.deepEqual(responses, [2, 1, 3]);
});

test("a prefetched response is used only if it succeeded within the last 10 s", context => {
  context.mock.method(Date, "now", () => 10_000);
  for (const [startedAt, ok, expected] of [
    [0, true, { data: 5, requestedAt: 0 }],
    [-1, true, null],
    [0, false, null],
  ]) {
    globalThis.prefetch = { path: "a", startedAt, result: { response: { ok }, text: "5" } };
    assert.deepEqual(api.takePrefetchedResponse("a"), expected);
  }
});

test("every apostrophe in a path is encoded, and a UUID has version 4", context => {
  assert.equal(api.apiPath(["'a'"], { q: "'b'" }), "api/v1/%27a%27?q=%27b%27");
  for (const [byte, uuid] of [
    [0, "00000000-0000-4000-8000-000000000000"],
    [255, "ffffffff-ffff-4fff-bfff-ffffffffffff"],
  ]) {
    context.mock.method(crypto, "getRandomValues", bytes => bytes.fill(byte));
    assert.equal(api.randomUuid(), uuid);
    context.mock.reset();
  }
});

test("an abort keeps its error, and a request is repeated if the token changed in flight", async () => {
  globalThis.fetch = async (_, { signal }) => signal.throwIfAborted();
  await assert.rejects(api.get("health", { signal: AbortSignal.abort() }), { name: "AbortError" });
  globalThis.fetch = async (_, { headers }) => {
    if (headers.Authorization === `Bearer ${tokenFor(3)}`) return Response.json(1);
    await api.signIn(tokenFor(3));
    return Response.json(1, { status: 401 });
  };
  assert.equal(await api.get("health"), 1);
});

test("a backlog is read from the group only after a 403, and is cut at 1,000 partitions", async () => {
  globalThis.fetch = async path => Response.json({}, { status: path.includes("/pop/") ? 500 : 200 });
  await assert.rejects(api.groupBacklog("q", "g"), { status: 500 });
  const partitions = Array.from({ length: 1001 }, (_, index) => ({ partition: `p${index}`, offsetLag: 1 }));
  globalThis.fetch = async () => Response.json({ q: { partitions } });
  assert.equal((await api.groupPartitions("q", "g")).length, 1000);
  assert.deepEqual(await api.groupPartitions("q", "g", "p1"), [partitions[1]]);
  assert.equal((await api.groupPosition("q", "g", "p2")).partition, "p2");
  assert.deepEqual(
    [0, 1].map(attempts => api.recordedCursor({ totalConsumed: 0, attempts })),
    [undefined, 0],
  );
  globalThis.fetch = async () => Response.json({ queues: [{ name: "qq" }, { name: "q" }] });
  assert.deepEqual(await api.findQueue("q"), { name: "q" });
});

test("a group's lag is explained only by a lag alert about that group and queue", () => {
  const others = [
    { queue: "r" },
    { group: "h" },
    { rule: "dead-letters" },
    { rule: "queue-full" },
    { rule: "queue-filling" },
  ];
  const needs = [...others, { why: "own" }].map(fields => ({
    queue: "q",
    group: "g",
    rule: "stalled",
    why: "other",
    ...fields,
  }));
  assert.equal(api.lagExplanation({ needs }, "g", "q"), "own");
  assert.equal(api.isLagAlert({ ...needs.at(-1), group: null }, "q"), false);
});

test("the clock is set back too, from the middle of a request, and ignores an invalid time", context => {
  context.mock.method(Date, "now", () => 100_000);
  api.syncClock(new Date(50_000).toISOString(), 90_000);
  api.syncClock("never", 0);
  assert.equal(api.now(), 55_000);
  api.syncClock(new Date(100_000).toISOString(), 100_000);
});
