// The shop's responses, extended by workflow runs, jobs, an entity and outboxes.
import { shopResponses } from "./fixtures.mjs";

export function viewResponses(now) {
  const shop = shopResponses(now);
  const ago = seconds => now - seconds * 1000;
  const time = seconds => new Date(ago(seconds)).toISOString();
  const error = code => ({ code, message: "declined", name: "CardError", stack: "at charge\nat run" });
  const attempts = [{ at: ago(70), ms: 20, error: error("step_failed") }];
  const record = (status, fields) => ({
    format: 2,
    uid: "u",
    status,
    version: 3,
    parent: null,
    pending: {},
    pages: 0,
    tail: [{ start: true, at: ago(90), value: { order: 7 } }],
    error: null,
    startedAt: ago(90),
    endedAt: null,
    ...fields,
  });
  const relay = { format: 1, host: "relay-1", rowsPerSecond: 5, selectMs: 2, heldQueues: [] };
  const store = {
    "wf.pay": {
      waiting: record("running", {
        uid: "u.2",
        pages: 7,
        progress: { step: 2 },
        tail: [
          { op: "run:charge#2", at: ago(60), ms: 40, value: 5, attempts },
          { op: "run:mail#1", at: ago(55), error: error("step_failed") },
          { signal: "approve", at: ago(50), stored: { ref: "r", chunks: 2, bytes: 50_000 } },
          { retry: ["run:mail#1"], at: ago(45) },
          { cancel: true, at: ago(40) },
        ],
        cancelling: true,
        pending: {
          "receive:ship|refund#1": { since: ago(30), until: ago(-600) },
          "sleep:grace#1": { since: ago(20), until: ago(59) },
          "child:pay#1": { since: ago(10), child: "done" },
        },
      }),
      retrying: record("running", {
        pending: { "run:a#1": { since: ago(80), until: ago(-5), failures: 1, ...attempts[0], attempts } },
      }),
      overdue: record("running", { pending: { "sleep:a#1": { since: ago(80), until: ago(61) } } }),
      blocked: record("blocked", { error: error("mismatch") }),
      failed: record("failed", { error: error("step_failed"), endedAt: ago(5) }),
      done: record("completed", { value: 42, parent: { workflow: "pay", id: "waiting" }, endedAt: ago(4) }),
      stopped: record("cancelled", { error: error("terminated"), endedAt: ago(3) }),
      stalled: record("queued", { tail: [], startAt: ago(-60) }),
      early: record("unstarted", { tail: [] }),
      foreign: { format: 9 },
    },
    "wf.pay.index": {
      "open/3/waiting": { startedAt: ago(90) },
      "blocked/blocked": { at: ago(6), error: error("mismatch") },
      "failed/failed": { at: ago(5), error: error("step_failed") },
    },
    "wf.pay.journal": { "u.2/6": [{ op: "sleep:nap#1", at: ago(80) }] },
    "wf.pay.restarts": { "u/1": { number: 1, uid: "u", entries: [{ signal: "old", at: ago(99) }] } },
    "wf.pay.values": { "u.2/r/0": btoa('{"large":'), "u.2/r/1": btoa("1.50}") },
    "queen-outbox": {
      "good/status": { ...relay, oldestAgeSeconds: 1, rejectedRows: 0 },
      "good/checkpoint": {},
      "held/status": {
        ...relay,
        oldestAgeSeconds: 90,
        rejectedRows: 2,
        heldQueues: [{ queue: "orders", reason: "full" }],
        heldQueueCount: 3,
        lastError: { message: "refused", at: time(8) },
      },
      "newer/status": { ...relay, format: 2 },
    },
  };
  const keyRow = (namespace, key) => ({
    key,
    value: store[namespace]?.[key],
    version: 7,
    updatedAt: time(2),
  });
  const job = (status, fields) => {
    const progress = { status, consumerGroup: "sender", attempts: 2, retryCount: 1, ...fields };
    const message = { createdAt: time(30), payloadAvailable: true, data: { to: "a" }, headers: { h: "1" } };
    return { ...progress, ...message, id: status, queue: "mail.welcome", name: status, groups: [progress] };
  };
  const jobs = [
    job("retrying", { error: "bounced", nextAttemptAt: time(-9) }),
    job("running", { worker: "mailer-1", leaseExpiresAt: time(-20) }),
    job("dead", { error: "delivery limit", finishedAt: time(3) }),
    job("waiting", { attempts: 0, consumerGroup: "shipping" }),
  ];
  const letter = {
    ...shop["GET /api/v1/dlq"]({ query: {} }).messages[0],
    queue: "wf.pay",
    partition: "stalled",
    consumerGroup: "workflow",
    errorMessage: "delivery limit",
  };
  return {
    ...shop,
    ...Object.fromEntries(jobs.map(row => [`GET /api/v1/jobs/mail.welcome/${row.name}`, row])),
    "GET /api/v1/jobs/mail.welcome": ({ query }) => ({
      jobs: query.after ? jobs : [],
      nextAfter: query.after ? "second" : "first",
      counts: { waiting: 4, running: 3, retrying: 1, dead: 2 },
    }),
    "GET /api/v1/resources/queues": ({ query }) =>
      query.q === "wf." ? { queues: [{ name: "wf.pay" }] } : shop["GET /api/v1/resources/queues"],
    "GET /api/v1/kv/*": ({ path }) => {
      const [namespace, ...key] = path.split("/").slice(4);
      const row = keyRow(namespace, key.join("/"));
      return { ...row, found: row.value !== undefined };
    },
    "POST /api/v1/resources/kv/list": request => {
      const { namespace, prefix = "" } = request.body;
      if (!store[namespace]) return shop["POST /api/v1/resources/kv/list"](request);
      const keys = Object.keys(store[namespace]).filter(key => key.startsWith(prefix));
      return { rows: keys.map(key => keyRow(namespace, key)), nextAfter: null };
    },
    "POST /api/v1/kv/watch": () => new Promise(() => {}),
    "GET /api/v1/timers/reports": shop["GET /api/v1/timers"],
    "POST /api/v1/consumer-groups/*": { again: 410, skipped: 3 },
    "POST /api/v1/fetch": {
      entries: [{ records: [{ transactionId: "order-981" }], highWatermark: 1204, logStartOffset: 1100 }],
    },
    "GET /api/v1/timers/wf.pay/u:retry": { deliverAt: time(-120) },
    "GET /api/v1/dlq": request => {
      const { queue, partition = "stalled" } = request.query;
      if (queue === "payments" && request.query.payload === "false" && request.query.from)
        return { ...shop["GET /api/v1/dlq"]({ query: {} }), total: 60 };
      if (queue !== "wf.pay") return shop["GET /api/v1/dlq"](request);
      return partition === "stalled" ? { messages: [letter], total: 1 } : { messages: [], total: 0 };
    },
    "GET /api/v1/entities/*": ({ path }) => ({
      name: path.split("/").at(-1),
      keys: [
        { ...keyRow("wf.pay", "stalled"), namespace: "wf.pay" },
        { key: "cart", namespace: "shop", value: [1], updatedAt: time(9) },
      ],
      deadLetters: [letter],
      backlog: [{ ...letter, pending: 2, deliveries: 4, state: "leased", worker: "w-1", lastError: "slow" }],
      timers: shop["GET /api/v1/timers"].rows.slice(0, 1),
      messages: shop["GET /api/v1/messages"]({ query: {} }).messages.slice(0, 1),
      incomplete: [{ list: "deadLetters", source: "orders" }],
    }),
  };
}
