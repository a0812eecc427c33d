// The console's pure functions: formatting, diagnosis, filters, rates and graph layout.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { topology } from "./fixtures.mjs";
import { importSource } from "./modules.mjs";

let lib;
before(async () => {
  const modules =
    "axis diagnosis entity exact-json flow-policy format navigation outbox pipeline-layout queue-filter queue-options quorum recurrence router shell-command sort text time-series workflow";
  const exports = modules.split(" ").map(name => `export * from "./src/lib/${name}";`);
  lib = await importSource(`import "./src/chunk-layout";${exports.join("")}`);
});

test("an axis labels its durations exactly and in one unit", () => {
  assert.deepEqual(lib.axisLabels([0, 50, 100], lib.formatSeconds), ["0", "50 s", "100 s"]);
  assert.deepEqual(lib.axisLabels([0, 1800, 3600], lib.formatSeconds), ["0", "30 min", "60 min"]);
  assert.deepEqual(lib.axisLabels([0, 0.25], lib.formatLatency), ["0", "0.25 ms"]);
});

test("numbers and durations are formatted for reading", () => {
  assert.deepEqual([0, 12_840, 999_999, 1_284_000, null].map(lib.formatCount), [
    "0",
    "12,840",
    "999,999",
    "1.28 million",
    "–",
  ]);
  assert.deepEqual([41_000, 48 * 60e3, 11_100_000, 9 * 86400e3].map(lib.formatDuration), [
    "41 s",
    "48 min",
    "3 h 5 min",
    "9 days",
  ]);
  assert.deepEqual([0.42, 1250, null].map(lib.formatLatency), ["0.42 ms", "1.25 s", "–"]);
  assert.deepEqual([0, 0.001, 1.97, 19.94].map(lib.formatRate), ["0/s", "<0.01/s", "1.97/s", "19.9/s"]);
  assert.equal(lib.formatBytes(4.2e9), "4.2 GB");
});

test("a time is parsed in the formats that people paste", context => {
  assert.equal(lib.parseTime("1785000000000"), 1_785_000_000_000);
  assert.equal(lib.parseTime("2026-07-30T11:02:44Z"), Date.parse("2026-07-30T11:02:44Z"));
  const noon = new Date(2026, 6, 30, 12).getTime();
  context.mock.method(Date, "now", () => noon);
  assert.equal(lib.parseTime("5m"), noon - 300e3);
  assert.equal(lib.parseTime("02:14"), new Date(2026, 6, 30, 2, 14).getTime());
  assert.equal(lib.parseTime("13:00"), new Date(2026, 6, 29, 13).getTime());
  assert.equal(lib.parseTime("soon"), null);
});

test("a size is parsed in decimal and binary units, and its exact form reads back", () => {
  assert.deepEqual(["0", "1048576", "500 MB", " 1.5gib "].map(lib.parseBytes), [
    0,
    2 ** 20,
    5e8,
    1.5 * 2 ** 30,
  ]);
  for (const invalid of ["", "MB", "-1", "0.4", "5 M", "1,5 GB", "99999999 TB"])
    assert.equal(lib.parseBytes(invalid), null, invalid);
  const sizes = [0, 2 ** 20, 5e8, 1.5 * 2 ** 30, 1_234_567];
  assert.deepEqual(sizes.map(lib.formatExactBytes), ["0 B", "1 MiB", "500 MB", "1536 MiB", "1234567 B"]);
  assert.deepEqual(sizes.map(lib.formatExactBytes).map(lib.parseBytes), sizes);
});

test("retry delays grow by the backoff up to their ceiling", () => {
  const options = { retryLimit: 5, retryDelay: 1000, retryBackoff: 2, retryDelayMax: 5000, retryJitter: 0 };
  assert.equal(lib.describeRetries(options), "Retries wait 1 s, 2 s, 4 s, 5 s, 5 s.");
  assert.equal(
    lib.describeRetries({ ...options, retryLimit: 1e9, retryBackoff: 1.5, retryJitter: 0.2 }),
    "Retries wait up to 1 s, 1.5 s, 2.25 s, 3.38 s, 5 s, 5 s and so on.",
  );
  assert.equal(lib.describeRetries({ ...options, retryBackoff: 1 }), "");
});

test("limits are described without rounding their period", () => {
  const describe = perMs => lib.describeLimits({ rate: { messages: 3, perMs, burst: 1 } });
  assert.deepEqual([1000, 60_000, 1500, 90_000].map(describe), [
    "3/s, burst 1",
    "3/min, burst 1",
    "3 per 1500 ms, burst 1",
    "3 per 90 s, burst 1",
  ]);
  assert.deepEqual([{ concurrency: 1, rate: null }, null].map(lib.describeLimits), ["1 lease", "no limit"]);
});

test("a key is named only if the policy names it, whatever it is called", () => {
  const flow = JSON.parse('{"keys":{"__proto__":{"weight":2},"idle":{"weight":3}}}');
  const statuses = lib.keyStatuses({ flow, keys: [{ key: "constructor" }, { key: "__proto__" }] });
  assert.deepEqual(
    statuses.map(({ key, named, state }) => [key, named?.weight, state !== undefined]),
    [
      ["constructor", undefined, true],
      ["__proto__", 2, true],
      ["idle", 3, false],
    ],
  );
});

test("JSON keeps its number literals, and typed JSON is validated", () => {
  const text = String.raw`{"id":73314510714175488,"total":1299.90,"e":1e3,"s":"a \" 73314510714175488.0 \\","n":[-0,5,{"x":null}]}`;
  assert.equal(lib.stringifyExact(lib.parseExact(text)), text);
  const numbered = '{"b":1,"20":{"9":"7","1":1.0},"3":null}';
  assert.equal(lib.stringifyExact(lib.parseExact(numbered)), numbered);
  assert.equal(lib.parseExact(numbered)[20][9], "7");
  assert.throws(() => lib.parseExact("{"));
  for (const invalid of ["01", "1.2.3", "[1e]"]) assert.throws(() => lib.parseStrict(invalid));
});

test("a command is safe to paste, whatever a name contains", () => {
  assert.equal(
    lib.toCurl({ method: "POST", path: "api/v1/push", body: { queue: "it's `$(x)`\n\u202e" } }),
    `curl -H "Authorization: Bearer $QUEEN_TOKEN" 'https://proxy.test/queen/api/v1/push' -d '{"queue":"it'\\''s \`$(x)\`\\n\\u202e"}'`,
  );
  assert.equal(
    lib.toQueenctl("queue", "delete", "a b"),
    "queenctl --server https://proxy.test/queen queue delete 'a b'",
  );
  assert.equal(lib.toQueenctl("queue", "delete", "a\nb"), undefined);
});

test("right-to-left text cannot reorder the sentence around it", () => {
  assert.equal(lib.display("תור ראשי: 12 new"), "\u2068תור ראשי\u2069: 12 new");
  assert.equal(lib.display("a\u202eb: 12 new"), "a‹202e›b: 12 new");
});

const minuteBuckets = rows =>
  rows.map((row, index) => ({ bucket: new Date(index * 60e3).toISOString(), ...row }));
const traffic = (pushPerSecond, ackPerSecond, overrides = {}) => ({
  backlog: [],
  series: minuteBuckets(
    Array.from({ length: 10 }, () => ({
      pushPerSecond,
      ackPerSecond,
      popMessages: 60,
      popEmpty: 0,
      ackSuccess: 60,
      ackFailed: 0,
      ...overrides,
    })),
  ),
});

test("a steady rate stays level in the running bucket, and a missing bucket is a gap", () => {
  const buckets = minuteBuckets([{ count: 600 }, { count: 600 }, { count: 150 }]).toSpliced(1, 1);
  const ratesAt = seconds => {
    const history = { bucketMinutes: 1, timeRange: { to: new Date(seconds * 1000).toISOString() } };
    return lib
      .toSeries(history, buckets, [({ bucket, count }) => lib.bucketRate(history, bucket, count)])
      .values[0].slice(-3);
  };
  assert.deepEqual(ratesAt(135), [10, null, 10]);
  assert.deepEqual(ratesAt(122), [10, null, null]);
});

test("a small or quickly drained backlog is healthy while it is young", () => {
  assert.equal(lib.isHealthy(1, 16, traffic(1.9, 1.85)), true);
  assert.equal(lib.isHealthy(400, 1, traffic(200, 200)), true);
  assert.equal(lib.isHealthy(400, 1, traffic(200, 2)), false);
  assert.equal(lib.isHealthy(1, 600, traffic(0, 0)), false);
});

test("the cause of a backlog is the first one that applies", () => {
  assert.equal(
    lib.describeCause(traffic(2, 0, { popMessages: 0, ackSuccess: 0 })),
    "No consumer is polling.",
  );
  assert.equal(
    lib.describeCause(traffic(2, 0, { ackSuccess: 0 })),
    "Consumers pop messages but do not ack them.",
  );
  assert.equal(
    lib.describeCause(traffic(2, 1, { ackSuccess: 10, ackFailed: 30 })),
    "Consumers are failing 75% of messages.",
  );
  assert.equal(lib.describeCause(traffic(204, 136)), "Consumers are 68/s slower than producers.");
  assert.match(lib.describeCause(traffic(2, 0, { popMessages: 0, ackSuccess: 0 }), 3), /handlers may hang/);
  assert.equal(lib.describeCause(traffic(1, 1), 3), "");
  assert.equal(lib.describeCause(traffic(1.9, 1.85)), "");
});

test("the trend says whether a backlog drains", () => {
  const history = (...samples) => ({
    series: [],
    backlog: minuteBuckets(samples.map(pending => ({ pending }))),
  });
  assert.equal(
    lib.describeTrend(600, history(1200, 900, 600)),
    "At the current rate the backlog drains in 2 min.",
  );
  assert.equal(lib.describeTrend(600, history(0, 300, 600)), "The backlog grows by 5/s.");
  assert.equal(lib.describeTrend(600, history(null, null, 600)), "");
  assert.equal(lib.describeTrend(0, undefined), "");
});

test("more consumers help only if several partitions are ready", () => {
  const depth = (partitionsReady, ...backlogs) => ({
    pending: backlogs.reduce((a, b) => a + b),
    ready: 1,
    partitionsReady,
    partitions: backlogs.map((pending, index) => ({ partition: `customer-${index}`, pending })),
  });
  assert.equal(lib.describeScaling(depth(31, 5, 6, 7)), "Up to 31 more consumers would help.");
  assert.match(
    lib.describeScaling(depth(3, 96, 2, 2)),
    /^Hot partition: customer-0 holds 96% of the backlog/,
  );
  assert.equal(lib.describeScaling(depth(1, 1)), "");
});

test("the queue filter accepts words, labels and bounds", () => {
  const queues = [
    { name: "shop.orders", namespace: "shop", task: "", pending: 5, deadLetter: 0 },
    { name: "shop.mail", namespace: "shop", task: "", pending: 0, deadLetter: 3 },
    { name: "orders", namespace: "x", task: "", pending: 9, deadLetter: 9 },
  ];
  const columns = { pending: queue => queue.pending, dead: queue => queue.deadLetter };
  const matching = text => queues.filter(lib.parseQueueFilter(text, columns)).map(queue => queue.name);
  assert.deepEqual(matching("ORDERS"), ["shop.orders", "orders"]);
  assert.deepEqual(matching("namespace:shop dead>0"), ["shop.mail"]);
  assert.deepEqual(matching("pending<6 orders"), ["shop.orders"]);
});

test("the queue filter's > and < exclude the bound itself, and unknown values", () => {
  const queues = [4, 5, 6, null].map(pending => ({ name: "q", pending }));
  const columns = { pending: queue => queue.pending };
  const matching = text => queues.filter(lib.parseQueueFilter(text, columns)).map(columns.pending);
  assert.deepEqual(["pending>5", "pending<5", "pending=5"].map(matching), [[6], [4], [5]]);
});

test("a time that does not exist is rejected", () => {
  for (const text of ["25:10", "12:70", "2027-02-30"]) assert.equal(lib.parseTime(text), null, text);
});

test("sorting is natural, and puts unknown values last", () => {
  assert.deepEqual(
    lib.sortRows(["c-10", null, "c-9"], row => row, false),
    ["c-9", "c-10", null],
  );
  assert.deepEqual(
    lib.sortRows([1, NaN, 10, 2, 10], row => row, true),
    [10, 10, 2, 1, NaN],
  );
});

test("a timer's schedule is described in words", () => {
  const describe = (cron, timeZone = null) => lib.describeRecurrence({ every: null, cron, timeZone });
  assert.equal(describe("0 9 * * 1-5", "Europe/Berlin"), "every weekday at 9:00 in Berlin");
  assert.equal(describe("5 0 * * *"), "every day at 0:05 UTC");
  assert.equal(describe("0 9 * * mon"), "every Monday at 9:00 UTC");
  assert.equal(describe("*/5 1 2 3 4"), "*/5 1 2 3 4 UTC");
  assert.equal(describe("@daily"), "@daily UTC");
  assert.equal(lib.describeRecurrence({ every: 60_000, cron: null, timeZone: null }), "every 1 min");
});

test("a node is safe to stop only if an up-to-date majority remains", () => {
  const node = (nodeId, overrides = {}) => ({
    nodeId,
    role: "voter",
    reachable: true,
    lagEntries: 0,
    ...overrides,
  });
  const canStopFirst = (...members) => lib.canStop(members[0], { members });
  assert.deepEqual(canStopFirst(node(1), node(2), node(3)), { safe: true, reason: "2 of 3 remain" });
  assert.deepEqual(canStopFirst(node(1), node(2), node(3, { lagEntries: 4100 })), {
    safe: false,
    reason: "node 3 lags by 4,100 entries",
  });
  assert.deepEqual(canStopFirst(node(1), node(2, { reachable: false }), node(3)), {
    safe: false,
    reason: "node 2 is unreachable",
  });
  assert.deepEqual(canStopFirst(node(1)), { safe: false, reason: "the only voter" });
});

test("random graphs with cycles are laid out completely, without overlapping cards", () => {
  let seed = 1;
  const random = limit => (seed = (seed * 16807) % 2147483647) % limit;
  const name = () => ["__proto__", "constructor"][random(40)] ?? `queue-${random(12)}`;
  for (let round = 0; round < 60; ++round) {
    const edges = Array.from({ length: 1 + random(20) }, () => [
      name(),
      `group-${random(3)}`,
      name(),
      random(4) ? "push" : "timer",
    ]);
    const graph = topology([...new Map(edges.map(edge => [edge.join(), edge])).values()]);
    const { components } = lib.layOutPipeline(lib.structureOf(graph, new Set([name(), name()])));
    const boxes = components.flatMap(({ x, y, cards, producers }) =>
      [...cards, ...producers].map(box => ({ ...box, x: x + box.x, y: y + box.y })),
    );
    const paths = components.flatMap(component => component.edges.map(edge => edge.path));
    assert.equal(boxes.filter(box => box.groups).length, graph.queues.length);
    assert.equal(paths.length, graph.edges.length);
    assert.doesNotMatch(paths.join(), /NaN|undefined/);
    for (const [index, a] of boxes.entries())
      for (const b of boxes.slice(index + 1))
        assert.ok(
          a.x + a.width <= b.x || b.x + b.width <= a.x || a.y + a.height <= b.y || b.y + b.height <= a.y,
          `round ${round}`,
        );
  }
});

test("each format changes its unit at the right value", () => {
  for (const [format, values, expected] of [
    [lib.formatCount, [1e6, 2.5e9], "1 million|2.5 billion"],
    [lib.formatRate, [0, 0.004, 1.234, 12.34, 1234.5], "0/s|<0.01/s|1.23/s|12.3/s|1,235/s"],
    [lib.formatPercent, [0, 0.4, 1, 99.6], "0%|<1%|1%|100%"],
    [lib.formatChange, [-2, 0, 2], "−2|0|+2"],
    [lib.formatBytes, [999, 1000, 1_234_000, 5e9], "999 B|1 KB|1.23 MB|5 GB"],
    [lib.formatSeconds, [0, 0.5, 1, 60, 3600, 86_400], "0 s|500 ms|1 s|1 min|1 h|1 day"],
    [lib.formatLatency, [1.234, 1500, 60_000], "1.23 ms|1.5 s|1 min"],
    [lib.parseDuration, ["1.5s", "1m", "1h", "1d", "1w", "1"], "1500|60000|3600000|86400000|604800000|"],
  ])
    assert.equal(values.map(value => format(value)).join("|"), expected);
  assert.equal(lib.mean([1, null, 5]), 3);
});

test("an outbox warns of a silent relay, old rows and rejected rows", () => {
  const warnings = (status, nowMs = 29_999) =>
    lib
      .outboxWarnings({ updatedAt: 0, status: { oldestAgeSeconds: 59, rejectedRows: 0, ...status } }, nowMs)
      .join();
  assert.equal(warnings({}), "");
  assert.match(warnings({}, 30_000), /No relay has reported for 30 s/);
  assert.match(warnings({ oldestAgeSeconds: 60 }), /waited 1 min/);
  assert.match(warnings({ oldestAgeSeconds: null }), /cannot read the database/);
  assert.match(warnings({ rejectedRows: 1 }), /1 rejected row/);
});

test("a run shows what it waits for, and is stalled by a dead letter until it ends", () => {
  const record = {
    format: 2,
    status: "running",
    tail: [],
    pending: { "receive:a|b#2": {}, "sleep:c#1": {} },
  };
  assert.deepEqual(lib.awaitedSignals(record), ["a", "b"]);
  assert.equal(lib.toRunRow("w", "r", record).detail, "Waiting for a or b #2, c");
  const shown = (status, consumerGroup = "workflow") =>
    lib.splitKeys({
      keys: [{ namespace: "wf.w", key: "r", value: { ...record, status } }],
      deadLetters: [{ queue: "wf.w", partition: "r", consumerGroup }],
    }).runs[0].status;
  assert.deepEqual([shown("running"), shown("running", "audit")], ["stalled", "running"]);
  for (const status of ["completed", "failed", "cancelled"]) assert.equal(shown(status), status);
});

test("monthly, hourly and Sunday schedules are described in words", () => {
  for (const [cron, expected] of Object.entries({
    "7 * * * *": "every hour at minute 7",
    "0 9 15 * *": "on day 15 of each month at 9:00 UTC",
    "0 9 15 * 1": "0 9 15 * 1 UTC",
    "0 9 * 6 *": "0 9 * 6 * UTC",
    "0 9 * * 7": "every Sunday at 9:00 UTC",
  }))
    assert.equal(lib.describeRecurrence({ cron }), expected);
});

test("long, empty and odd text is shortened or made visible", () => {
  assert.deepEqual(
    ["", " a  b\n", "abcdefgh", "abcdefghi"].map(text => lib.display(text, 8)),
    ["(empty)", "␣a␣␣b␊", "abcdefgh", "abc…ghi"],
  );
  assert.deepEqual(["a b", "a\tb"].map(lib.confirmationText), ["a b", "delete"]);
  assert.equal(lib.joinNames([..."abcde"]), "a, b, c, d and e");
  assert.equal(lib.joinNames([..."abcdef"]), "a, b, c, d and 2 others");
  assert.equal(lib.summarizeJson({ text: "a".repeat(99) }, 12), '{"text":"aaa…');
});

test("a copied sequence names its methods, and stops at the first failure", () => {
  const commands = lib.toCurlSequence(["DELETE", "GET"].map(method => ({ method, path: "a" })));
  assert.match(commands, /^curl -X DELETE .* --fail &&\ncurl -H .* --fail$/);
});

test("throttling names the group's limit, or counts the held keys that have messages", () => {
  const keys = [{ heldBy: "rate limit", waiting: 1 }, { heldBy: "rate limit", waiting: 0 }, { waiting: 5 }];
  const describe = fields => lib.describeThrottling({ consumerGroup: "g", keys, ...fields });
  assert.match(describe({ heldBy: "rate limit" }), /^The rate limit of g/);
  assert.match(describe(), /holds back 1 key\./);
  assert.match(describe({ keys: Array(100).fill(keys[0]) }), /at least 100 keys/);
});

test("a diagnosis changes exactly at its thresholds", () => {
  const depth = (pending, largest, fields) => ({
    pending,
    ready: 1,
    partitionsReady: 2,
    partitions: [{ partition: "p", pending: largest }],
    ...fields,
  });
  const trend = (...samples) =>
    lib.describeTrend(1, { backlog: minuteBuckets(samples.map(pending => ({ pending }))) });
  const group = (...states) =>
    lib.describeGroup(
      states.map((state, pending) => ({ state, pending })),
      0,
    );
  for (const [actual, expected] of [
    [
      [lib.isHealthy(10, 59), lib.isHealthy(11, 59), lib.isHealthy(10, 60), lib.isHealthy(0, 60)],
      /^true,false,false,true$/,
    ],
    [[20, 21].map(pending => lib.isHealthy(pending, 1, traffic(4, 4))), /^true,false$/],
    [[trend(5, 6), trend(5, 4)], /^The backlog is stable.,The backlog is stable.$/],
    [lib.describeCause(traffic(1, 1, { popMessages: null })), /^$/],
    [lib.describeCause(traffic(1, 1, { ackFailed: 60 })), /^$/],
    [lib.describeCause(traffic(0, 0, { popMessages: 0, popEmpty: 1, ackSuccess: 0 })), /^$/],
    [lib.describeCause(traffic(1, 1, { ackSuccess: 0, ackFailed: 1 }), 1), /failing 100%/],
    [lib.describeCause(traffic(100, 95)), /^$/],
    [lib.describeCause(traffic(100, null)), /^$/],
    [lib.describeScaling(depth(10, 10)), /^$/],
    [lib.describeScaling(depth(11, 11, { ready: 0 })), /^$/],
    [lib.describeScaling(depth(100, 80)), /^Up to 2 /],
    [lib.describeScaling(depth(100, 80, { partitionsReady: 1 })), /^$/],
    [[3, 4].map(spent => lib.describeAttempts(1, spent, 3)), /spent: 3 of 3\.,.*spent: 4\.$/],
    [group(), /^No backlog/],
    [group("older", "filtered", "paused"), /group is paused/],
    [group("filtered"), /group's filter/],
    [group("ready", "window"), /^1 of 2 lagging partitions: .*batching window/],
    [group(...Array(1000).fill("ready")), /of the first 1,000/],
  ])
    assert.match(String(actual), expected);
});

test("option, limit and time helpers handle their boundaries", () => {
  const retries = retryLimit =>
    lib.describeRetries({ retryLimit, retryDelay: 1, retryBackoff: 2, retryDelayMax: 1 });
  const message = partitionId => ({ partitionId });
  const single = fields =>
    lib.isSinglePartition({
      keys: [],
      timers: [],
      deadLetters: [],
      messages: [message(1), message(1)],
      ...fields,
    });
  assert.deepEqual([retries(1), retries(2)], ["", "Retries wait 1 ms, 1 ms."]);
  assert.deepEqual(
    [6, 7].map(limit => retries(limit).includes("so on")),
    [false, true],
  );
  assert.deepEqual(
    [
      { maxWaitTimeSeconds: 1 },
      { retentionSeconds: 1 },
      { retentionEnabled: true },
      { retentionEnabled: true, retentionSeconds: 1 },
    ].map(lib.hasRetention),
    [true, false, false, true],
  );
  assert.deepEqual(
    [1, 25, 1e9].map(messages => lib.defaultBurst(messages, 1000)),
    [1, 2, 1e6],
  );
  assert.deepEqual(
    [{}, { keys: [1] }, { timers: [1] }, { deadLetters: [1] }, { messages: [message(1), message(2)] }].map(
      single,
    ),
    [true, false, false, false, false],
  );
  assert.deepEqual([999, 61_000, 90_000_000].map(lib.formatExactDuration), ["999 ms", "61 s", "90000 s"]);
  assert.deepEqual(
    [lib.axisSteps().incrs[0], lib.axisSteps(lib.formatSeconds).incrs[0], lib.axisSteps(lib.formatRate)],
    [1, 0.001, {}],
  );
  const history = { bucketMinutes: 1, timeRange: { to: 10_000 } };
  assert.deepEqual(
    [0, 1].map(bucket => lib.bucketRate(history, bucket, 10)),
    [1, null],
  );
});

test("a run record or an outbox status with an invalid field is not recognized", () => {
  const record = { format: 3, status: "failed", tail: [], pending: {} };
  assert.deepEqual(
    [1, 2, 3, 4].map(format => lib.isRunRecord({ ...record, format })),
    [true, true, true, false],
  );
  for (const fields of [
    { status: "new" },
    { error: { message: 1 } },
    { error: { message: "", stack: 1 } },
    { tail: [{ op: 1 }] },
    { tail: [{ signal: 1 }] },
    { tail: [{ attempts: [null] }] },
    { pending: null },
    { pending: { a: { attempts: {} } } },
  ])
    assert.equal(lib.isRunRecord({ ...record, ...fields }), false, JSON.stringify(fields));
  for (const fields of [{ host: 1 }, { heldQueues: null }])
    assert.equal(lib.parseOutboxStatus({ format: 1, host: "h", heldQueues: [], ...fields }), null);
  assert.equal(lib.retryObstacle({ ...record, error: { code: "step_failed" }, noRetry: "gone" }), "gone");
  assert.match(lib.retryObstacle({ ...record, error: { code: "timeout" } }), /not fail in a function/);
});

/** Each row holds a function, its arguments and the expected result. */
function checkCalls(rows) {
  for (const [call, args, expected] of rows)
    assert.deepEqual(call(...args), expected, `${call.name} of ${JSON.stringify(args)}`);
}

test("every occurrence is quoted, escaped or made visible", () => {
  const token = `-H "Authorization: Bearer $QUEEN_TOKEN"`;
  checkCalls([
    [
      lib.toQueenctl,
      ["a'b'c", "", "a;b", "$a", "a-1/b:c@d=e.f"],
      String.raw`queenctl --server https://proxy.test/queen 'a'\''b'\''c' '' 'a;b' '$a' a-1/b:c@d=e.f`,
    ],
    [
      lib.toCurlSequence,
      [[{ method: "PUT", path: "a'b'c#d", body: 0 }]],
      `curl -X PUT ${token} 'https://proxy.test/queen/a%27b%27c' -d '0'`,
    ],
    [lib.toCurl, [{ method: "POST", path: "a" }], `curl -X POST ${token} 'https://proxy.test/queen/a'`],
    [lib.escapeInvisible, ["\x7f\u200b"], String.raw`\u007f\u200b`],
    [lib.display, ["\x1f\x7f\x80a  b   c "], "␟␡‹80›a␣␣b␣␣␣c␣"],
    [lib.display, ["א ב ג 1 ד"], "\u2068א ב ג\u2069 1 \u2068ד\u2069"],
    [lib.displayGroup, ["__timer__"], "timers"],
    [lib.displayGroup, ["abcdefgh", 5], "ab…gh"],
    [lib.displayError, ["abcdefgh", 5], "ab…gh"],
    [lib.confirmationText, ["a".repeat(60)], "a".repeat(60)],
    [lib.confirmationText, ["a".repeat(61)], "delete"],
    [lib.joinNames, [["a", "b"]], "a and b"],
    [lib.splitWords, [" A\tb  c "], ["a", "b", "c"]],
    [lib.matchesWords, ["Ab Cd", ["cd", "ab"]], true],
    [lib.matchesWords, ["Ab Cd", ["cd", "x"]], false],
    [lib.summarizeJson, [[1, 2], 5], "[1,2]"],
    [lib.summarizeJson, [Array(13).fill(0)], JSON.stringify(Array(12).fill(0))],
    [lib.summarizeJson, [lib.parseExact("[1.50]")], "[1.50]"],
    [lib.summarizeJson, [[{ a: "b".repeat(11) }], 40], '[{"a":"bbbbbbbbbb…"}]'],
    [lib.stringifyExact, [lib.parseExact('{"b" :-1.0E+2,"12" :1e-07}')], '{"b":-1.0E+2,"12":1e-07}'],
    [
      lib.stringifyExact,
      [{ a: [{}, [undefined]], b: undefined }, "  "],
      JSON.stringify({ a: [{}, [null]] }, null, 2),
    ],
  ]);
});

test("numbers, durations and times may have several digits and any spelling", context => {
  const at = (...fields) => new Date(2026, 6, ...fields).getTime();
  context.mock.method(Date, "now", () => at(30, 12));
  checkCalls([
    [lib.formatCount, [-2e6], "-2 million"],
    [lib.formatCount, [1e9], "1 billion"],
    [lib.formatRate, [1_234_567], "1,234,567/s"],
    [lib.formatRate, [100.4], "100/s"],
    [lib.formatRate, [0.005], "0.01/s"],
    [lib.formatBytes, [2e18], "2000 PB"],
    [lib.formatBytes, [-2000], "-2 KB"],
    [lib.formatDuration, [-5000], "0 s"],
    [lib.formatDuration, [0.2], "1 ms"],
    [lib.formatDuration, [1600], "2 s"],
    [lib.formatDuration, [7_199_000], "1 h 59 min"],
    [lib.formatLatency, [1000], "1 s"],
    [lib.parseBytes, ["12.25  KB"], 12_250],
    ...Object.entries({ KiB: 1024, GB: 1e9, TB: 1e12, TiB: 2 ** 40 }).map(([unit, size]) => [
      lib.parseBytes,
      [`1${unit}`],
      size,
    ]),
    [lib.parseDuration, [" 12.25  MIN "], 735_000],
    [lib.parseDuration, ["1 day"], 86_400_000],
    [lib.parseDuration, ["5ms"], null],
    [lib.parseDuration, ["-5m"], null],
    [lib.parseTime, ["2 days  AGO"], at(30, 12) - 172_800_000],
    [lib.parseTime, [" 9:05:07 "], at(30, 9, 5, 7)],
    [lib.parseTime, ["12:00"], at(30, 12)],
    [lib.parseTime, ["23:59"], at(29, 23, 59)],
    [lib.parseTime, ["24:00"], null],
    [lib.parseTime, ["2026-07-12 11:02"], at(12, 11, 2)],
    [lib.parseTime, ["2026-07-12 soon"], null],
    [lib.parseTime, ["2026-07-12 11:02:03 UTC"], Date.UTC(2026, 6, 12, 11, 2, 3)],
    [lib.parseTime, ["2026-07-12 UTC"], Date.UTC(2026, 6, 12)],
    [lib.parseTime, ["999999999999"], 999_999_999_999],
    [lib.parseTime, ["1785000000"], null],
    [lib.formatTime, [at(29, 1, 2)], "29 Jul 01:02"],
    [lib.formatTime, [new Date(2025, 6, 30, 1, 2).getTime()], "30 Jul 2025 01:02"],
    [lib.formatFullTime, [null], ""],
    ...Object.entries({ "in 5 s": 5, "0 s ago": 0, "5 s ago": -5 }).map(([text, seconds]) => [
      lib.formatFullTime,
      [at(30, 12, 0, seconds)],
      `${new Date(at(30, 12, 0, seconds)).toISOString()}, ${text}`,
    ]),
    [lib.axisLabels, [[0, 86_400], lib.formatSeconds], ["0", "1 d"]],
    [lib.axisLabels, [[0, 7200], lib.formatSeconds], ["0", "2 h"]],
    [lib.axisLabels, [[0, 1500], lib.formatRate], ["0", "1,500/s"]],
    [lib.formatRateLimit, [{ messages: 3, perMs: 3_600_000 }], "3/h"],
    [
      lib.describeRecurrence,
      [{ cron: " 30  12 * * MON-FRI ", timeZone: "America/Port_of_Spain" }],
      "every weekday at 12:30 in Port of Spain",
    ],
    [lib.describeRecurrence, [{ cron: "0 9 * * SAT", timeZone: "UTC" }], "every Saturday at 9:00 UTC"],
    ...[
      "0 * 1 * *",
      "0 * * * 1",
      "0 9,10 * * *",
      "0,30 9 * * *",
      "0 9 1-5 * *",
      "0 9 * * 1,3",
      "0 9 * * 1-5,7",
      "0 9 * * * *",
    ].map(cron => [lib.describeRecurrence, [{ cron }], `${cron} UTC`]),
    [lib.parseOperation, ["run:a|b\n#1#12"], { kind: "run", name: "a|b\n#1", label: "a|b\n#1 #12" }],
    [lib.parseOperation, ["receive:a|b|c#1"], { kind: "receive", name: "a|b|c", label: "a or b or c" }],
    [lib.workflowOf, [`wf.0_-${"a".repeat(45)}`], `0_-${"a".repeat(45)}`],
    ...["wf._a", "wfxa", `wf.${"a".repeat(49)}`].map(name => [lib.workflowOf, [name], undefined]),
  ]);
});

test("the queue filter matches the start of a label in any case, and bounds of several digits", () => {
  const queue = { name: "A.b", namespace: "Shop", task: "Mail", pending: 120 };
  const matches = text => lib.parseQueueFilter(text, { pending: row => row.pending })(queue);
  for (const text of ["a.B", "task:ma", "namespace:sh", "pending=120", "pending>119 pending<121"])
    assert.equal(matches(text), true, text);
  for (const text of ["task:ail", "task:shop", "pending>120", "pending>1x", "constructor=1"])
    assert.equal(matches(text), false, text);
});

test("sorting ignores case, compares every number in a name, and keeps ties in order", () => {
  const sort = (rows, descending) => lib.sortRows(rows, row => row, descending);
  assert.deepEqual(sort(["f", "B", "a1-10", "é", "b", "a1-9"], false), ["a1-9", "a1-10", "B", "b", "é", "f"]);
  assert.deepEqual(sort([undefined, "B", "a", null, "b"], true), ["B", "b", "a", undefined, null]);
  assert.deepEqual(sort([0, -1, -10, 0.5], false), [-10, -1, 0, 0.5]);
});

test("only other voters count towards the quorum, and half of the voters is too few", () => {
  const canStopFirst = (...overrides) => {
    const members = overrides.map((fields, nodeId) => ({
      nodeId,
      role: "voter",
      reachable: true,
      ...fields,
    }));
    return Object.values(lib.canStop(members[0], { members })).join();
  };
  checkCalls([
    [canStopFirst, [{}, {}], "false,1 of 2 would remain"],
    [canStopFirst, [{}, { role: "learner" }, { role: "learner" }], "false,the only voter"],
    [canStopFirst, [{}, {}, { lagEntries: 1000 }], "true,2 of 3 remain"],
    [canStopFirst, [{}, {}, { lagEntries: 3, lagging: true }], "false,node 2 lags by 3 entries"],
    [canStopFirst, [{}, { lagEntries: 1001 }, { reachable: false }], "false,node 2 is unreachable"],
    [canStopFirst, [{}, {}, {}, { reachable: false }], "false,node 3 is unreachable"],
    [canStopFirst, [{ reachable: false }, {}], "true,already unreachable"],
    [canStopFirst, [{ role: "learner" }, {}], "true,not a voter"],
  ]);
});

test("a diagnosis reads only recent history, and sums over all partitions", () => {
  const series = (...parts) => ({
    series: parts.flatMap(([count, ...rates]) => traffic(...rates).series.slice(0, count)),
  });
  const idle = { popMessages: 0, ackSuccess: 0 };
  const backlog = minuteBuckets([9999, 0, ...Array(10).fill(600)].map(pending => ({ pending })));
  const partitions = [
    ["leased", 5],
    ["ready", 3],
    ["ready", 3],
    ["older", 9],
  ].map(([state, pending]) => ({ state, pending }));
  checkCalls([
    [lib.isHealthy, [20, 1, series([1, 0, 0], [1, 0, 8], [1, 0, 0])], true],
    [lib.describeTrend, [600, { backlog }], "The backlog grows by 1/s."],
    [lib.describeTrend, [0, { backlog }], ""],
    [lib.describeCause, [series([1, 1, 1], [10, 0, 0, idle])], "No consumer is polling."],
    [lib.describeCause, [series([1, 1, 1], [1, 0, 0, idle]), 1], ""],
    [
      lib.describeCause,
      [series([1, 1, 1], [2, 0, 0, idle]), 1],
      "Consumers hold 1 message and have not acked recently. Their handlers may hang.",
    ],
    [
      lib.describeCause,
      [series([1, 0, 0, { popMessages: null }], [1, 4, 2])],
      "Consumers are 1/s slower than producers.",
    ],
    [lib.describeCause, [traffic(0.01, 0)], ""],
    [lib.describeGroup, [partitions, 0], "2 of 3 lagging partitions: ready for the next pop."],
    [lib.describeAttempts, [2, 1, undefined], "2 attempts. Retries spent: 1."],
    [lib.hasRetention, [{ retentionEnabled: true, completedRetentionSeconds: 1 }], true],
    [lib.describeRetries, [{ retryLimit: 3, retryDelay: 0, retryBackoff: 2 }], ""],
    [
      lib.limitsOfKey,
      [{ perKey: { concurrency: 1, rate: "all" } }, { rate: "own" }],
      { concurrency: 1, rate: "own" },
    ],
    [
      lib.limitsOfKey,
      [{ perKey: { concurrency: 1, rate: "all" } }, { concurrency: 2 }],
      { concurrency: 2, rate: "all" },
    ],
  ]);
  const hot = [
    { partition: "a", pending: 1 },
    { partition: "b", pending: 99 },
  ];
  assert.match(lib.describeScaling({ pending: 100, ready: 1, partitions: hot }), /b holds 99%/);
  for (const state of ["leased", "retry delay", "rate limit", "delayed", "window", "unknown"])
    assert.match(
      lib.describePartition({ state, until: new Date(9000).toISOString() }, 4000),
      / until .* \(5 s\)/,
    );
  for (const oldestAgeSeconds of [null, 60])
    assert.equal(
      lib.outboxWarnings({ updatedAt: 0, status: { oldestAgeSeconds, rejectedRows: 1 } }, 30_000).length,
      3,
    );
});

test("a series starts at the first value of any line, and has at least eleven buckets", () => {
  const history = { bucketMinutes: 5, timeRange: { to: 20 * 300_000 } };
  const buckets = [{ bucket: 0 }, { bucket: 300_000, b: 0 }, { bucket: 600_000, a: 1 }];
  const { times, values } = lib.toSeries(history, buckets, [row => row.a, row => row.b]);
  assert.deepEqual(
    [times[0], times.at(-1), values[0].slice(0, 2), values[1].slice(0, 2)],
    [300, 5700, [null, 1], [0, null]],
  );
  assert.equal(lib.toSeries(history, [], []).times.length, 11);
  assert.equal(lib.bucketRate(history, 0, 600), 2);
});

test("a run is stalled only by its own dead letter, and is invalid if any entry is", () => {
  const value = { format: 1, status: "running", tail: [], pending: {} };
  for (const fields of [{ queue: "wf.x" }, { partition: "x" }]) {
    const { runs, keys } = lib.splitKeys({
      keys: [
        { namespace: "n", value },
        { namespace: "wf.w", value: 1 },
        { namespace: "wf.w", key: "r", value },
      ],
      deadLetters: [{ queue: "wf.w", partition: "r", consumerGroup: "workflow", ...fields }],
    });
    assert.deepEqual([runs.map(run => run.status), keys.length], [["running"], 2]);
  }
  for (const fields of [
    { tail: [{}, null] },
    { pending: { a: {}, b: 1 } },
    { tail: [{ attempts: [{}, { error: "a" }] }] },
  ])
    assert.equal(lib.isRunRecord({ ...value, ...fields }), false);
});

test("a link overrides the kept parameters, and each page has a parent", context => {
  context.after(() => (location.hash = ""));
  location.hash = "#/a?bookmark=1&range=6h&q=b?c&mark=25";
  assert.equal(lib.link("b", { range: null, n: 0, q: "&", e: "" }), "#/b?n=0&q=%26&e=&mark=25");
  assert.equal(lib.currentRoute().get("q"), "b?c");
  for (const [hash, expected] of Object.entries({
    "message?queue=q&partition=p": "messages,#/partition?queue=q&name=p",
    message: "messages,#/messages",
    group: "groups,#/groups",
    workflow: "workflows,#/workflows",
  })) {
    location.hash = `#/${hash}`;
    assert.equal(Object.values(lib.parentOf(lib.currentRoute())).join(), expected);
  }
});

test("an edge runs from its group's row to the header of its target, and unconnected queues wrap", () => {
  const edge = (from, group, to) => ({ from, group, to, kind: "push" });
  const edges = [edge("a", "g", "b"), edge("b", "g", "a"), edge("a", "h", "a")];
  const queues = [..."cdefghab"].map(name => ({
    name,
    groups: ["idle", "g", "h"],
    hasProducers: name === "a",
  }));
  const { components, width, height } = lib.layOutPipeline({ queues, edges });
  const [
    {
      cards: [a, b],
      edges: [forward, backward, loop],
      producers,
    },
  ] = components;
  const ends = ({ path }) =>
    path
      .match(/[\d.]+/g)
      .map(Number)
      .filter((_, index, all) => index < 2 || index >= all.length - 2);
  const rowY = (card, group) => card.y + 84 + 56 * card.groups.indexOf(group);
  assert.deepEqual([a.groups.at(-1), a.height, b.groups], ["idle", 224, ["g", "idle", "h"]]);
  assert.deepEqual(ends(forward), [a.x + a.width, rowY(a, "g"), b.x, b.y + 28]);
  assert.deepEqual(ends(backward), [b.x, rowY(b, "g"), a.x + a.width, a.y + 28]);
  assert.deepEqual([ends(loop)[1], loop.label.y], [rowY(a, "h"), a.y - 22]);
  assert.deepEqual(ends(producers[0]), [producers[0].x + 78, a.y + 28, a.x, a.y + 28]);
  assert.ok(width <= 1040);
  assert.equal(width, Math.max(...components.map(box => box.x + box.width)));
  assert.equal(height, Math.max(...components.map(box => box.y + box.height)));
  const graph = { queues: [{ name: "a" }], groups: [{ queue: "a", group: "g" }], edges };
  assert.deepEqual(lib.structureOf(graph, new Set()).edges, []);
});

test("a date without a time is local midnight", context => {
  const { TZ } = process.env;
  context.after(() => (TZ ? (process.env.TZ = TZ) : delete process.env.TZ));
  process.env.TZ = "Asia/Tokyo";
  for (const text of ["2026-07-12", "2026-07-12 00:00"])
    assert.equal(lib.parseTime(text), Date.UTC(2026, 6, 11, 15), text);
});
