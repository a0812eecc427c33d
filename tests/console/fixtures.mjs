// The mock broker's responses: a shop whose billing is stalled, whose cards are being declined, and
// whose disk is filling.

const minute = 60_000,
  hour = 60 * minute;
const seededRandom = seed => () => (seed = (seed * 16807) % 2147483647) / 2147483647;

/** A topology with these [from, group, to, kind] edges. Producers write to the first queue. */
export function topology(edges, overrides = {}) {
  const queues = new Set(edges.flatMap(([from, , to]) => [from, to]));
  const groups = new Map(edges.map(([queue, group]) => [`${queue}/${group}`, { queue, group }]));
  return {
    windowSeconds: 10,
    nodesMissing: [],
    truncated: false,
    bottleneck: null,
    queues: [...queues].map((name, index) => ({
      name,
      namespace: name.split(".")[0],
      pushedPerSecond: 20 / (index + 1),
      externalPerSecond: index ? 0 : 20,
      pending: index ? index : 14_022,
      deadLetters: index === 1 ? 1200 : 0,
    })),
    groups: [...groups.values()].map((group, index) => ({
      ...group,
      workers: 2,
      ackedPerSecond: 11.6,
      failedPerSecond: index === 2 ? 0.4 : 0,
      lag: index ? index : 13_870,
      lagSeconds: index ? index : 2880,
      deadLetters: 0,
    })),
    edges: edges.map(([from, group, to, kind = "push"]) => ({ from, group, to, kind, perSecond: 11.6 })),
    ...overrides,
  };
}

export const manyQueuesCount = 10_000;

/** The queue list of a broker with 10,000 queues, with the requested fields. */
export function manyQueues(pendingOf = index => (index === manyQueuesCount - 1 ? 1_000_000 : index)) {
  const [template] = shopResponses()["GET /api/v1/resources/queues"].queues;
  const queues = Array.from({ length: manyQueuesCount }, (_, index) => ({
    ...template,
    name: `shop.orders.${String(index).padStart(5, "0")}`,
    pending: pendingOf(index),
    deadLetter: (index * 7919) % 100,
  }));
  return ({ query }) => {
    const fields = query.fields?.split(",") ?? Object.keys(template);
    return { queues: queues.map(queue => Object.fromEntries(fields.map(field => [field, queue[field]]))) };
  };
}

/** The flow view of a group. Without a policy, everything but the names is empty. */
export const flowView = (consumerGroup, queueName, view = {}) => ({
  success: true,
  consumerGroup,
  queueName,
  flow: null,
  leased: null,
  heldBy: null,
  until: null,
  keys: [],
  ...view,
});

export function shopResponses(now = Date.now()) {
  const timeAgo = ageMs => new Date(now - ageMs).toISOString().replace("Z", "000Z"),
    random = seededRandom(7);
  const options = {
    leaseTime: 300,
    retryLimit: 2_147_483_647,
    retryDelay: 1000,
    retryBackoff: 2,
    retryDelayMax: 300_000,
    retryJitter: 0,
    unordered: false,
    idlePartitionSeconds: 0,
    maxStoredBytes: 0,
    deliveryLimit: 0,
    deadLetterQueue: true,
    dlqAfterMaxRetries: true,
    dedupWindowSeconds: 3600,
    delayedProcessing: 0,
    windowBuffer: 0,
    retentionEnabled: false,
    retentionSeconds: 0,
    completedRetentionSeconds: 0,
    maxWaitTimeSeconds: 0,
    encryptionEnabled: false,
    namespace: "",
    task: "",
  };
  const jobOptions = {
    unordered: true,
    idlePartitionSeconds: 60,
    retryLimit: 19,
    retryJitter: 0.2,
    deliveryLimit: 5,
    retentionEnabled: true,
    completedRetentionSeconds: 3600,
  };
  const queue = (id, name, pending, processing, deadLetter, partitions, overrides = {}) => ({
    id: String(id),
    name,
    queue: name,
    namespace: name.split(".")[0],
    task: name.split(".")[1] ?? "",
    createdAt: timeAgo(90 * 24 * hour),
    partitions,
    messages: {
      total: pending + processing + 40_000,
      pending,
      processing,
      completed: 40_000,
      deadLetter,
      unread: 0,
    },
    pending,
    processing,
    completed: 40_000,
    deadLetter,
    retainedBytes: (pending + 40_000) * 640,
    storedBytes: overrides.maxStoredBytes ? (pending + 40_000) * 700 : null,
    storage: "segments",
    options: { ...options, namespace: name.split(".")[0], task: name.split(".")[1] ?? "", ...overrides },
  });
  const queues = [
    queue(1, "orders", 14_022, 410, 0, 9_400, { leaseTime: 30 }),
    queue(2, "payments", 31, 8, 1_200, 2_104, { retryDelay: 60_000 }),
    queue(3, "mail.welcome", 12, 2, 0, 16, { ...jobOptions, maxStoredBytes: 32 * 2 ** 20 }),
    queue(4, "mail.receipts", 0, 0, 3, 16),
    queue(5, "stock.changes", 204, 20, 0, 730),
    queue(6, "audit", 0, 0, 0, 1),
  ];
  const group = (name, queueName, totalLag, maxTimeLag, partitionsWithLag, partitionCursors) => ({
    name,
    queueName,
    topics: [queueName],
    kind: "queen",
    state: maxTimeLag > 300 ? "Lagging" : "Stable",
    totalLag,
    maxTimeLag,
    partitionsWithLag,
    partitionCursors,
    members: partitionCursors,
    conflation: false,
    subscriptionMode: "all",
    subscriptionTimestamp: "1970-01-01T00:00:00.000000Z",
    subscriptionCreatedAt: timeAgo(60 * 24 * hour),
    lastSeenAt: null,
    storage: "segments",
  });
  const groups = [
    group("billing", "orders", 13_870, 2880, 212, 9_400),
    group("shipping", "orders", 152, 3, 9, 9_400),
    group("audit", "orders", 0, 0, 0, 9_400),
    group("billing", "payments", 31, 41, 8, 2_104),
    group("reports", "payments", 0, 0, 0, 2_104),
    group("sender", "mail.welcome", 12, 2, 4, 16),
    group("__QUEUE_MODE__", "stock.changes", 204, 9, 31, 730),
  ];
  const shippingFlow = flowView("shipping", "orders", {
    flow: {
      concurrency: 50,
      rate: { messages: 100, perMs: 1000, burst: 10 },
      keySeparator: "/",
      perKey: { concurrency: 5, rate: { messages: 600, perMs: 60_000, burst: 20 } },
      keys: {
        acme: { concurrency: 20, rate: null, weight: 3, priority: 0 },
        urgent: { concurrency: null, rate: null, weight: 1, priority: 9 },
      },
    },
    leased: 23,
    keys: [
      {
        key: "acme",
        leased: 20,
        waiting: 310_000,
        approximate: true,
        heldBy: "concurrency limit",
        until: null,
      },
      { key: "globex", leased: 2, waiting: 41, heldBy: "rate limit", until: timeAgo(-4000) },
      { key: "initech", leased: 1, waiting: 1, heldBy: null, until: null },
    ],
  });
  const buckets = Array.from({ length: 60 }, (_, i) =>
    new Date(Math.floor(now / minute) * minute - (59 - i) * minute).toISOString().replace("Z", "000Z"),
  );
  let backlogSize = 1900;
  const buildHistory = () => {
    const backlog = [],
      series = [];
    for (const [i, bucket] of buckets.entries()) {
      const push = 19 + 2.5 * Math.sin(i / 7) + 2 * random(),
        ack = i > 34 ? 11 + 1.2 * random() : Math.min(24, push + backlogSize / 600);
      backlogSize = Math.max(60, backlogSize + (push - ack) * 60);
      const isGap = i === 21; // No node was running.
      backlog.push({ bucket, pending: isGap ? null : Math.round(backlogSize), processing: 400 });
      series.push({
        bucket,
        queueName: "orders",
        pushRequests: 900,
        pushMessages: Math.round(push * 60),
        popMessages: Math.round(ack * 60),
        popEmpty: 3,
        ackRequests: 800,
        ackSuccess: Math.round(ack * 60),
        ackFailed: i % 9 ? 0 : 4,
        fetchMessages: 0,
        transactions: 100,
        partitionsCreated: 1,
        partitionsDeleted: 0,
        partitionCount: null,
        avgLagMs: i > 34 ? 40 + (i - 34) * 900 : 40,
        maxLagMs: i > 34 ? 400 + (i - 34) * 1900 : 400,
        parkedCount: 2,
        pushPerSecond: isGap ? null : +push.toFixed(2),
        popPerSecond: isGap ? null : +ack.toFixed(2),
        ackPerSecond: isGap ? null : +ack.toFixed(2),
        emptyPerSecond: 0.05,
        fetchPerSecond: 0,
      });
    }
    return {
      timeRange: { from: buckets[0], to: timeAgo((now % minute) - minute) },
      bucketMinutes: 1,
      queues: ["orders"],
      nodesMissing: [],
      backlog,
      series,
    };
  };
  const history = buildHistory();
  const message = (offset, age, id, status, data) => ({
    id: `0198f3c2-0000-7000-8000-${String(offset).padStart(12, "0")}`,
    transactionId: id,
    txnHash: "0".repeat(32),
    partitionId: "17",
    partition: "customer-42",
    queue: "orders",
    queuePath: "orders/customer-42",
    namespace: "orders",
    task: "",
    offset,
    createdAt: timeAgo(age),
    status,
    queueStatus: null,
    queuePriority: 0,
    busStatus: { consumedBy: 1, totalGroups: 3 },
    traceId: null,
    producerSub: "shop",
    headers: { type: "order.paid" },
    isEncrypted: false,
    leaseExpiresAt: null,
    payloadAvailable: true,
    data,
    payload: data,
  });
  const messages = Array.from({ length: 60 }, (_, i) =>
    message(
      1203 - i,
      (i + 1) * minute,
      `order-${1003 - i}`,
      i < 22 ? "pending" : i === 22 ? "processing" : "completed",
      { total: +(20 + random() * 900).toFixed(2), card: `**** ${1000 + i}`, items: 1 + (i % 4) },
    ),
  );
  const signature = (queueName, groupName, text, n, oldest, newest, byDay) => ({
    text,
    n,
    share: n / 1200,
    queue: queueName,
    group: groupName,
    oldest: timeAgo(oldest),
    newest: timeAgo(newest),
    byDay: byDay
      .map((m, i) => ({ day: timeAgo((byDay.length - 1 - i) * 24 * hour).slice(0, 10), n: m }))
      .filter(d => d.n),
  });
  const signatures = [
    signature(
      "payments",
      "billing",
      "card declined for order <n>",
      1164,
      9 * hour,
      3 * minute,
      [0, 0, 0, 0, 2, 40, 1122],
    ),
    signature("payments", "billing", "timeout after <n> ms", 36, 30 * hour, 5 * hour, [4, 3, 9, 2, 8, 6, 4]),
    signature(
      "mail.receipts",
      "sender",
      "no such mailbox: <id>",
      3,
      50 * hour,
      26 * hour,
      [0, 0, 0, 0, 1, 2, 0],
    ),
  ];
  const deadLetter = i => ({
    id: `0198f3c2-1111-7000-8000-${String(i).padStart(12, "0")}`,
    messageId: `0198f3c2-0000-7000-8000-${String(i).padStart(12, "0")}`,
    transactionId: `order-${700 + i}`,
    queue: "payments",
    partition: `customer-${i % 9}`,
    partitionId: "40",
    offset: i,
    consumerGroup: "billing",
    errorMessage: `card declined for order ${700 + i}`,
    retryCount: 3,
    createdAt: timeAgo(i * minute),
    failedAt: timeAgo(i * minute),
    data: { order: 700 + i, total: 12.5 },
    payload: null,
    headers: null,
  });
  const blockedPartitions = Array.from({ length: 31 }, (_, i) => ({
    queue: "orders",
    partition: `customer-${i === 0 ? 42 : 100 + i}`,
    partitionId: String(17 + i),
    pending: i === 0 ? 23 : 440 - i,
    state: i === 0 ? "retry delay" : i < 4 ? "leased" : "ready",
    until: i < 4 ? new Date(now + 41_000).toISOString() : null,
    leaseId: null,
  }));
  const node = (nodeId, state, lagEntries, usedPct) => ({
    nodeId,
    hostname: `queen-${nodeId}`,
    reachable: true,
    error: null,
    state,
    role: "voter",
    version: "0.12.0",
    uptimeSeconds: 1_209_600 + nodeId,
    term: 4,
    leaderId: 3,
    lastLogIndex: 812_004,
    committedIndex: 812_004,
    appliedIndex: 812_004 - (lagEntries ?? 0),
    lagEntries,
    heartbeatAgeMs: 90,
    httpAddr: `queen-${nodeId}:6632`,
    raftAddr: `queen-${nodeId}:6700`,
    matchIndex: 812_004,
    host: {
      cpus: 4,
      cpuPct: 20 + nodeId * 4,
      cpuWindowSeconds: 60,
      rssBytes: 1.1e9 + nodeId * 1e8,
      anonBytes: 9e8,
      memLimitBytes: 8e9,
      disk: {
        totalBytes: 5e11,
        usedBytes: usedPct * 5e9,
        usedPct,
        highPct: 85,
        lowPct: 80,
        gate: true,
        writesRefused: false,
      },
    },
  });
  const timer = (queueName, timerKey, dueInMs, overrides = {}) => ({
    queue: queueName,
    timerKey,
    partition: "Default",
    deliverAt: new Date(now + dueInMs).toISOString(),
    txn: timerKey,
    messageId: "0198f3c2-2222-7000-8000-000000000001",
    payload: Buffer.from('{"report":"sales"}').toString("base64"),
    payloadZstd: false,
    encrypted: false,
    headers: null,
    producerSub: null,
    attempts: 0,
    lastError: null,
    createdAt: timeAgo(hour),
    updatedAt: timeAgo(hour),
    every: null,
    cron: null,
    timeZone: null,
    until: null,
    count: null,
    catchUp: null,
    run: 1,
    ...overrides,
  });
  const key = (name, value, version) => ({
    key: name,
    value,
    version,
    expiresAt: null,
    updatedAt: timeAgo(version * 1000),
  });
  const keys = [
    key("customer/1", { name: "Anna" }, 4),
    key("customer/2", { name: "Ben" }, 5),
    key("customer/2/cart", [1, 2], 9),
    key("daily-total", 48_210, 30),
    key("feature/checkout", "new", 12),
  ];
  const alert = (level, rule, id, since, overrides) => ({
    id,
    rule,
    level,
    since: since === null ? null : timeAgo(since),
    queue: null,
    group: null,
    partition: null,
    node: null,
    count: 0,
    actions: [],
    ...overrides,
  });
  const worker = (name, idleMs, failed) => ({
    name,
    address: "10.0.0.12",
    queue: "orders",
    group: "billing",
    leases: 1,
    leasedMessages: 10,
    leaseExpiresAt: timeAgo(-30_000),
    poppedPerSecond: 10,
    ackedPerSecond: 9.9,
    failedPerSecond: 0,
    popped: 1200,
    acked: 1180,
    failed,
    lastError: failed ? "card declined" : null,
    lastSeenAt: timeAgo(idleMs),
    olderSdk: false,
  });
  return {
    "GET /health": {
      status: "healthy",
      engine: "raft",
      version: "0.12.0",
      clock: "system",
      raft: {
        node: 1,
        role: "follower",
        leader: true,
        leaderId: 3,
        term: 4,
        applied: 812_004,
        commit: 812_004,
        lag: 0,
        lagMs: 0,
        quorumAckMs: 12,
        storageReady: true,
        clusterVersion: 11,
        kinds: 34,
        apply: { failure: null, skipped: [] },
        groups: [],
      },
    },
    "GET /auth/me": {
      user: "ops",
      role: "admin",
      clusters: [{ name: "local", role: "admin" }],
    },
    "GET /api/v1/needs": {
      checkedAt: timeAgo(2000),
      checks: 14,
      complete: true,
      total: 3,
      nodesMissing: [],
      needs: [
        alert("now", "stalled", "stalled/orders/billing", 48 * minute, {
          queue: "orders",
          group: "billing",
          count: 12_840,
          title: "orders: billing is stalled",
          why: `No consumer has polled since ${timeAgo(48 * minute).slice(11, 19)}.`,
          actions: [
            { text: "View the consumer group", method: "GET", path: "/api/v1/consumer-groups/billing" },
          ],
        }),
        alert("today", "dead-letters", "dead-letters/payments/billing/card", 9 * hour, {
          queue: "payments",
          group: "billing",
          count: 1164,
          title: "payments: 1,164 new dead letters with one error",
          why: "“card declined for order <n>”: 97 % of the last day's.",
          actions: [
            {
              text: "Replay",
              method: "POST",
              path: "/api/v1/dlq/replay",
              body: { queue: "payments", consumerGroup: "billing", signature: "card declined for order <n>" },
            },
          ],
        }),
        alert("know", "disk", "disk/2", null, {
          node: 2,
          title: "Node 2: disk limit will be reached in about 9 days",
          why: "Usage is 71%. At 85% pushes are rejected.",
        }),
      ],
    },
    "GET /api/v1/events": {
      events: [
        {
          at: timeAgo(48 * minute),
          kind: "configured",
          who: "ci",
          queue: "orders",
          group: null,
          node: null,
          text: "leaseTime 300 → 30",
          before: { leaseTime: 300 },
          after: { leaseTime: 30 },
        },
        {
          at: timeAgo(64 * minute),
          kind: "leader",
          who: null,
          queue: null,
          group: null,
          node: 3,
          text: "node 3 leads Raft group 0",
          before: null,
          after: null,
        },
        {
          at: timeAgo(26 * hour),
          kind: "replayed",
          who: "anna",
          queue: "payments",
          group: null,
          node: null,
          text: "12 dead letters",
          before: null,
          after: null,
        },
      ],
      nextAfter: null,
    },
    "GET /api/v1/resources/overview": {
      queues: queues.length,
      partitions: 12_267,
      namespaces: 5,
      tasks: 4,
      messages: {
        total: 254_000,
        pending: 14_269,
        processing: 440,
        completed: 240_000,
        failed: 0,
        deadLetter: 1203,
      },
      lag: { messages: 14_269, seconds: 2880 },
      throughput: { ingestedPerSecond: 41.2, processedPerSecond: 32.7 },
      timestamp: timeAgo(0),
    },
    "GET /api/v1/resources/queues": { queues, kvRows: 5, kvBytes: 400, timerRows: 3, timerBytes: 300 },
    "GET /api/v1/consumer-groups": groups,
    ...Object.fromEntries(
      groups.map(({ name, queueName }) => [
        `GET /api/v1/consumer-groups/${name}/queues/${queueName}/flow`,
        flowView(name, queueName),
      ]),
    ),
    "GET /api/v1/consumer-groups/__QUEUE_MODE__/queues/orders/flow": flowView("__QUEUE_MODE__", "orders"),
    "GET /api/v1/consumer-groups/shipping/queues/orders/flow": shippingFlow,
    "GET /api/v1/consumer-groups/*": request => ({
      orders: {
        kind: "queen",
        conflation: false,
        partitions: [
          {
            partition: "customer-42",
            offsetLag: 23,
            timeLagSeconds: 1320,
            leaseActive: false,
            workerId: null,
            totalConsumed: 1181,
            ...(request.path.endsWith("billing") && {
              state: "retry delay",
              attempts: 2,
              lastError: "timeout calling the bank",
              worker: "billing-7",
            }),
          },
        ],
      },
    }),
    "GET /api/v1/analytics/workload": {
      groupBy: "queue",
      timeRange: { from: timeAgo(hour), to: timeAgo(0) },
      bucketMinutes: 1,
      buckets: [],
      nodesMissing: [],
      tenant: {},
      rows: queues.map((row, i) => ({
        key: row.name,
        window: {
          pushMessages: [72_400, 41_000, 2100, 1800, 31_000, 0][i],
          popMessages: 9,
          ackSuccess: [42_100, 40_900, 2090, 1800, 30_800, 0][i],
        },
      })),
    },
    "GET /api/v1/analytics/queue-ops": history,
    "GET /api/v1/analytics/worker-metrics": {
      timeRange: history.timeRange,
      bucketMinutes: 1,
      nodesMissing: [],
      timeSeries: history.series.map(sample => ({
        ...sample,
        timestamp: sample.bucket,
        ackMessages: sample.ackSuccess,
        dlqCount: sample.ackFailed,
      })),
    },
    "GET /api/v1/analytics/group-ops": request => ({
      timeRange: history.timeRange,
      bucketMinutes: 1,
      queueName: "orders",
      consumerGroup: request.query.group,
      nodesMissing: [],
      series: history.series.map((sample, i) => ({
        bucket: sample.bucket,
        lag:
          request.query.group === "billing"
            ? history.backlog[i].pending
            : request.query.group === "audit"
              ? 0
              : 90 + ((i * 37) % 70),
        lagSeconds: 3,
        popMessages: sample.popMessages,
        popEmpty: 2,
        ackRequests: 9,
        ackSuccess: sample.ackSuccess,
        ackFailed: sample.ackFailed,
        deadLetter: 0,
      })),
    }),
    "GET /api/v1/resources/queues/*": request =>
      !request.path.endsWith("/depth")
        ? { ...queues[0], partitions: [], partitionCount: 9_400 }
        : {
            queue: "orders",
            group: null,
            pending: 14_022,
            processing: 410,
            ready: 13_612,
            partitionsPending: 212,
            partitionsReady: 31,
            conflation: false,
            effectivePending: 14_022,
            effectiveReady: 13_612,
            unread: 0,
            partitions: [{ partition: "customer-101", pending: 439, processing: 0, ready: 439 }],
          },
    "GET /api/v1/resources/partitions": request => ({
      partitions: blockedPartitions
        .map(blocked => ({
          partition: blocked.partition,
          id: blocked.partitionId,
          pending: blocked.pending,
          processing: 0,
          lagSeconds: 2880,
          ...(!request.query.queue && { queue: "orders" }),
        }))
        .filter(p => p.partition.includes(request.query.q ?? "")),
      walked: 31,
    }),
    "GET /api/v1/pop/queue/*": request => {
      const partition = /\/partition\/(.+)$/.exec(request.path)?.[1];
      return {
        success: true,
        explain: true,
        messages: [],
        partitions:
          request.query.consumerGroup === "billing"
            ? blockedPartitions.filter(blocked => !partition || blocked.partition === partition)
            : request.query.consumerGroup === "shipping" && !partition
              ? blockedPartitions.slice(4, 13).map(blocked => ({
                  ...blocked,
                  pending: 17,
                  state: "leased",
                  until: new Date(now + 9000).toISOString(),
                }))
              : [],
      };
    },
    "GET /api/v1/messages": request => ({
      messages:
        request.query.partition && request.query.partition !== "customer-42"
          ? []
          : request.query.where?.startsWith("transactionId")
            ? messages.filter(m => request.query.where.includes(`'${m.transactionId}'`))
            : messages,
      mode: { type: "bus", hasQueueMode: false, busGroupsCount: 3 },
      pagination: { limit: 200, offset: 0 },
      total: messages.length,
    }),
    "GET /api/v1/messages/*": {
      ...messages[22],
      retryCount: 0,
      errorMessage: null,
      leaseExpiresAt: new Date(now + 30_000).toISOString(),
      consumerGroups: [
        {
          name: "billing",
          committed: false,
          consumed: false,
          leaseExpiresAt: new Date(now + 30_000).toISOString(),
        },
        { name: "shipping", committed: true, consumed: true, leaseExpiresAt: null },
      ],
      queueConfig: options,
    },
    "GET /api/v1/traces/*": {
      traces: [
        {
          traceId: "1",
          createdAt: timeAgo(20 * minute),
          eventType: "retry",
          consumerGroup: "billing",
          data: { bank: "timeout", attempt: 1 },
          names: [],
        },
      ],
      events: [],
      total: 1,
    },
    "POST /api/v1/fetch": {
      entries: [
        {
          queue: "orders",
          partition: "customer-42",
          records: [],
          highWatermark: 1204,
          logStartOffset: 0,
          error: "OFFSET_OUT_OF_RANGE",
        },
      ],
    },
    "POST /api/v1/dlq/replay": ({ body }) => {
      const matched = body.where ? 1 : 1164;
      return { matched, moved: 0, duplicate: 0, remaining: matched };
    },
    "POST /api/v1/consumer-groups/*": { again: 410, skipped: 0, partitionsUpdated: 0 },
    "GET /api/v1/dlq": request =>
      request.query.partition
        ? { messages: [], pagination: {}, total: 0 }
        : {
            messages: Array.from({ length: 60 }, (_, i) => deadLetter(i + 3)),
            pagination: { limit: 200, offset: 0 },
            total: 1164,
          },
    "GET /api/v1/analytics/dlq-signatures": request => {
      const matching = signatures.filter(entry => entry.queue === request.query.queue);
      return {
        queue: request.query.queue,
        rowsNow: matching.reduce((n, entry) => n + entry.n, 0),
        sample: matching.reduce((n, entry) => n + entry.n, 0),
        groups: ["billing"],
        signatures: matching,
      };
    },
    "GET /api/v1/timers": {
      rows: [
        timer("reminders", "order-981/late", 12 * minute),
        timer("reports", "daily", 5 * hour, { cron: "0 9 * * 1-5", timeZone: "Europe/Berlin", run: 41 }),
        timer("reports", "pulse", 30_000, { every: 60_000, count: 10, run: 4 }),
        timer("mail.welcome", "anna", -5 * minute, { attempts: 3, lastError: "the queue's payload limit" }),
      ],
      truncated: false,
      nextAfter: null,
    },
    "GET /api/v1/resources/kv/namespaces": {
      namespaces: [
        { namespace: "flags", keys: 12 },
        { namespace: "orders", keys: 5 },
        { namespace: "queen-locks", keys: 2 },
      ],
    },
    "POST /api/v1/resources/kv/list": request => {
      const locks = [
        {
          ...key("daily-report#0", { owner: "worker-1" }, 100),
          expiresAt: new Date(now + 50_000).toISOString(),
        },
        { ...key("import#2", { owner: "worker-7" }, 101), expiresAt: new Date(now + 20_000).toISOString() },
      ];
      const rows = (request.body.namespace === "queen-locks" ? locks : keys).filter(r =>
        r.key.startsWith(request.body.prefix ?? ""),
      );
      return { rows, truncated: false, nextAfter: null, bytes: 1 };
    },
    "POST /api/v1/kv/watch": () =>
      new Promise(resolve => setTimeout(() => resolve({ rows: [], next: 101 }), 30_000).unref()),
    "GET /api/v1/raft/members": {
      clusterId: "c",
      engine: "raft",
      self: 1,
      leaderId: 3,
      term: 4,
      voters: 3,
      members: [node(1, "follower", 0, 40), node(2, "follower", 4100, 71), node(3, "leader", null, 42)],
    },
    "GET /api/v1/admin/groups": {
      groups: [
        {
          group: 0,
          role: "follower",
          leader: 3,
          term: 4,
          committedIndex: 812_004,
          appliedIndex: 812_004,
          durableIndex: 812_004,
          tenants: ["shop"],
        },
      ],
    },
    "GET /api/v1/admin/transactions/recent": {
      transactions: [
        {
          at: timeAgo(4 * minute),
          verdict: "refused",
          reason: "rejected_ack",
          requestId: "1",
          error: "the lease has expired",
          tookUs: 1250,
          votes: [{ kind: "lease", vote: "no" }],
        },
      ],
    },
    "GET /api/v1/admin/actors": {
      actors: [
        {
          id: "raft/0",
          kind: "raft",
          name: "",
          group: 0,
          mailbox: 2,
          state: "busy",
          lastActiveAt: timeAgo(1),
        },
        ...blockedPartitions.map(blocked => ({
          id: `partition/0/${blocked.partitionId}`,
          kind: "partition",
          name: `orders/${blocked.partition}`,
          group: 0,
          mailbox: 0,
          state: "idle",
          lastActiveAt: timeAgo(9000),
        })),
      ],
      nextAfter: null,
    },
    "GET /api/v1/topology": topology(
      [
        ["orders", "billing", "payments"],
        ["orders", "shipping", "stock.changes"],
        ["payments", "billing", "mail.receipts"],
        ["payments", "billing", "payments", "timer"],
        ["stock.changes", "__QUEUE_MODE__", "orders"],
        ["mail.welcome", "sender", "audit"],
      ],
      {
        bottleneck: {
          queue: "orders",
          group: "billing",
          reason: "slow",
          message: "Messages arrive at 20.0/s and are acked at 11.6/s.",
        },
      },
    ),
    "GET /api/v1/resources/namespaces": { namespaces: [{ namespace: "mail" }, { namespace: "orders" }] },
    "GET /api/v1/workers": {
      windowSeconds: 10,
      nodesMissing: [],
      total: 3,
      workers: [
        worker("billing-7f9c", 2000, 10),
        worker("billing-2a41", 5 * minute, 0),
        worker(null, 1000, 0),
      ],
    },
    "GET /api/v1/analytics/commit-latency": {
      timeRange: history.timeRange,
      bucketMinutes: 1,
      nodesMissing: [],
      series: buckets.map(bucket => ({
        bucket,
        commits: 5400,
        p50Ms: 1.1 + random() / 4,
        p99Ms: 5 + 3 * random(),
      })),
    },
    "GET /api/v1/admin/actors/*": { id: "raft/0", kind: "raft", details: { term: 4 } },
    "GET /api/v1/timers/*": { count: 0, found: false },
    "GET /api/v1/admin/tree": { kind: "node", children: [] },
  };
}
