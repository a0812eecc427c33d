// The requests that each action and its undo send, without a browser or a broker.
import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { importSource } from "./modules.mjs";

const modules =
  "alerts cluster dead-letters flow groups jobs keys messages next-message queues retry timers workflows";
const {
  alerts,
  cluster,
  deadletters,
  flow,
  groups,
  jobs,
  keys,
  messages,
  nextmessage,
  queues,
  retry,
  timers,
  workflows,
} = await importSource(
  modules
    .split(" ")
    .map(name => `export * as ${name.replace("-", "")} from "./src/actions/${name}";`)
    .join(""),
);

const nowMs = Date.UTC(2030, 0, 1);
mock.method(Date, "now", () => nowMs);
const inSeconds = seconds => new Date(nowMs + seconds * 1000).toISOString();
const groupRows = [
  { name: "g", queueName: "q" },
  { name: "h", queueName: "q", conflation: true },
  { name: "other", queueName: "r" },
];

/**
 * Previews, runs and undoes an action, and compares the requests other than GETs with `expected`.
 * `response` is the body of every response, or a function of the request's path and body.
 */
async function check(action, inputs, response, ...expected) {
  const sent = [];
  globalThis.fetch = async (url, { method, body }) => {
    const path = decodeURIComponent(url.replace("api/v1/", ""));
    if (method !== "GET") sent.push([`${method} ${path}`, ...(body ? [JSON.parse(body)] : [])]);
    if (path.split("?")[0] === "consumer-groups") return Response.json(groupRows);
    return Response.json(
      typeof response === "function" ? response(path, body && JSON.parse(body)) : response,
    );
  };
  const defaults = Object.fromEntries((action.fields ?? []).map(({ name, value }) => [name, value ?? ""]));
  const send = retry.retryingSender(() => {});
  const preview = await action.preview({ ...defaults, ...inputs });
  const outcome = await preview.run?.({ send, reportProgress: () => {}, isStopped: () => false });
  await outcome?.undo?.run(send);
  assert.deepEqual(sent, expected);
  assert.ok(!outcome?.failed, outcome?.text);
  return preview;
}

const operation = (route, fields) => [`POST ${route}`, { operations: [fields] }];
const subscription = { queue: "q", group: "g" };
const cursorAt = totalConsumed => ({ q: { partitions: [{ partition: "p", totalConsumed, offsetLag: 1 }] } });
const groupPath = "consumer-groups/g/queues/q";

test("a group is paused, resumed, moved and deleted", async () => {
  const pause = paused => [`POST ${groupPath}/pause`, { paused }];
  for (const paused of [true, false])
    await check(groups.groupActions({ ...groupRows[0], paused })[0], {}, {}, pause(!paused), pause(paused));
  const seek = (target, within = "") => [`POST ${groupPath}${within}/seek`, target];
  for (const [to, target] of Object.entries({
    time: { timestamp: inSeconds(-3600) },
    start: { timestamp: new Date(0).toISOString() },
    end: { toEnd: true },
  }))
    await check(
      groups.resetOffsets(subscription),
      { to },
      {},
      seek({ ...target, dryRun: true }),
      seek({ ...target, dryRun: true }),
      seek(target),
    );
  const partition = { ...subscription, partition: "p" };
  const dryRun = { offset: 0, dryRun: true };
  const seeks = [dryRun, dryRun, { offset: 0 }, { offset: 7 }].map(target => seek(target, "/partitions/p"));
  await check(groups.resetOffsets(partition, 3), { to: "offset", offset: "0" }, cursorAt(7), ...seeks);
  const { confirmation, warnings } = await check(groups.deleteGroup(subscription, 1), {}, {}, [
    `DELETE ${groupPath}`,
  ]);
  assert.equal(confirmation, "g");
  assert.match(warnings[0], /repeats completed work/);
  assert.match(warnings[1], /lag of 1 message may be lost/);
});

test("a change to a flow policy keeps the rest of it", async () => {
  const named = { concurrency: 1, rate: null, weight: 2, priority: -1 };
  const policy = {
    concurrency: 9,
    rate: { messages: 5, perMs: 2000, burst: 4 },
    keySeparator: "/",
    perKey: { concurrency: 3, rate: null },
    keys: { a: named, b: named },
  };
  const put = changes => [`PUT ${groupPath}/flow`, { ...policy, ...changes }];
  const clear = [`DELETE ${groupPath}/flow`];
  const perKey = { concurrency: 3, rate: { messages: 50, perMs: 1000, burst: 5 } };
  const added = { ...named, concurrency: null, weight: 1, priority: 0 };
  for (const [action, inputs, request] of [
    [flow.editFlowPolicy(subscription, policy), { "perKey-messages": "50" }, put({ perKey })],
    [
      flow.editKey(subscription, "a", named),
      { weight: "7" },
      put({ keys: { a: { ...named, weight: 7 }, b: named } }),
    ],
    [flow.editKey(subscription), { key: "c" }, put({ keys: { ...policy.keys, c: added } })],
    [flow.removeKey(subscription, "a"), {}, put({ keys: { b: named } })],
    [flow.removeFlowPolicy(subscription), {}, clear],
  ])
    await check(action, inputs, { flow: policy }, request, put({}));
  const inputs = { group: "g", "group-concurrency": "9" };
  const created = put({ rate: null, keySeparator: null, perKey: null, keys: {} });
  await check(flow.limitGroup("q"), inputs, { flow: null }, created, clear);
  await check(flow.limitGroup("q"), inputs, { flow: policy });
});

test("only the previewed dead letters are replayed or deleted", async () => {
  const filter = { queue: "q", consumerGroup: "g", partition: "p", signature: "s" };
  const own = { deliverTo: "group" };
  const batches = [{ dryRun: true }, { limit: 1000, ...own }, { limit: 5, ...own }];
  const page = { total: 2, messages: [{ failedAt: inSeconds(-1) }] };
  const progress = (_, { limit } = {}) => ({
    ...page,
    matched: 1005,
    moved: limit,
    duplicate: 0,
    remaining: 9,
  });
  await check(
    deadletters.replayMatching(filter),
    {},
    progress,
    ...batches.map(batch => ["POST dlq/replay", { ...filter, to: inSeconds(-1), ...batch }]),
  );
  const letters = [2, 1].map(offset => ({
    ...filter,
    id: `d${offset}`,
    offset,
    partitionId: "i",
    transactionId: "t",
  }));
  await check(
    deadletters.replaySelected(letters),
    {},
    { result: "moved" },
    ["POST dlq/d1/replay", own],
    ["POST dlq/d2/replay", own],
  );
  const where = [{ field: "transactionId", op: "=", value: "t" }];
  const count = ["POST dlq/replay", { queue: "q", partition: "p", where, dryRun: true }];
  await check(deadletters.deleteDeadLetter(letters[0]), {}, { matched: 2, messages: letters }, count, count, [
    "DELETE messages/i/t",
  ]);
  await check(deadletters.deleteMatching(filter), {}, page, [
    `DELETE dlq?${new URLSearchParams(filter)}&to=${inSeconds(-1)}`,
  ]);
  await check(deadletters.deleteMatching({ ...filter, signature: "" }), {}, page);
});

test("a job offers the actions that fit its status", async () => {
  const cancel = ["DELETE jobs/q/p/1"];
  const again = fields => ["POST jobs/q/retry", { consumerGroup: "g", ...fields }];
  for (const [status, requests] of Object.entries({
    scheduled: [cancel],
    waiting: [cancel],
    running: [cancel],
    retrying: [again({ names: ["p/1"] }), cancel],
    dead: [again({ names: ["p/1"], dead: true })],
    completed: [],
  })) {
    const actions = jobs.jobActions({ queue: "q", name: "p/1", status, groups: [{ status }] }, "g");
    assert.equal(actions.length, requests.length, status);
    for (const [index, action] of actions.entries()) {
      const responses = [{ status }, {}, { status }, {}, { status: "cancelled" }];
      await check(action, {}, () => responses.shift(), requests[index]);
    }
  }
  await check(jobs.retryJobs("q", "g"), {}, {}, again({ all: true }));
});

test("keys and locks change only from the version that was shown", async () => {
  const response = { results: [{ applied: true, released: true, acquired: true, version: 8, token: 8 }] };
  const write = fields => operation("kv", { op: "put", ns: "n", key: "k", ...fields });
  for (const [ttl, expiresAt, expiry] of [
    ["2m", inSeconds(120), { ttlSeconds: 120 }],
    ["", null, { forever: true }],
  ]) {
    const row = { key: "k", value: 1, version: 7, expiresAt };
    const put = (value, expect) => write({ value, expect, ...expiry });
    await check(keys.createKey("n", "k"), { value: "1", ttl }, response, put(1, 0));
    await check(keys.editKey("n", row), { value: "2" }, response, put(2, 7), put(1, 8));
    await check(keys.deleteKey("n", row), {}, response, write({ op: "delete", expect: 7 }), put(1, 0));
  }
  const holder = keys.toLockHolder({ key: "report#2", value: { owner: "me" }, version: 7 });
  await check(
    keys.releaseLock(holder),
    {},
    response,
    operation("locks", { op: "release", name: "report", slot: 2, token: 7 }),
  );
  await check(
    alerts.acknowledgeAlert({ id: "a#b", title: "t" }),
    { owner: "me" },
    response,
    operation("locks", { op: "acquire", name: "needs/a_b", owner: "me", ttlSeconds: 3600 }),
    operation("locks", { op: "release", name: "needs/a_b", token: 8 }),
  );
});

test("a timer is created, fired, cancelled and restored with all of its fields", async () => {
  const address = { queue: "q", timerKey: "k", partition: "p" };
  const schedule = fields => operation("timers", { op: "schedule", ...address, ...fields });
  const cancel = ["DELETE timers/q/k"];
  const cron = { cron: "0 9 * * *", timeZone: "Asia/Tokyo" };
  for (const [repeat, rule] of Object.entries({
    once: { delayMs: 300_000 },
    every: { every: 3_600_000 },
    cron,
  })) {
    const inputs = { repeat, key: "k", partition: "p", payload: "5", ...cron };
    await check(timers.createTimer("q"), inputs, { results: [{}] }, schedule({ ...rule, data: 5 }), cancel);
    const fields = {
      txn: "t",
      payload: "NQ==",
      payloadZstd: true,
      headers: { a: "b" },
      until: inSeconds(900),
      count: 3,
      catchUp: "all",
      ...rule,
    };
    const timer = { ...address, ...fields, deliverAt: inSeconds(32), run: 1 };
    const responses = [
      { ...timer, found: true },
      { status: "cancelled" },
      { found: false },
      { results: [timer] },
    ];
    await check(
      timers.cancelTimer(timer),
      {},
      () => responses.shift(),
      cancel,
      schedule({ ...fields, delayMs: rule === cron ? 2000 : 32_000 }),
    );
  }
  await check(timers.fireTimer(address), {}, { status: "fired" }, ["POST timers/q/k", { fire: true }]);
});

test("a message is pushed, consumed and dead-lettered", async () => {
  const ids = { transactionId: "t", partitionId: "i" };
  const target = { queue: "q", partition: "p" };
  const respond = path =>
    ["push", "ack"].includes(path)
      ? [{ ...ids, success: true }]
      : {
          ...cursorAt(7),
          queues: [],
          partitions: [
            { id: "longer", partition: "pp", state: "ready", pending: 1 },
            { id: "i", partition: "p" },
          ],
          messages: path.includes("consumerGroup=g&subscriptionMode=all&batch=1&")
            ? [{ ...ids, leaseId: "l" }]
            : [],
          entries: [{ records: [ids] }],
        };
  await check(messages.pushMessage(target), { payload: "5", id: "t", headers: "a: b:c\n\nd: e" }, respond, [
    "POST push",
    { items: [{ ...target, transactionId: "t", payload: 5, headers: { a: "b:c", d: "e" } }] },
  ]);
  const ack = fields => ["POST ack", { ...ids, consumerGroup: "g", ...fields }];
  const dead = { status: "dlq", error: "dead-lettered by an operator" };
  for (const result of [
    { status: "completed" },
    { status: "failed", error: "failed from the console" },
    dead,
  ])
    await check(
      messages.consumeMessage("q"),
      { group: "g", status: result.status },
      respond,
      ack({ leaseId: "l", ...result }),
    );
  await check(
    nextmessage.deadLetterNext({ ...target, group: "g" }),
    {},
    path => (/^dlq.*consumerGroup=g/.test(path) ? { messages: [{ ...ids, id: "own" }] } : respond(path)),
    ["POST fetch", { entries: [{ ...target, offset: 7, maxBytes: 1 }] }],
    ack(dead),
    ["POST dlq/own/replay", { deliverTo: "group" }],
  );
});

test("a queue is created, edited, purged and deleted", async () => {
  const configure = options => ["POST configure", { queue: "q", options }];
  const create = queues.createQueue();
  const typed = { queue: "q", leaseTime: "7", retryJitter: "0.25", maxStoredBytes: "2 MiB" };
  const options = { leaseTime: 7, retryJitter: 0.25, maxStoredBytes: 2 << 20 };
  await check(create, typed, { queues: [] }, configure(options));
  const form = { ...Object.fromEntries(create.fields.map(({ name, value }) => [name, value])), ...typed };
  const presets = create.fields.find(({ name }) => name === "type").presets("jobs", form);
  await check(
    create,
    { ...typed, ...presets, type: "jobs" },
    { queues: [] },
    configure({ ...options, unordered: true }),
  );
  await assert.rejects(check(create, typed, { queues: [{ name: "q" }] }), /already exists/);

  const queue = {
    name: "q",
    namespace: "n",
    task: "t",
    options: { ...options, unordered: false, idlePartitionSeconds: 0 },
    messages: {},
  };
  await check(
    queues.editOptions(queue),
    { leaseTime: "8" },
    queue,
    configure({ leaseTime: 8 }),
    configure({ leaseTime: 7 }),
  );
  const types = [true, false].map(unordered => configure({ unordered, idlePartitionSeconds: 0 }));
  await check(queues.editOptions(queue), { unordered: "on" }, queue, ...types);
  await assert.rejects(
    check(queues.editOptions({ ...queue, partitions: 1 }), { unordered: "on" }),
    /no partitions/,
  );

  const skips = extra =>
    ["g", "h"].map(group => [`POST consumer-groups/${group}/queues/q/seek`, { toEnd: true, ...extra }]);
  const { request, laterRequests } = await check(
    queues.purgeQueue("q"),
    {},
    { skipped: 1 },
    ...skips({ dryRun: true }),
    ...skips({ dryRun: true }),
    skips()[0],
    skips({ dryRun: true })[1],
    skips()[1],
  );
  assert.deepEqual(
    [request, ...laterRequests].map(({ path, body }) => [
      path.replace("api/v1/", "POST "),
      JSON.parse(JSON.stringify(body)),
    ]),
    skips(),
  );
  const deletion = ["DELETE resources/queues/q"];
  await check(
    queues.purgeQueue("q"),
    { mode: "delete" },
    { ...queue, members: [] },
    deletion,
    configure({ ...queue.options, namespace: "n", task: "t" }),
  );
  await check(queues.purgeQueue("q"), { mode: "delete" }, { ...queue, options: { encryptionEnabled: true } });
  await check(queues.purgeQueue("q"), { mode: "delete" }, { ...queue, options: { unordered: true } });
  assert.equal((await check(queues.deleteQueue("q"), {}, queue, deletion)).confirmation, "q");
});

test("cluster actions address the chosen node", async () => {
  const members = [1, 2, 3].map(nodeId => ({
    nodeId,
    role: "voter",
    reachable: true,
    raftAddr: "r",
    httpAddr: "h",
  }));
  const view = { self: 1, members };
  const add = id => ["POST system/raft/membership/learners", { id, raft: "r", http: "h" }];
  const remove = id => [`DELETE system/raft/membership/members/${id}`];
  const transfer = (group, to) => [`POST admin/groups/${group}/transfer`, { to }];
  await check(cluster.addNode(view), { raft: "r", http: "h" }, view, add(4), remove(4));
  const { effects } = await check(cluster.removeNode(members[1], view), {}, view, remove(2), add(2));
  assert.match(effects[0], /tolerate 0 failures/);
  await check(cluster.promoteNode(members[1]), {}, {}, ["POST system/raft/membership/promote", { ids: [2] }]);
  await check(cluster.transferLeadership(members[0], view, [5]), {}, {}, transfer(5, 2), transfer(5, 1));
  await check(
    cluster.transferLeadership(members[0], view, [0, 5]),
    { to: "3" },
    {},
    transfer(0, 3),
    transfer(5, 3),
  );
  await check(cluster.createBackup(), { to: "/b" }, {}, ["POST admin/backups", { to: "/b" }]);
  await check(cluster.passivateActor("a"), {}, {}, ["POST admin/actors/a/passivate"]);
});

test("a run is started, signalled, stopped, resumed and retried", async () => {
  const run = { workflow: "w", id: "r" };
  const record = {
    format: 2,
    uid: "u",
    status: "running",
    pending: {},
    tail: [],
    error: null,
    endedAt: null,
  };
  const stored = changes => path =>
    path === "push"
      ? [{ status: "queued" }]
      : {
          success: true,
          total: 1,
          messages: [{ failedAt: inSeconds(-1) }],
          found: path === "kv/wf.w/r",
          version: 7,
          value: { ...record, ...changes },
        };
  const item = payload => ({ queue: "wf.w", partition: "r", payload });
  const push = payload => ["POST push", { items: [item(payload)] }];
  const commit = (payload, ...kv) => [
    "POST transaction",
    { operations: [{ type: "push", ...item(payload) }], kv },
  ];
  const queued = {
    op: "put",
    ns: "wf.w",
    key: "r",
    value: { ...record, status: "queued" },
    expect: 7,
    required: true,
    forever: true,
  };
  const start = [workflows.startRun("w"), { id: "r", input: "5" }];
  await check(...start, stored({ status: "unstarted" }), commit({ type: "start", input: 5 }, queued));
  await assert.rejects(check(...start, stored()), /already has this id/);
  await check(
    workflows.signalRun(run, "go"),
    { value: "5" },
    stored(),
    push({ type: "signal", name: "go", value: 5 }),
  );
  for (const [type, op] of Object.entries({ cancel: "putIfAbsent", terminate: "put" })) {
    const hint = { op, ns: "wf.w.cancel", key: "r", value: type, forever: true };
    await check(workflows.stopRun(run, type), {}, stored(), commit({ type }, hint));
    await check(workflows.stopRun(run, type), {}, stored({ status: "completed" }));
  }
  const again = { type: "retry", uid: "u" };
  const rows = [
    { ...run, detail: "timed out" },
    { ...run, id: "other", detail: "declined" },
  ];
  await check(
    workflows.repairRuns("Resume", rows),
    { error: "timed" },
    stored(),
    ["POST dlq/replay", { queue: "wf.w", partition: "r", consumerGroup: "workflow", to: inSeconds(-1) }],
    push(again),
  );
  const failed = { status: "failed", error: { code: "step_failed", message: "" }, endedAt: 1 };
  const [route, body] = commit(again, queued, { op: "delete", ns: "wf.w.index", key: "failed/r" });
  const purge = [{ op: "cancel", queue: "wf.w", timerKey: "u:purge" }];
  await check(workflows.retryRun(run), {}, stored(failed), [route, { ...body, timers: purge }]);
  for (const obstacle of [{ parent: run }, { noRetry: "it has compensated" }, { error: null }])
    await check(workflows.retryRun(run), {}, stored({ ...failed, ...obstacle }));
});

test("a write with an unknown outcome is resent with its token and its idempotency key", async () => {
  const attempts = [];
  globalThis.fetch = async (_, { headers }) =>
    Response.json({}, { status: attempts.push(headers) === 1 ? 503 : 400 });
  await assert.rejects(
    retry.retryingSender(() => {})({ method: "POST", path: "api/v1/push", body: {} }),
    /400/,
  );
  const headers = { Authorization: "Bearer token", "Idempotency-Key": attempts[0]["Idempotency-Key"] };
  const call = attempts[0]["Queen-Attempt"].split(";call=")[1];
  const numbered = [1, 2].map(number => ({ ...headers, "Queen-Attempt": `${number};call=${call}` }));
  assert.deepEqual(attempts, numbered);
});

test("a proxy's failure is retried as the same call", async () => {
  const statuses = [502, 504, 200];
  const calls = new Set();
  globalThis.fetch = async (_, { headers }) => {
    calls.add(headers["Queen-Attempt"].split(";call=")[1]);
    return new Response("", { status: statuses.shift() });
  };
  await retry.retryingSender(() => {})(groups.seekRequest(subscription, { toEnd: true }));
  assert.deepEqual([statuses.length, calls.size], [0, 1]);
});

test("a refused repeat leaves the outcome of an action unknown", async () => {
  const statuses = [503, 507];
  globalThis.fetch = async () => Response.json({}, { status: statuses.shift() });
  const send = retry.retryingSender(() => {});
  await assert.rejects(send({ method: "POST", path: "api/v1/dlq/replay" }), /may or may not/);
});

test("a node operation is not repeated after a lost response", async () => {
  const send = retry.retryingSender(retrying => assert.ok(!retrying));
  globalThis.fetch = () => Promise.reject(new Error("reset"));
  for (const route of ["backups", "actors/a/passivate", "groups/0/transfer"])
    await assert.rejects(send({ method: "POST", path: `api/v1/admin/${route}` }), error =>
      retry.describeError(error).includes("outcome is unknown"),
    );
});

/** Runs an action that must not succeed, and returns what the user is told. Responses come in order. */
async function refusal(action, inputs, ...responses) {
  globalThis.fetch = async url => {
    if (url.endsWith("consumer-groups")) return Response.json(groupRows);
    const response = responses.length > 1 ? responses.shift() : responses[0];
    return response instanceof Response ? response : Response.json(response);
  };
  const defaults = Object.fromEntries((action.fields ?? []).map(({ name, value }) => [name, value ?? ""]));
  const send = retry.retryingSender(() => {});
  try {
    const { run, effects } = await action.preview({ ...defaults, ...inputs });
    if (!run) return `preview: ${effects}`;
    const outcome = await run({ send, reportProgress: () => {}, isStopped: () => false });
    if (outcome.failed) return `failed: ${outcome.text}`;
    await outcome.undo?.run(send);
    return `succeeded: ${outcome.text}`;
  } catch (error) {
    return `${error.field ?? "error"}: ${error.message}`;
  }
}

test("invalid input is reported under its field", async () => {
  const run = { workflow: "w", id: "r" };
  for (const [action, field, value, others] of [
    [groups.resetOffsets(subscription), "time", "soon"],
    [groups.resetOffsets(subscription), "offset", "-1", { to: "offset" }],
    [flow.editKey(subscription), "weight", "0"],
    [flow.editKey(subscription), "priority", "-10"],
    [flow.editKey(subscription), "key", "a"],
    [flow.limitGroup("q"), "group-burst", "5"],
    [keys.createKey("n", "k"), "value", "{"],
    [keys.createKey("n", "k"), "ttl", "5"],
    [messages.pushMessage(), "headers", "a"],
    [messages.pushMessage(), "headers", "a: 1\na: 2"],
    [queues.createQueue(), "retryBackoff", "3", { queue: "q", retryDelay: "0" }],
    [queues.createQueue(), "retryJitter", "half", { queue: "q" }],
    [queues.createQueue(), "maxStoredBytes", "5 M", { queue: "q" }],
    [timers.createTimer("q"), "every", "0.9s", { repeat: "every" }],
    [timers.createTimer("q"), "cron", "0 9 * *", { repeat: "cron" }],
    [workflows.startRun("w"), "id", "é".repeat(101)],
    [workflows.startRun("w"), "id", ".."],
    [workflows.startRun("w"), "input", `"${"a".repeat(2 << 20)}"`],
    [workflows.signalRun(run), "name", "a|b"],
    [workflows.signalRun(run), "name", "a".repeat(101)],
  ]) {
    const response = { queues: [], flow: field === "key" ? { keys: { a: {} } } : null };
    assert.match(await refusal(action, { ...others, [field]: value }, response), new RegExp(`^${field}: `));
  }
});

test("an action or undo that has no effect is not reported as a success", async () => {
  const result = fields => ({ results: [fields] });
  const rejected = (status, code) => Response.json({ code }, { status });
  const row = { key: "k", value: 1, version: 7 };
  const timer = { queue: "q", timerKey: "k", partition: "p", txn: "t", found: true };
  const cancelled = [timers.cancelTimer(timer), {}, timer, { status: "cancelled" }];
  const created = [timers.createTimer("q"), { key: "k" }, {}, {}, result({ txn: "t" })];
  const target = { ...subscription, partition: "p" };
  const listed = { partitions: [{ id: "i", partition: "p" }] };
  const next = [{}, cursorAt(7), listed, { entries: [{ records: [{ transactionId: "t" }] }] }];
  const leased = {
    q: { partitions: [{ ...cursorAt(7).q.partitions[0], leaseActive: true, workerId: "w" }] },
  };
  const filtered = { q: { ...cursorAt(7).q, where: "a = 1" } };
  const seek = [groups.resetOffsets(target), {}, { skipped: 1 }, { skipped: 1 }, cursorAt(7), {}];
  const push = [messages.pushMessage(target), {}, { queues: [] }];
  const consume = [messages.consumeMessage("q"), {}, { partitions: [{ state: "ready", pending: 1 }] }];
  const run = { workflow: "w", id: "r" };
  const record = fields => ({ found: true, value: { format: 2, pending: {}, tail: [], ...fields } });
  const running = record({ status: "running" });
  const failed = record({ status: "failed", error: { code: "step_failed", message: "" } });
  const failedAt = seconds => ({ total: 1, messages: [{ failedAt: inSeconds(seconds) }] });
  const replay = [deadletters.replaySelected([{ ...target, id: "d" }]), {}];
  const [cancelJob] = jobs.jobActions({ queue: "q", name: "j", status: "running", groups: [] });
  const [cancelScheduled] = jobs.jobActions({ queue: "q", name: "j", status: "scheduled", groups: [] });
  const recreation = [
    queues.purgeQueue("q"),
    { mode: "delete" },
    { count: 0 },
    { options: {}, messages: {} },
  ];
  const voters = (...ids) => ({ members: ids.map(nodeId => ({ nodeId, role: "voter", reachable: true })) });
  const fullVoter = { role: "voter", host: { disk: { writesRefused: true } } };
  for (const [expected, ...steps] of [
    [/^failed: Nothing.*disk is full/, ...recreation, { members: [fullVoter] }],
    [/^failed: Nothing.*disk is full/, ...recreation, rejected(403), { raft: { storageReady: false } }],
    [
      /^failed.*voters have changed/,
      cluster.removeNode({ nodeId: 4 }, voters(1, 2, 3, 4)),
      {},
      voters(1, 2, 4),
    ],
    [/^error.*become a voter/, cluster.addNode(voters(1)), { raft: "r", http: "h" }, {}, voters(1, 2)],
    [/^failed.*already exists/, keys.createKey("n", "k"), {}, result({})],
    [/^failed.*has changed/, keys.editKey("n", row), { value: "2" }, result({})],
    [/^failed.*has changed/, keys.deleteKey("n", row), {}, result({})],
    [/^error.*has changed/, keys.deleteKey("n", row), {}, result({ applied: true }), result({})],
    [/^failed.*taken over/, keys.releaseLock({}), {}, result({})],
    [/^failed.*acknowledged/, alerts.acknowledgeAlert({ id: "a" }), { owner: "me" }, result({})],
    [/^failed.*already completed/, cancelJob, {}, { status: "completed" }],
    [/^failed.*absent/, timers.fireTimer(timer), {}, { status: "absent" }],
    [/^failed.*replaced/, timers.cancelTimer(timer), {}, { ...timer, txn: "newer" }],
    [/^failed.*no longer exists/, timers.cancelTimer(timer), {}, timer, { status: "absent" }],
    [/^error.*scheduled again/, ...cancelled, timer],
    [/^error.*it replaced one/, ...cancelled, {}, result({ status: "rescheduled" })],
    [/^error.*scheduled again/, ...created, { ...timer, txn: "newer" }],
    [/^error.*no longer exists/, ...created, timer, { status: "absent" }],
    [/^failed.*has moved/, nextmessage.deadLetterNext(target), ...next, cursorAt(6)],
    [/^failed.*worker has taken/, nextmessage.deliverNow(target), ...next, leased],
    [/^failed.*stale/, nextmessage.deliverNow(target), ...next, cursorAt(7), [{ error: "stale" }]],
    [/^preview.*filter/, nextmessage.deadLetterNext(target), ...next.with(1, filtered)],
    [/^error.*newer messages/, ...seek, cursorAt(9)],
    [/^succeeded/, ...seek, cursorAt(8)],
    [/^failed.*has moved/, groups.resetOffsets(target), {}, { again: 0 }, { again: 1 }],
    [/^failed.*become due/, cancelScheduled, {}, { status: "scheduled" }, {}, { status: "running" }],
    [/^failed.*already has/, ...push, [{ status: "duplicate" }]],
    [/^failed.*full/, ...push, [{ status: "error", error: "full" }]],
    [/^failed.*pop was empty/, ...consume, null],
    [/^failed.*stale/, ...consume, { messages: [{}] }, [{ error: "stale" }]],
    [/^failed.*not pushed/, workflows.signalRun(run, "go"), {}, running, running, [{ status: "error" }]],
    [/^failed.*conflict/, workflows.stopRun(run, "cancel"), {}, running, running, { error: "conflict" }],
    [/^preview.*terminate/, workflows.retryRun(run), {}, failed, { found: true, value: "terminate" }],
    [/^failed.*cancel/, workflows.retryRun(run), {}, failed, {}, { found: true, value: "cancel" }],
    [/^failed.*no longer found/, ...replay, rejected(404, "not_found")],
    [/^error.*409/, ...replay, rejected(409, "other")],
    [
      /^failed.*Skipped 1 duplicate. Not replayed: 2/,
      deadletters.replayMatching(target),
      {},
      failedAt(1),
      { matched: 5, moved: 2, duplicate: 1, remaining: 0 },
    ],
  ])
    assert.match(await refusal(...steps), expected);
});

test("an alert links to its subject", () => {
  for (const [fields, url] of [
    [{ outbox: "o" }, "outboxes"],
    [{ workflow: "w", partition: "r", count: 1 }, "run?workflow=w&name=r"],
    [{ workflow: "w", partition: "r", count: 2 }, "workflow?name=w"],
    [{ queue: null, rule: "dead-letters" }, "dead"],
    [{ rule: "queue-full", group: "g" }, "queue?name=q"],
    [{ rule: "timer-failing" }, "timers?queue=q"],
    [{ partition: "p", group: "g" }, "partition?queue=q&name=p"],
  ]) {
    const alert = { rule: "stalled", queue: "q", group: null, partition: null, actions: [], ...fields };
    assert.equal(alerts.alertLink(alert), `#/${url}`);
  }
});

const toText = node =>
  typeof node === "object"
    ? [node?.props?.children ?? (Array.isArray(node) ? node : [])].flat().map(toText).join("")
    : String(node || "");

test("a preview warns, or offers nothing to run, exactly when it should", async () => {
  const node = (nodeId, reachable = true) => ({ nodeId, role: "voter", reachable });
  const degraded = { self: 1, members: [node(1), node(2, false)] };
  const options = {
    unordered: false,
    idlePartitionSeconds: 0,
    maxStoredBytes: 0,
    retryLimit: 2,
    retryDelay: 1000,
    retryBackoff: 1,
    retryDelayMax: 9000,
  };
  const edit = fields =>
    queues.editOptions({ name: "q", storedBytes: 1000, options: { ...options, ...fields } });
  const policy = { flow: { keySeparator: "/", keys: {} } };
  const run = { workflow: "w", id: "r" };
  const record = (status, fields) => ({
    found: true,
    value: { format: 2, status, pending: {}, tail: [], ...fields },
  });
  const held = length => ({ partitions: Array.from({ length }, () => ({ state: "rate limit" })) });
  const target = { ...subscription, partition: "p" };
  const letters = { matched: 1000, messages: [{ failedAt: inSeconds(0) }] };
  const runs = length => Array.from({ length }, (_, id) => ({ id: `${id}` }));
  // Each row is matched against "runnable|effects|warnings|number of later requests".
  for (const [expected, action, inputs, response] of [
    [/^false.*No other voter/, cluster.transferLeadership(node(1), degraded, [0])],
    [/^false.*Only the leader/, cluster.transferLeadership(node(2), degraded, [0])],
    [/no quorum/, cluster.removeNode(node(1), degraded)],
    [/^false/, cluster.addNode(degraded), { raft: "r" }],
    [/^false/, cluster.addNode(degraded), { http: "h" }],
    [/^false/, alerts.acknowledgeAlert({ id: "a" }), { owner: " " }],
    [/will refuse pushes.*stays full/, edit(), { maxStoredBytes: "1000" }],
    [/^true.*\|\|0$/, edit({ maxWaitTimeSeconds: 1 }), { maxStoredBytes: "1001" }],
    [/leaves a partition behind/, edit({ maxWaitTimeSeconds: 1 }), { unordered: "on" }],
    [/^true.*\|\|0$/, edit({ maxWaitTimeSeconds: 1 }), { unordered: "on", idlePartitionSeconds: "1" }],
    [/Retries wait 1 s, 2 s/, edit(), { retryBackoff: "2" }],
    [/^false.*No messages are pending/, queues.purgeQueue("q"), {}, { skipped: 0 }],
    [/^false.*none can skip/, queues.purgeQueue("new"), {}, { skipped: 1 }],
    [/No partition has this key/, flow.editKey(subscription), { key: "a/b" }, policy],
    [
      /^true\|Weight: 1 → 2.,The change.*\|\|0$/,
      flow.editKey(subscription),
      { key: "a", weight: "2" },
      policy,
    ],
    [/^false.*does not name/, flow.removeKey(subscription, "a"), {}, policy],
    [/^false.*no flow policy/, flow.removeFlowPolicy(subscription), {}, { flow: null }],
    [/^true.*\|\|0$/, groups.resetOffsets(subscription), {}, { again: 0 }],
    [/^false.*A rate limit holds/, messages.consumeMessage("q"), {}, held(999)],
    [/^true.*next ready message.*creates the consumer group/, messages.consumeMessage("q"), {}, held(1000)],
    [/next ready/, messages.consumeMessage("q"), { group: "g" }, held(1000)],
    [/skips all older/, messages.consumeMessage("q"), { group: "h" }, held(1000)],
    [/own workers/, messages.consumeMessage("q"), { group: "g" }, held(1000)],
    [/does not exist yet/, messages.pushMessage(target), {}, { queues: [] }],
    [
      /q \/ p\/t\.\|\|0$/,
      messages.pushMessage(target),
      { id: "t" },
      { queues: [{ name: "q", options: { unordered: true } }] },
    ],
    [
      /^false.*in the meantime/,
      nextmessage.deliverNow(target),
      {},
      { q: { partitions: [{ partition: "p", offsetLag: 0 }] } },
    ],
    [/^false/, keys.createKey("", "k")],
    [/^false/, keys.createKey("n", "")],
    [
      /will be replaced/,
      timers.createTimer("q"),
      { key: "k", repeat: "every", every: "1s" },
      { found: true },
    ],
    [/^false/, timers.createTimer(), { key: "k" }],
    [/later runs/, timers.cancelTimer({ every: 1000 })],
    [/runs continue/, timers.fireTimer({ cron: "@daily" })],
    [
      /^true.*group that failed.*\|\|0$/,
      deadletters.replayMatching({ queue: "q", consumerGroup: "g" }),
      {},
      letters,
    ],
    [/^true.*\|\|1$/, deadletters.replayMatching({ queue: "r" }), {}, { ...letters, matched: 1001 }],
    [/^false/, deadletters.replayMatching({ queue: "q" }), {}, { ...letters, matched: 0 }],
    [/^false/, deadletters.deleteMatching({ queue: "q" }), {}, { messages: [] }],
    [/^true/, workflows.startRun("w"), { id: "a".repeat(200) }],
    [/waits for no signal/, workflows.signalRun(run, "a".repeat(100)), {}, record("running")],
    [
      /^true.*\|\|0$/,
      workflows.signalRun(run, "a"),
      {},
      record("running", { pending: { "receive:a#1": {} } }),
    ],
    [/^false.*ended/, workflows.signalRun(run, "a"), {}, record("failed")],
    [/children are cancelled/, workflows.stopRun(run, "cancel"), {}, record("running")],
    [/descendants are terminated/, workflows.stopRun(run, "terminate"), {}, record("running")],
    [/stay blocked/, workflows.stopRun(run, "cancel"), {}, record("blocked")],
    [/^true.*\|\|0$/, workflows.stopRun(run, "terminate"), {}, record("blocked")],
    [/^false.*not started/, workflows.resumeRun(run), {}, { total: 0 }],
    [/^false.*ended/, workflows.resumeRun(run), {}, record("failed", { uid: "u" })],
    [/3, 4\./, workflows.repairRuns("Resume", runs(5))],
    [/3, 4 and more/, workflows.repairRuns("Resume", runs(6))],
    [/^false/, workflows.repairRuns("Resume", runs(1)), { error: "a" }],
  ]) {
    globalThis.fetch = async url =>
      Response.json(url.endsWith("consumer-groups") ? groupRows : (response ?? {}));
    const defaults = Object.fromEntries((action.fields ?? []).map(({ name, value }) => [name, value ?? ""]));
    const preview = await action.preview({ ...defaults, ...inputs });
    const parts = [
      !!preview.run,
      preview.effects.map(toText),
      preview.warnings,
      preview.laterRequests?.length ?? 0,
    ];
    assert.match(parts.join("|"), expected, `${action.label}: ${parts.join("|")}`);
  }
});

test("a start with an input above 32 KiB needs format 2", async () => {
  globalThis.fetch = async () => Response.json({});
  for (const format of [1, 2]) {
    const input = JSON.stringify("a".repeat((32 << 10) - 3 + format));
    const { request } = await workflows.startRun("w").preview({ id: "r", input });
    assert.deepEqual([request.body.kv[0].value.format, request.body.kv[0].expect], [format, 0]);
  }
});

test("a recurring timer is restored with its remaining runs, unless it may have run", async () => {
  const address = { queue: "q", timerKey: "k" };
  for (const [seconds, rule, restored] of [
    [0, { every: 1000 }],
    [1, { every: 1000 }, { delayMs: 1000 }],
    [60, { cron: "@daily" }, {}],
  ]) {
    const timer = { ...address, ...rule, deliverAt: inSeconds(seconds), count: 5, run: 3, found: true };
    const responses = [timer, { status: "cancelled" }, {}, { results: [timer] }];
    const undo = restored
      ? [operation("timers", { op: "schedule", ...address, ...rule, count: 3, ...restored })]
      : [];
    await check(timers.cancelTimer(timer), {}, () => responses.shift(), ["DELETE timers/q/k"], ...undo);
  }
});

test("an alert's suggestion becomes the matching action, and long ids keep distinct locks", () => {
  for (const [fields, method, path, expected] of [
    [{}, "POST", "/a/pause", "Resume read-write"],
    [{}, "DELETE", "/g/queues/q", "Delete group admin"],
    [{}, "DELETE", "/consumer-groups/g", "Fix admin"],
    [{ group: null }, "DELETE", "/a", "Fix admin"],
    [{ workflow: "w" }, "POST", "/dlq/replay", "Fix read-write"],
  ]) {
    const [{ action, request }] = alerts.suggestedActions({
      ...subscription,
      ...fields,
      actions: [{ text: "Fix", method, path }],
    });
    assert.deepEqual([`${action.label} ${action.role}`, `/${request.path}`], [expected, path]);
  }
  const stem = "a".repeat(50);
  const locks = ["", "b", "c"].map(end => alerts.acknowledgementLock({ id: stem + end }));
  assert.deepEqual([locks[0], new Set(locks).size], [`needs/${stem}`, 3]);
});

test("a download reads every page, and fails if the dead letters have changed", async () => {
  globalThis.fetch = async url => Response.json({ total: 2, messages: [url.split("offset=")[1]] });
  assert.deepEqual(await deadletters.readForDownload({ queue: "q" }, 2), ['"0"', '"1"']);
  await assert.rejects(deadletters.readForDownload({ queue: "q" }, 3), /have changed/);
});

test("a stopped bulk action sends nothing", async () => {
  const failure = { matched: 2, messages: [{ failedAt: inSeconds(0) }], total: 1 };
  globalThis.fetch = async url => Response.json(url.endsWith("consumer-groups") ? [] : failure);
  for (const action of [
    deadletters.replayMatching(subscription),
    deadletters.replaySelected([{ id: "d" }]),
    workflows.repairRuns("Resume", [{ workflow: "w", id: "r" }]),
  ]) {
    const { run } = await action.preview({ error: "" });
    const outcome = await run({ send: assert.fail, reportProgress: () => {}, isStopped: () => true });
    assert.equal(outcome.failed, true);
  }
});

test("equal writes share an idempotency key, unless they are batches", async () => {
  const send = retry.retryingSender(() => {});
  globalThis.fetch = async (_, { headers }) => Response.json(headers["Idempotency-Key"] ?? null);
  const distinctKeys = async (route, method = "POST") => {
    const sent = await Promise.all([1, 1, 2].map(body => send({ method, path: `api/v1/${route}`, body })));
    return new Set(sent.filter(Boolean)).size;
  };
  for (const route of ["transaction", "push", "ack", "kv", "timers/q/k", "locks"])
    assert.equal(await distinctKeys(route), 2, route);
  for (const route of ["dlq/replay", "jobs/mail/retry"]) assert.equal(await distinctKeys(route), 3, route);
  assert.deepEqual([await distinctKeys("configure"), await distinctKeys("kv", "GET")], [0, 0]);
});

test("a repeat waits for Retry-After, is unconfirmed if it is refused, and ends after 30 s", async context => {
  const delays = [];
  context.mock.method(globalThis, "setTimeout", (callback, delayMs) => callback(delays.push(delayMs)));
  const send = retry.retryingSender(() => {});
  const outcomeOf = (method, path, status, code) => {
    const responses = [
      Response.json({ code }, { status: 503, headers: { "Retry-After": "2" } }),
      Response.json({}, { status }),
    ];
    globalThis.fetch = async () => responses.shift();
    return send({ method, path: `api/v1/${path}` }).catch(error => error.status ?? "unconfirmed");
  };
  for (const status of [403, 404, 408, 429])
    assert.equal(await outcomeOf("POST", "push", status), "unconfirmed");
  assert.equal(await outcomeOf("GET", "kv", 429), 429);
  assert.equal(await outcomeOf("POST", "admin/backups", 400, "timeout"), 503);
  assert.equal(await outcomeOf("POST", "admin/backups", 400), 503);
  assert.equal(await outcomeOf("POST", "admin/backups", 400, "no_leader"), 400);
  assert.deepEqual(delays, Array(6).fill(2000));
  globalThis.fetch = async () => Response.json({}, { status: 429 });
  await assert.rejects(send({ method: "POST", path: "api/v1/push" }), { status: 429 });
  let attempts = 0;
  context.mock.method(Date, "now", () => attempts * 10_000);
  globalThis.fetch = async () => Response.json({}, { status: ++attempts < 9 ? 503 : 200 });
  await assert.rejects(send({ method: "POST", path: "api/v1/push" }), { status: 503 });
  assert.deepEqual([attempts, delays.at(-1)], [4, 500]);
});

/** The preview of an action whose reads all get `response`. */
function previewOf(action, inputs = {}, response = {}) {
  globalThis.fetch = async url => Response.json(url.endsWith("consumer-groups") ? groupRows : response);
  const defaults = Object.fromEntries((action.fields ?? []).map(({ name, value }) => [name, value ?? ""]));
  return action.preview({ ...defaults, ...inputs });
}

test("the queenctl command has the same scope as the request, or is not offered", async () => {
  const letters = { matched: 12, total: 12, messages: [{ failedAt: "T" }] };
  const push = messages.pushMessage({ queue: "q", partition: "p" });
  const dead = jobs.jobActions(
    { queue: "q", name: "j", groups: [{ status: "completed" }, { status: "dead" }] },
    "g",
  );
  const retrying = jobs.jobActions(
    { queue: "q", name: "j", groups: [{ status: "completed" }, { status: "retrying" }] },
    "g",
  );
  for (const [expected, action, inputs] of [
    [
      "dlq redrive --queue q --cg g --to T --max 12 --deliver-to group --yes",
      deadletters.replayMatching({ queue: "q", consumerGroup: "g" }),
    ],
    [undefined, deadletters.replayMatching({ queue: "q", partition: "p" })],
    [undefined, deadletters.deleteMatching({ queue: "q", signature: "s" })],
    ["push q --data 1 --partition p", push, { payload: "1" }],
    [undefined, push, { id: "t" }],
    [undefined, push, { headers: "a: b" }],
    ["cg seek g q --to end", groups.resetOffsets(subscription), { to: "end" }],
    ["job retry q j --dead --cg g", dead[0]],
    ["job retry q j --cg g", retrying[0]],
    ["job retry q --all", jobs.retryJobs("q")],
  ])
    assert.equal(
      (await previewOf(action, inputs, { ...letters, queues: [] })).queenctl,
      expected && `queenctl --server https://proxy.test/queen ${expected}`,
    );
});

test("a form trims its input, and accepts every documented spelling", async () => {
  const body = async (...args) => JSON.parse(JSON.stringify((await previewOf(...args)).request.body));
  const none = { queues: [] };
  const pushed = await body(
    messages.pushMessage(),
    { queue: "q", payload: "1", headers: "  ab  :  c d  \n \ne:" },
    none,
  );
  assert.deepEqual(pushed.items, [{ queue: "q", payload: 1, headers: { ab: "c d", e: "" } }]);
  for (const retryJitter of [" .25 ", "25e-2"])
    assert.deepEqual(
      await body(queues.createQueue(), { queue: " q ", leaseTime: " 120 ", retryJitter }, none),
      { queue: "q", options: { leaseTime: 120, retryJitter: 0.25 } },
    );
  for (const cron of ["@daily", "30  12 * * mon"]) {
    const {
      operations: [timer],
    } = await body(timers.createTimer("q"), { key: "k", repeat: "cron", cron: ` ${cron} `, timeZone: " " });
    assert.deepEqual([timer.cron, timer.timeZone, timer.partition], [cron, "UTC", "Default"]);
  }
  for (const [ttl, seconds] of [
    ["0.1s", 1],
    ["1.6s", 2],
  ])
    assert.equal((await body(keys.createKey("n", "k"), { ttl })).operations[0].ttlSeconds, seconds);
  for (const [action, field, value, others] of [
    [workflows.startRun("w"), "id", "."],
    [workflows.signalRun({}), "name", "é".repeat(51)],
    [timers.createTimer("q"), "cron", "0 9 * * * *", { repeat: "cron" }],
    [flow.editKey(subscription), "weight", "1.5"],
    [flow.editKey(subscription), "key-concurrency", "0"],
  ])
    assert.match(await refusal(action, { ...others, [field]: value }, {}), new RegExp(`^${field}: `));
  assert.match(await refusal(messages.pushMessage(), { headers: "a: b\n\nc" }), /Line 3/);
  assert.equal(alerts.acknowledgementLock({ id: "a#b#\n" }), "needs/a_b__");
  const { name, slot } = keys.toLockHolder({ key: "a#b#12" });
  assert.deepEqual([name, slot], ["a#b", 12]);
});

test("a flow change is applied to the latest policy, and a default burst follows the rate", async () => {
  const policy = {
    concurrency: null,
    rate: { messages: 50, perMs: 1000, burst: 5 },
    keySeparator: null,
    perKey: null,
    keys: {},
  };
  const latest = { ...policy, keys: { added: { weight: 2 } } };
  const versions = [policy, latest];
  const put = fields => [`PUT ${groupPath}/flow`, { ...latest, ...fields }];
  const inputs = { "group-messages": "200", "perKey-messages": "10" };
  const changed = {
    rate: { messages: 200, perMs: 1000, burst: 20 },
    perKey: { concurrency: null, rate: { messages: 10, perMs: 1000, burst: 1 } },
  };
  await check(
    flow.editFlowPolicy(subscription, policy),
    inputs,
    () => ({ flow: versions.shift() }),
    put(changed),
    put(),
  );
});

test("the next message is read from the start of the log once retention has passed the cursor", async () => {
  const target = { ...subscription, partition: "p" };
  const respond = (position, where) => (path, body) =>
    path === "ack"
      ? [{ success: true }]
      : {
          q: { where, partitions: [{ ...cursorAt(7).q.partitions[0], ...position }] },
          partitions: [{ id: "i", partition: "p" }],
          entries: [{ logStartOffset: 9, records: [{ transactionId: `t${body?.entries[0].offset}` }] }],
        };
  const fetches = [7, 9].map(offset => [
    "POST fetch",
    { entries: [{ queue: "q", partition: "p", offset, maxBytes: 1 }] },
  ]);
  const ack = { partitionId: "i", transactionId: "t9", consumerGroup: "g", status: "retry", error: "e" };
  await check(
    nextmessage.deliverNow(target),
    {},
    respond({ lastError: "e", leaseActive: true, workerId: "w" }),
    ...fetches,
    ["POST ack", ack],
  );
  await check(nextmessage.deadLetterNext(target), {}, respond({ lastError: "e" }, "a = 1"), ...fetches);
  for (const failure of [{ retryCount: 1 }, { lastError: "e" }, { state: "retry delay" }]) {
    const response = respond({ ...failure, totalConsumed: 9 }, "a = 1")();
    assert.ok((await previewOf(nextmessage.deadLetterNext(target), {}, response)).run);
  }
});

test("bulk actions sum their batches", async () => {
  const page = { total: 3, messages: [{ failedAt: inSeconds(0) }] };
  const batch = { moved: 1, duplicate: 1, remaining: 9 };
  const purge = deadletters.deleteMatching({ queue: "q" });
  const replay = deadletters.replayMatching({ queue: "q" });
  assert.match(
    await refusal(replay, {}, page, { matched: 4 }, batch),
    /Replayed 2 messages to q. Skipped 2 duplicates.$/,
  );
  assert.match(await refusal(replay, {}, page, { matched: 4 }, { ...batch, moved: 0 }), /Not replayed: 3/);
  assert.match(await refusal(purge, {}, page, { deleted: 3 }), /^succeeded: Deleted 3/);
  const selected = deadletters.replaySelected([{ id: "a" }, { id: "b" }]);
  assert.match(
    await refusal(selected, {}, { result: "moved" }, { result: "duplicate" }),
    /^failed: 1 message replayed; 1 message skipped/,
  );
  const record = status => ({ found: true, value: { format: 2, uid: "u", status, pending: {}, tail: [] } });
  const resume = status => [record("blocked"), { total: 0 }, [{ status }]];
  const runs = [..."abcd"].map(id => ({ workflow: "w", id }));
  assert.equal(
    await refusal(
      workflows.repairRuns("Resume", runs),
      {},
      ...resume("queued"),
      ...resume("error"),
      record("completed"),
      {},
      ...resume("queued"),
    ),
    "succeeded: Resume requested for 2 runs. Skipped: 2.",
  );
});

test("a retry keeps a newer record format, and ignores a cancellation that has taken effect", async () => {
  for (const format of [1, 3]) {
    const value = {
      format,
      status: "failed",
      cancelled: true,
      pending: {},
      tail: [],
      error: { code: "step_failed", message: "" },
    };
    globalThis.fetch = async url =>
      Response.json({ found: true, value: url.includes(".cancel") ? "cancel" : value });
    const { request } = await workflows.retryRun({ workflow: "w", id: "r" }).preview({});
    assert.equal(request.body.kv[0].value.format, format === 1 ? 2 : 3);
  }
});
