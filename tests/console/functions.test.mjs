// The console's pure functions: formatting, diagnosis, filters, rates and graph layout.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { topology } from "./fixtures.mjs";
import { importSource } from "./modules.mjs";

let lib;
before(async () => {
  const modules =
    "axis diagnosis entity exact-json flow-policy format outbox pipeline-layout queue-filter queue-options quorum recurrence shell-command sort text time-series workflow";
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
  assert.equal(lib.toQueenctl("queue", "delete", "a b"), "queenctl queue delete 'a b'");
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
