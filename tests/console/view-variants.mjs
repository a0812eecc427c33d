// Changes to the default responses that take each page to its empty states and its thresholds.

/** Merges `patch` into `value`. A function maps the value, and an object can address an array's items. */
function merge(value, patch) {
  if (typeof patch === "function") return patch(value);
  if (!value || !patch || typeof patch !== "object" || Array.isArray(patch)) return patch;
  const merged = Array.isArray(value) ? [...value] : { ...value };
  for (const [name, change] of Object.entries(patch)) merged[name] = merge(value[name], change);
  return merged;
}

/** One copy of the first row for each patch. */
const rows =
  (...patches) =>
  ([first]) =>
    patches.map(patch => merge(first, patch));
/** `count` copies of the first row, which differ in `field`. */
const copies =
  (count, field) =>
  ([first]) =>
    Array.from({ length: count }, (_, index) => ({ ...first, [field]: `n${index}` }));

/** By page and state, the responses to override. */
export function viewVariants(defaults, now) {
  const ago = seconds => new Date(now - seconds * 1000).toISOString();
  const api = patches =>
    Object.fromEntries(
      Object.entries(patches).map(([path, patch]) => {
        const route = ["GET", "POST"].map(method => `${method} /api/v1/${path}`).find(key => defaults[key]);
        const base = defaults[route];
        return [route, request => merge(typeof base === "function" ? base(request) : base, patch)];
      }),
    );
  const notFound = () => ({ status: 404, body: { error: "It failed.", code: "not_found" } });
  const queue = patch => ({ "resources/queues": { queues: rows(patch) } });
  const record = patch => ({ "kv/*": row => (row.key === "overdue" ? merge(row, { value: patch }) : row) });
  const mailbox = patch => ({ "entities/*": { backlog: { 0: { partition: "overdue", ...patch } } } });
  const pendingUntil = seconds => record({ pending: { "sleep:a#1": { until: now - seconds * 1000 } } });
  const disk = usedPct => ({ host: { disk: { usedPct } } });
  const noAlerts = { needs: { needs: [], total: 0 } };
  const noBottleneck = { topology: { bottleneck: null } };
  const stored = storedBytes => ({ name: `q${storedBytes}`, storedBytes, options: { maxStoredBytes: 1000 } });
  const lastSeen = (seconds, fields) => ({ name: `w${seconds}`, lastSeenAt: ago(seconds), ...fields });
  const pages = {
    "": {
      "no leader, no lag and more alerts than fit": {
        "raft/members": { leaderId: null },
        "resources/overview": { lag: { messages: 0 } },
        needs: { needs: copies(4, "title"), total: 4 },
        "analytics/commit-latency": { series: { 59: { commits: 0 } } },
        topology: {
          queues: rows({ pushedPerSecond: 0 }),
          groups: rows({ lag: 0 }, { group: "a", lag: 1, lagSeconds: 1 }, { group: "b", lagSeconds: 0.9 }),
        },
      },
    },
    alerts: {
      "more alerts than listed, and events of groups": {
        needs: { total: 4, nodesMissing: [2, 3] },
        events: { events: rows({ kind: "flow", group: "g" }, { group: "g", text: "", node: 2 }) },
      },
      "no events": { events: { events: [] } },
    },
    pipeline: {
      "no bottleneck, but an alert": noBottleneck,
      "two alerts": { ...noBottleneck, needs: { needs: copies(2, "id") } },
      "no alert": { ...noBottleneck, ...noAlerts },
      "unlisted alerts": { ...noBottleneck, needs: { needs: [] } },
      "a limited, paused and idle group": {
        topology: {
          truncated: true,
          bottleneck: { limit: "rate" },
          groups: { 0: { paused: true, approximate: true, lag: 0 } },
          queues: { 0: { approximate: true, deadLetters: 1 } },
        },
      },
      "too many queues and no groups": { topology: { queues: copies(251, "name"), groups: [] } },
      "no queues": { topology: { queues: [] } },
    },
    queues: {
      "size limits": { "resources/queues": { queues: rows(...[5, 799, 800, 999, 1000].map(stored)) } },
      "no queues": { "resources/queues": { queues: [] } },
    },
    "queue?name=orders": {
      "no alert": noAlerts,
      "the most groups with details": { ...noAlerts, "consumer-groups": copies(12, "name") },
      "one more group": { ...noAlerts, "consumer-groups": copies(13, "name") },
      "no groups, and full": {
        "consumer-groups": [],
        ...queue({ ...stored(1000), name: "orders", deadLetter: 1 }),
        needs: { needs: { 1: { queue: "orders", rule: "queue-full" } } },
      },
      "almost full": { "consumer-groups": [], ...queue({ ...stored(999), name: "orders" }) },
    },
    "queue?name=orders&tab=partitions": {
      "a full list": { "resources/partitions": { partitions: copies(1000, "id") } },
      "no partitions of jobs": {
        "resources/partitions": { partitions: [] },
        ...queue({ options: { unordered: true } }),
      },
    },
    "queue?name=mail.welcome": {
      "one page of estimates": {
        "jobs/mail.welcome": page => ({
          ...page,
          jobs: [],
          nextAfter: null,
          approximate: true,
          counts: { retrying: 0 },
        }),
      },
      "only empty pages": { "jobs/mail.welcome": { jobs: [] } },
    },
    groups: {
      "each state": {
        "consumer-groups": rows(
          { paused: true, partitionCursors: 99_999 },
          { name: "a", state: "Dead", partitionCursors: 100_000 },
          { name: "b", partitionCursors: 1 },
        ),
      },
      "no groups": { "consumer-groups": [] },
    },
    "group?name=shipping&queue=orders": {
      "a filtered, paused and held group": {
        "consumer-groups": {
          1: {
            paused: true,
            filtered: true,
            where: "a = 1",
            conflation: true,
            subscriptionMode: "new",
            totalLag: 0,
          },
        },
        "consumer-groups/shipping/queues/orders/flow": {
          heldBy: "rate limit",
          until: ago(-5),
          keys: copies(10, "key"),
          flow: { concurrency: null, rate: null, keySeparator: null, keys: () => ({}) },
        },
        "pop/queue/*": { partitions: copies(1, "partition") },
        workers: { workers: [] },
      },
      "no pop yet, and many keys": {
        "consumer-groups": [],
        "consumer-groups/shipping/queues/orders/flow": { keys: copies(100, "key") },
      },
      "no such group": {
        "consumer-groups": [],
        "consumer-groups/shipping/queues/orders/flow": { flow: null },
      },
    },
    workers: {
      "each state": {
        workers: {
          total: 7,
          workers: rows(
            lastSeen(60, { leases: 0 }),
            lastSeen(59, { failedPerSecond: 10 }),
            lastSeen(1, { failedPerSecond: 9.9, poppedPerSecond: 0 }),
            lastSeen(2, { leases: 0, poppedPerSecond: 0.5 }),
            lastSeen(3, { leases: 0, poppedPerSecond: 0, name: null, address: null }),
            lastSeen(4, { olderSdk: true }),
          ),
        },
      },
      "no workers": { workers: { workers: [], total: 0 } },
    },
    messages: {
      "a full list of encrypted messages": {
        messages: {
          messages: all =>
            copies(
              200,
              "offset",
            )([
              {
                ...all[0],
                payloadAvailable: false,
                status: "dead_letter",
                data: { "a b": 1, a: [1], b: { c: { d: { e: { f: 1 } } } } },
              },
            ]),
        },
      },
      "no messages": { messages: { messages: [] } },
    },
    "message?queue=orders&partition=customer-42&in=17&id=order-981": {
      "a pending replay": {
        "messages/*": {
          transactionId: "dlq:1",
          producerSub: null,
          headers: null,
          consumerGroups: rows({ leaseExpiresAt: null }),
        },
        "traces/*": { traces: { 0: { data: null, createdAt: ago(9999) } } },
      },
      "an erased message": { "messages/*": notFound, "traces/*": notFound, dlq: notFound },
    },
    "partition?queue=orders&name=customer-42": {
      "a leased job": {
        "pop/queue/*": { partitions: all => all.map(row => ({ ...row, state: "leased" })) },
        ...queue({ options: { unordered: true } }),
      },
      "older messages only": {
        "pop/queue/*": { partitions: all => all.map(row => ({ ...row, state: "older" })) },
        fetch: { entries: { 0: { logStartOffset: 1204 } } },
        messages: { messages: [] },
      },
      "a removed partition": {
        fetch: { entries: [{ error: "UNKNOWN_TOPIC_OR_PARTITION" }] },
        ...queue({ options: { idlePartitionSeconds: 1 } }),
      },
    },
    dead: {
      "the most queues": {
        "resources/queues": { queues: all => [all[1], ...copies(19, "name")([{ deadLetter: 1 }])] },
      },
      "one more queue": {
        "resources/queues": { queues: all => [...copies(20, "name")([{ deadLetter: 1 }]), all[1]] },
      },
      "no dead letters": queue({}),
    },
    "letters?queue=payments&signature=": {
      "a complete list": { dlq: { messages: rows({ errorMessage: "" }), total: 1 } },
      "no dead letters": { dlq: { messages: [], total: 0 } },
    },
    "job?queue=mail.welcome&name=waiting": {
      "an encrypted, scheduled job": {
        "jobs/mail.welcome/waiting": {
          status: "scheduled",
          groups: [],
          payloadAvailable: false,
          headers: null,
        },
      },
      "a paused group": { "pop/queue/*": { partitions: [{ state: "paused" }] } },
      "a ready job": { "pop/queue/*": { partitions: [{ state: "ready" }] } },
    },
    timers: {
      "due timers and more pages": {
        timers: {
          nextAfter: "a",
          rows: rows(...[0, 60, 61].map(seconds => ({ timerKey: `t${seconds}`, deliverAt: ago(seconds) }))),
        },
      },
    },
    "timers?queue=reports&failed=1": {
      "one failure": { "timers/reports": { rows: rows({ attempts: 1 }, {}) } },
      "an incomplete search": { "timers/reports": { rows: rows({}), nextAfter: "a" } },
    },
    keys: { "no namespaces": { "resources/kv/namespaces": { namespaces: [] } } },
    "keys?ns=orders": {
      "endless pages": { "resources/kv/list": { rows: rows({}), truncated: true, nextAfter: "a" } },
      "no keys": { "resources/kv/list": { rows: [] } },
    },
    "keys?ns=queen-locks": {
      "more locks": { "resources/kv/list": { truncated: true } },
      "no locks": { "resources/kv/list": { rows: [] } },
    },
    cluster: {
      "filling disks and a slow transaction": {
        "raft/members": {
          members: { 0: disk(74), 1: { ...disk(75), lagEntries: 1000 }, 2: { lagEntries: 1001 } },
        },
        "admin/groups": { groups: { 0: { leader: null } } },
        "admin/transactions/recent": { transactions: { 0: { verdict: "committed" } } },
      },
      "two nodes": {
        "raft/members": { members: all => all.slice(1) },
        "admin/transactions/recent": { transactions: [] },
      },
    },
    actors: {
      "more actors on the leader": { "raft/members": { self: 3 }, "admin/actors": { nextAfter: "a" } },
      "no actors": { "admin/actors": { actors: [] } },
    },
    outboxes: {
      "all held queues listed": {
        "kv/*": { value: { heldQueueCount: 1, heldQueues: [{ queue: "q", reason: "full" }] } },
      },
      "deleted statuses": { "kv/*": { found: false } },
    },
    workflows: {
      "more dead letters than listed": { dlq: { total: 2 } },
      "no runs": { dlq: { messages: [], total: 0 }, "resources/kv/list": { rows: [] } },
      "no workflows": { "resources/queues": { queues: [{ name: "wf.pay.index" }] } },
    },
    "workflow?name=pay&q=st": {
      "more dead letters than listed": { dlq: { total: 2 } },
      "an ended run with a dead letter": {
        dlq: { messages: rows({ partition: "stopped" }, { partition: "other" }) },
      },
    },
    "entity?name=a": {
      "only encrypted keys": {
        "entities/*": {
          keys: [],
          deadLetters: [],
          backlog: [],
          timers: [],
          messages: [],
          incomplete: [],
          encryptedKeys: [{ namespace: "a" }, { namespace: "a" }],
        },
      },
      nothing: {
        "entities/*": { keys: [], deadLetters: [], backlog: [], timers: [], messages: [], incomplete: [] },
      },
    },
    "run?workflow=pay&name=overdue": {
      "just not overdue, and paused": {
        ...pendingUntil(60),
        ...mailbox({ state: "paused", lastError: null }),
      },
      "due in two days, and ready": {
        ...pendingUntil(-172_000),
        ...mailbox({ state: "ready", lastError: null, until: ago(-5) }),
      },
      "each kind of operation": record({
        uid: "u.1",
        pages: 1,
        pending: () => ({
          "run:a#1": { since: now, task: "t" },
          "run:b#1": { since: now },
          "call:c#1": { since: now, child: "ship" },
          "receive:d#1": { since: now },
        }),
        tail: [
          { op: "receive:e#1", at: now },
          { op: "call:f#1", at: now },
        ],
      }),
      "a failed child": record({
        status: "failed",
        pending: () => ({}),
        parent: { workflow: "w", id: "p" },
        error: { code: "step_failed", message: "no" },
      }),
      "a stored result": record({
        status: "completed",
        pending: () => ({}),
        stored: { bytes: 50_000 },
        tail: [],
      }),
      cancelled: record({ status: "cancelled", pending: () => ({}) }),
    },
  };
  const mapValues = (object, map) =>
    Object.fromEntries(Object.entries(object).map(([name, value]) => [name, map(value)]));
  return mapValues(pages, states => mapValues(states, api));
}
