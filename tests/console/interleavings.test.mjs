// Actions against a real broker whose clients keep working between the preview, the run and the undo.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startBroker } from "./broker.mjs";
import { importSource } from "./modules.mjs";
import { eventually } from "./wait.mjs";

const modules =
  "actions/alerts actions/dead-letters actions/groups actions/jobs actions/next-message actions/queues actions/retry actions/timers actions/workflows api/client api/queries";
const ui = await importSource(
  modules
    .split(" ")
    .map(name => `export * from "./src/${name}";`)
    .join("") + `export * as flow from "./src/actions/flow"; export * as keys from "./src/actions/keys";`,
);
const broker = await startBroker({ QUEEN_CLOCK: "manual" });
after(broker.stop);
const fetchAbsolute = fetch;
globalThis.fetch = (path, options) => fetchAbsolute(new URL(path, broker.url), options);

const range = count => [...Array(count).keys()];
const send = request => ui.retryingSender(() => {})(request);
const run = (preview, sender = send) =>
  preview.run({ send: sender, reportProgress: () => {}, isStopped: () => false });
const advance = advanceMs => broker.post("api/v1/admin/clock", { advanceMs });
const seek = (queue, offset) =>
  broker.post(`api/v1/consumer-groups/g/queues/${queue}/partitions/p/seek`, { offset });

// Each change, and the first message that the group must then get if the action does nothing.
const changes = {
  push: [queue => broker.push(queue, "p", { id: 10, even: true })],
  "seek backwards": [queue => seek(queue, 0), 0],
  "successful retry": [
    async queue => {
      await advance(1000);
      await eventually(async () => broker.ack("g", (await broker.pop(queue, "g"))[0]));
    },
    4,
  ],
};
for (const [action, nextId] of Object.entries({ deliverNow: 2, deadLetterNext: 4 }))
  for (const [name, [change, unaffectedId]] of Object.entries(changes))
    test(`${action} neither skips nor repeats a filtered group's messages after a ${name}`, async () => {
      const queue = `${action}-${name.replace(" ", "-")}`;
      await broker.post("api/v1/configure", { queue, options: { retryDelay: 1000 } });
      await broker.push(queue, "p", ...range(10).map(id => ({ id, even: id % 2 === 0 })));
      const query = { consumerGroup: "g", subscriptionMode: "all", batch: 2, where: "data.even = true" };
      const { messages } = await broker.get(ui.apiPath(["pop", "queue", queue], query));
      await broker.ackThrough("g", messages[1], "failed");
      const preview = await ui[action]({ queue, partition: "p", group: "g" }).preview({});
      await change(queue);
      assert.equal(!!(await run(preview)).failed, unaffectedId !== undefined);
      if (action === "deadLetterNext") await advance(1000); // The retry delay still applies.
      let message;
      await eventually(async () => assert.ok((message = (await broker.pop(queue, "g"))[0])));
      assert.equal(message.data.id, unaffectedId ?? nextId);
    });

for (const hasWorked of [false, true])
  test(`a skip is ${hasWorked ? "not undone after" : "undone before"} newer messages are completed`, async () => {
    const queue = `skipped-${hasWorked}`;
    const completeOne = async () => broker.ack("g", (await broker.pop(queue, "g"))[0]);
    await broker.push(queue, "p", 0, 1, 2);
    await completeOne();
    const { undo } = await run(
      await ui.resetOffsets({ queue, partition: "p", group: "g" }).preview({ to: "end" }),
    );
    await broker.push(queue, "p", 3, 4);
    if (hasWorked) {
      await completeOne();
      await assert.rejects(undo.run(send), /completed newer messages/);
    } else await undo.run(send);
    assert.equal((await broker.pop(queue, "g"))[0].data, hasWorked ? 4 : 1);
  });

async function failAll(queue) {
  await advance(10);
  const messages = await broker.pop(queue, "g", 2000);
  const acknowledgments = messages.map(({ transactionId, partitionId }) => ({
    transactionId,
    partitionId,
    status: "dlq",
  }));
  await broker.post("api/v1/ack/batch", { consumerGroup: "g", acknowledgments });
  return messages.map(message => message.data);
}

test("a replay takes each dead letter once, although they fail again between its batches", async () => {
  for (const partition of ["a", "b"]) {
    await broker.push("replayed", partition, ...range(1000).map(id => partition + id));
    await failAll("replayed");
  }
  const seen = [];
  await run(await ui.replayMatching({ queue: "replayed" }).preview({}), async request => {
    const response = await send(request);
    seen.push(...(await failAll("replayed")));
    return response;
  });
  assert.equal(new Set(seen).size, 2000);
});

test("an alert's replay takes only the dead letters of the suggested period", async () => {
  const queue = "period";
  for (const data of ["earlier", "suggested", "later"]) {
    await broker.push(queue, "p", data);
    await failAll(queue);
    await advance(1000);
  }
  const { failedAt } = (await broker.get(`api/v1/dlq?queue=${queue}`)).messages[1];
  const body = { queue, consumerGroup: "g", signature: "", from: failedAt, to: failedAt, dryRun: true };
  const actions = [{ text: "Preview a replay", method: "POST", path: "/api/v1/dlq/replay", body }];
  const [{ action }] = ui.suggestedActions({ queue, group: "g", actions });
  await run(await action.preview({}));
  assert.deepEqual(await failAll(queue), ["suggested"]);
});

test("the download holds exactly the dead letters that are deleted", async () => {
  await broker.push("saved", "p", 1);
  await failAll("saved");
  const { filter, total } = (await ui.deleteMatching({ queue: "saved" }).preview({})).effects[1].props;
  await broker.push("saved", "p", 2);
  await failAll("saved");
  assert.deepEqual(
    (await ui.readForDownload(filter, total)).map(line => JSON.parse(line).data),
    [1],
  );
});

const readTimer = key => broker.get(`api/v1/timers/timed/${key}`);
async function previewCancellation(timerKey, rule) {
  await broker.post("api/v1/timers", {
    operations: [{ op: "schedule", queue: "timed", timerKey, data: 1, ...rule }],
  });
  return ui.cancelTimer(await readTimer(timerKey)).preview({});
}

test("an undone cancellation keeps a cron timer's start", async context => {
  const preview = await previewCancellation("cron", { cron: "0 9 * * *", delaySeconds: 30 * 86_400 });
  const { deliverAt, createdAt } = await readTimer("cron");
  context.mock.method(Date, "now", () => Date.parse(createdAt));
  await (await run(preview)).undo.run(send);
  assert.equal((await readTimer("cron")).deliverAt, deliverAt);
});

test("an undone cancellation restores only the runs that were left", async () => {
  const preview = await previewCancellation("series", { every: 3_600_000, count: 3 });
  await advance(3_600_001);
  await eventually(async () => assert.equal((await readTimer("series")).run, 2));
  await (await run(preview)).undo.run(send);
  assert.equal((await readTimer("series")).count, 2);
});

test("neither a cancellation nor its undo affects a newer timer with the same key", async () => {
  const preview = await previewCancellation("reused", { delaySeconds: 600 });
  const { undo } = await run(preview);
  await broker.schedule("timed", "reused", 2);
  await assert.rejects(undo.run(send), /scheduled again/);
  assert.ok((await run(preview)).failed);
  assert.equal(atob((await readTimer("reused")).payload), "2");
});

test("undoing a timer's creation cancels only that timer", async () => {
  const action = ui.createTimer("timed");
  const inputs = Object.fromEntries(
    action.fields.map(({ name, value, options }) => [name, value ?? options?.[0][0] ?? ""]),
  );
  const { undo } = await run(await action.preview({ ...inputs, key: "created" }));
  await undo.run(send);
  await assert.rejects(undo.run(send), /no longer exists/);
  await broker.schedule("timed", "created", 2);
  await assert.rejects(undo.run(send), /scheduled again/);
  assert.ok((await readTimer("created")).found);
});

test("a search for timers reads beyond the first page", async () => {
  for (const key of "abc") await broker.schedule("paged", key, 1);
  const { rows } = await ui.readTimerPages(key => ui.apiPath(["timers", "paged"], { limit: 1, after: key }));
  assert.deepEqual(
    rows.map(row => row.timerKey),
    ["a", "b", "c"],
  );
});

const previewWith = (action, inputs) =>
  action.preview({
    ...Object.fromEntries((action.fields ?? []).map(({ name, value }) => [name, value ?? ""])),
    ...inputs,
  });
const configure = (queue, options) => broker.post("api/v1/configure", { queue, options });
const pushWithId = (queue, payload, transactionId = "same") =>
  broker.post("api/v1/push", { items: [{ queue, partition: "p", payload, transactionId }] });
const deadLetters = async queue => (await broker.get(`api/v1/dlq?queue=${queue}`)).messages;
const failNext = async (queue, group = "g") => broker.ack(group, (await broker.pop(queue, group))[0], "dlq");
const putKey = (ns, key, value, expiry = { forever: true }) =>
  broker.post("api/v1/kv", { operations: [{ op: "put", ns, key, value, ...expiry }] });

/** A queue with one message, which the group "g" has yet to consume. */
async function prepareBacklog(queue) {
  await configure(queue, { dedupWindowSeconds: 0 });
  await broker.pop(queue, "g");
  await pushWithId(queue, 1);
}
const pushAnother = queue => broker.push(queue, "p", 2);
const scheduleSameTxn = (queue, rule) =>
  broker.post("api/v1/timers", {
    operations: [{ op: "schedule", queue, timerKey: "k", txn: "t", data: 1, ...rule }],
  });
const onTimer = (action, rule) => async queue => {
  await scheduleSameTxn(queue, rule);
  return action(await broker.get(`api/v1/timers/${queue}/k`));
};
const postpone = queue => scheduleSameTxn(queue, { delaySeconds: 86_400 });
const discardingActions = {
  "a purge": [ui.purgeQueue, {}],
  "a recreation": [ui.purgeQueue, { mode: "delete" }],
  "a queue's deletion": [ui.deleteQueue, {}],
  "a reset to the end": [queue => ui.resetOffsets({ queue, group: "g" }), { to: "end" }],
};
const deleteQueue = queue => broker.request("DELETE", `api/v1/resources/queues/${queue}`);
const editOptions = async queue => ui.editOptions(await ui.findQueue(queue));
const setPolicy = (queue, keys) => broker.request("PUT", ui.flowPath(queue, "g"), { concurrency: 2, keys });
const limitKey = queue => setPolicy(queue, { acme: { concurrency: 1 } });
const onPolicy = action => async queue => {
  await setPolicy(queue, { acme: { weight: 2 } });
  return action({ queue, group: "g" }, "acme");
};
const putRun = (workflow, fields) =>
  putKey(`wf.${workflow}`, "r", { format: 2, uid: "u", status: "running", pending: {}, tail: [], ...fields });
const onRun = (action, argument) => async workflow => {
  await putRun(workflow);
  return action({ workflow, id: "r" }, argument);
};
const scheduleDaily = queue => scheduleSameTxn(queue, { timerKey: "p/same", cron: "0 9 * * *" });

// Each row has an action, its inputs, and a client's change that makes its preview wrong.
const outdatedPreviews = {
  ...Object.fromEntries(
    Object.entries(discardingActions).map(([name, row]) => [`${name} after a push`, [...row, pushAnother]]),
  ),
  ...Object.fromEntries(
    ["a recreation", "a queue's deletion"].flatMap(name => [
      [`${name} after a delayed push`, [...discardingActions[name], postpone]],
      [`${name} after a failure`, [...discardingActions[name], failNext]],
      [`${name} after a new group's pop`, [...discardingActions[name], queue => broker.pop(queue, "h")]],
    ]),
  ),
  "editing the options of a deleted queue": [editOptions, { retryLimit: "9" }, deleteQueue],
  "editing options after another user": [
    editOptions,
    { retryLimit: "9" },
    queue => configure(queue, { retryLimit: 5 }),
  ],
  "editing a key after another user": [onPolicy(ui.flow.editKey), { weight: "3" }, limitKey],
  "removing a key that has been edited": [onPolicy(ui.flow.removeKey), {}, limitKey],
  "removing a flow policy that has been edited": [onPolicy(ui.flow.removeFlowPolicy), {}, limitKey],
  "terminating a run whose id has been reused": [
    onRun(ui.stopRun, "terminate"),
    {},
    name => putRun(name, { uid: "v" }),
  ],
  "signalling a run that has ended": [
    onRun(ui.signalRun, "go"),
    {},
    name => putRun(name, { status: "completed" }),
  ],
  "cancelling a job whose name a schedule has taken": [
    async () => {
      await configure("taken", { unordered: true });
      await pushWithId("taken", 1);
      return ui.jobActions(await broker.get("api/v1/jobs/taken/p/same"))[0];
    },
    {},
    () => scheduleDaily("taken"),
  ],
  "a recreation after a change of options": [
    ui.purgeQueue,
    { mode: "delete" },
    queue => configure(queue, { leaseTime: 9 }),
  ],
  "a reset to an offset that the group has passed": [
    queue => ui.resetOffsets({ queue, group: "g", partition: "p" }),
    { to: "offset" },
    async queue => broker.ack("g", (await broker.pop(queue, "g"))[0]),
  ],
  "a queue's creation after a push": [
    ui.createQueue,
    { queue: "pushed-first" },
    () => pushAnother("pushed-first"),
  ],
  "firing a postponed timer": [onTimer(ui.fireTimer, { delaySeconds: 60 }), {}, postpone],
  "cancelling a postponed timer": [onTimer(ui.cancelTimer, { delaySeconds: 60 }), {}, postpone],
  "firing a series with a new payload": [
    onTimer(ui.fireTimer, { every: 60_000 }),
    {},
    queue => scheduleSameTxn(queue, { every: 60_000, data: 2 }),
  ],
  "creating a timer whose key has been taken": [ui.createTimer, { key: "k" }, postpone],
  "deleting a dead letter after another group has failed": [
    async queue => {
      await failNext(queue);
      return ui.deleteDeadLetter((await deadLetters(queue))[0]);
    },
    {},
    queue => failNext(queue, "h"),
  ],
  "cancelling a job that has been pushed again": [
    async () => {
      await configure("jobs", { unordered: true, dedupWindowSeconds: 0 });
      await pushWithId("jobs", 1);
      return ui.jobActions(await broker.get("api/v1/jobs/jobs/p/same"))[0];
    },
    {},
    async () => {
      await broker.ack("g", (await broker.pop("jobs", "g"))[0]);
      await pushWithId("jobs", 2);
    },
  ],
  "setting a flow policy after another user": [
    ui.flow.limitGroup,
    { group: "g", "group-concurrency": "1" },
    queue => broker.request("PUT", ui.flowPath(queue, "g"), { concurrency: 2 }),
  ],
};
for (const [index, [name, [createAction, inputs, change]]] of Object.entries(outdatedPreviews).entries())
  test(`${name} writes nothing`, async () => {
    const queue = `outdated-${index}`;
    await prepareBacklog(queue);
    const preview = await previewWith(await createAction(queue), inputs);
    await change(queue);
    const readOnly = request => (request.method === "GET" ? send(request) : assert.fail(request.path));
    const { text } = await run(preview, readOnly).catch(error => ({ text: error.message }));
    assert.match(text, /^Nothing changed, because/);
  });

// Each row has an action, its inputs, and a later change that its undo must keep.
const outdatedUndos = {
  "an edit of options after another one": [
    editOptions,
    { retryLimit: "9" },
    queue => configure(queue, { retryLimit: 5 }),
  ],
  "an edit of options after the queue's deletion": [editOptions, { retryLimit: "9" }, deleteQueue],
  "a first flow policy": [ui.flow.limitGroup, { group: "g", "group-concurrency": "2" }, limitKey],
  "a key's edit": [onPolicy(ui.flow.editKey), { weight: "3" }, limitKey],
  "a key's removal": [onPolicy(ui.flow.removeKey), {}, limitKey],
  "a flow policy's removal": [onPolicy(ui.flow.removeFlowPolicy), {}, limitKey],
};
for (const [index, [name, [createAction, inputs, change]]] of Object.entries(outdatedUndos).entries())
  test(`undoing ${name} works only until a later change`, async () => {
    const queue = `undone-${index}`;
    await prepareBacklog(queue);
    const act = async () => (await run(await previewWith(await createAction(queue), inputs))).undo;
    await (await act()).run(send);
    const undo = await act();
    await change(queue);
    await assert.rejects(
      undo.run(request => assert.fail(request.path)),
      /Nothing changed, because/,
    );
  });

for (const retentionSeconds of ["0", "7200"])
  test(`retention that was off is off again after an edit of its time to ${retentionSeconds} is undone`, async () => {
    const queue = `retention-off-${retentionSeconds}`;
    await configure(queue, { retentionSeconds: 60 });
    await configure(queue, { retentionEnabled: false });
    const { undo } = await run(await previewWith(await editOptions(queue), { retentionSeconds }));
    await undo.run(send);
    assert.equal((await ui.findQueue(queue)).options.retentionEnabled, false);
  });

test("a run is terminated although it has restarted since the preview", async () => {
  const preview = await previewWith(await onRun(ui.stopRun, "terminate")("restarted"));
  await putRun("restarted", { uid: "u.1" });
  assert.equal((await run(preview)).text, "Termination requested.");
});

test("cancelling a recurring job announces the end of its schedule, and can be undone", async context => {
  await configure("daily", { unordered: true });
  await scheduleDaily("daily");
  const { createdAt } = await broker.get("api/v1/timers/daily/p/same");
  context.mock.method(Date, "now", () => Date.parse(createdAt));
  const previewCancel = async () =>
    previewWith(ui.jobActions(await broker.get("api/v1/jobs/daily/p/same"))[0]);
  const preview = await previewCancel();
  assert.match(preview.effects.join(), /All later runs are cancelled/);
  await (await run(preview)).undo.run(send);
  await pushWithId("daily", 1);
  assert.match((await previewCancel()).warnings[0], /all its later runs \(every day at 9:00/);
});

const failingAt = number => request =>
  --number ? send(request) : Promise.reject(new ui.ApiError(507, "storage_full", "full"));

test("a recreation whose second request fails reports the deletion and the lost options", async () => {
  await configure("halved", { retryLimit: 1000 });
  const { failed, text, content } = await run(
    await previewWith(ui.purgeQueue("halved"), { mode: "delete" }),
    failingAt(2),
  );
  assert.ok(failed);
  assert.match(text, /^The queue was deleted, but/);
  await broker.post("api/v1/configure", content.props.children[0].props.value);
  assert.equal((await ui.findQueue("halved")).options.retryLimit, 1000);
});

test("an action says so if it fails after one of its writes", async () => {
  for (const group of "gh") await broker.pop("partial", group);
  await pushAnother("partial");
  const preview = await previewWith(ui.purgeQueue("partial"));
  const runFailingAt = number =>
    ui.reportingPartialFailure(failingAt(number), sender => run(preview, sender));
  await assert.rejects(runFailingAt(1), { message: "full" });
  await assert.rejects(runFailingAt(2), /partly done: 1 request succeeded.*full/);
});

for (const [index, [name, [createAction, inputs]]] of Object.entries(discardingActions).entries())
  test(`${name} includes newer messages on request`, async () => {
    const queue = `included-${index}`;
    await prepareBacklog(queue);
    const preview = await previewWith(createAction(queue), { ...inputs, includeNewer: "true" });
    await pushAnother(queue);
    assert.match((await run(preview)).text, /Skipped:? 2|empty|deleted/);
    assert.deepEqual(await broker.pop(queue, "g"), []);
  });

test("a dead letter is not deleted while another message's has its transaction id", async () => {
  await prepareBacklog("twins");
  await failNext("twins");
  await pushWithId("twins", 2);
  await failNext("twins");
  const [newer, older] = await deadLetters("twins");
  assert.equal((await previewWith(ui.deleteDeadLetter(older))).run, undefined);
  await run(await previewWith(ui.replaySelected([newer])));
  await run(await previewWith(ui.deleteDeadLetter(older)));
  assert.deepEqual(await deadLetters("twins"), []);
});

test("deleting a dead letter reads no others, and ignores their removal", async context => {
  await broker.push("crowded", "p", "oldest");
  await failAll("crowded");
  const [oldest] = await deadLetters("crowded");
  await broker.push("crowded", "p", ...range(1001));
  await failAll("crowded");
  const [{ failedAt: newestFailure }] = await deadLetters("crowded");
  const fetchFromBroker = fetch;
  const rowCounts = [];
  context.mock.method(globalThis, "fetch", async (path, options) => {
    const response = await fetchFromBroker(path, options);
    if (path.includes("dlq?")) {
      rowCounts.push((await response.clone().json()).messages.length);
      await broker.post("api/v1/dlq/replay", { queue: "crowded", limit: 1, from: newestFailure });
    }
    return response;
  });
  assert.equal((await run(await previewWith(ui.deleteDeadLetter(oldest)))).text, "Deleted.");
  assert.deepEqual(rowCounts, [1, 1]);
});

test("a message's dead letters are each counted once, also on a later page", async () => {
  await broker.push("spread", "p", "first");
  await failNext("spread", "h");
  await advance(10);
  await failNext("spread");
  const [newer] = await deadLetters("spread");
  await broker.push("spread", "p", ...range(1001));
  await failAll("spread");
  assert.match((await previewWith(ui.deleteDeadLetter(newer))).title, /^Delete 2 dead letters/);
});

test("a job is cancelled although a scheduled and a waiting one share its name", async () => {
  await configure("namesakes", { unordered: true, dedupWindowSeconds: 0 });
  await pushWithId("namesakes", 1);
  await scheduleSameTxn("namesakes", { timerKey: "p/same", partition: "p", txn: "same", delaySeconds: 600 });
  const { jobs } = await broker.get("api/v1/jobs/namesakes?status=scheduled");
  const preview = await previewWith(ui.jobActions(jobs[0])[0]);
  assert.match(preview.warnings[0], /Another job has this name, and is waiting/);
  assert.equal((await run(preview)).text, "The job is cancelled.");
  assert.deepEqual((await broker.get("api/v1/jobs/namesakes?status=scheduled")).jobs, []);
});

test("the next message is dead-lettered although a completed one has its transaction id", async () => {
  await prepareBacklog("repeated");
  await broker.ack("g", (await broker.pop("repeated", "g"))[0]);
  await pushWithId("repeated", 2);
  await pushWithId("repeated", 3, "other");
  await run(await previewWith(ui.deadLetterNext({ queue: "repeated", partition: "p", group: "g" })));
  assert.deepEqual(
    (await deadLetters("repeated")).map(row => row.data),
    [2],
  );
  assert.equal((await broker.pop("repeated", "g"))[0].data, 3);
});

test("a bulk retry leaves out the runs that were dismissed before or after its preview", async () => {
  const ids = ["before", "after", "kept"];
  const error = { code: "step_failed", message: "" };
  for (const id of ids)
    await putKey("wf.w", id, { format: 2, uid: id, status: "failed", pending: {}, tail: [], error });
  for (const id of ids.slice(1)) await putKey("wf.w.index", `failed/${id}`, { error });
  const preview = await previewWith(
    ui.repairRuns(
      "Retry",
      ids.map(id => ({ workflow: "w", id })),
    ),
  );
  assert.deepEqual(
    [preview.confirmLabel, preview.warnings],
    ["Retry 2 runs", ["This leaves out 1 dismissed run."]],
  );
  await broker.request("DELETE", "api/v1/kv/wf.w.index/failed/after");
  await run(preview);
  const { messages } = await broker.get("api/v1/messages?queue=wf.w");
  assert.deepEqual(
    messages.map(message => message.partition),
    ["kept"],
  );
});

test("an edit keeps a key's expiry, however late it is confirmed", async context => {
  await putKey("holds", "seat", 1, { ttlSeconds: 600 });
  const row = await broker.get("api/v1/kv/holds/seat");
  let nowMs = Date.parse(row.expiresAt) - 600_000;
  context.mock.method(Date, "now", () => nowMs);
  const preview = await previewWith(ui.keys.editKey("holds", row), { value: "2" });
  await advance(15_000);
  nowMs += 15_000;
  await run(preview);
  const { value, expiresAt } = await broker.get("api/v1/kv/holds/seat");
  assert.deepEqual([value, expiresAt], [2, row.expiresAt]);
});

/** Runs an action whose first write gets a proxy's 502. `meanwhile` can forward that write. */
async function runThroughOutage(preview, meanwhile) {
  const direct = globalThis.fetch;
  globalThis.fetch = async (path, options) => {
    if (options.method === "GET" || /"dryRun":true/.test(options.body)) return direct(path, options);
    globalThis.fetch = direct;
    await meanwhile(() => direct(path, options));
    return new Response("Bad Gateway", { status: 502 });
  };
  return run(
    preview,
    ui.retryingSender(() => {}),
  ).finally(() => (globalThis.fetch = direct));
}

for (const [name, previewOf] of Object.entries({
  skip: queue => ui.purgeQueue(queue).preview({ mode: "skip" }),
  purge: queue => ui.purgeQueue(queue).preview({ mode: "delete" }),
  deletion: queue => ui.deleteQueue(queue).preview({}),
  reset: queue => ui.resetOffsets({ queue, group: "g" }).preview({ to: "end" }),
}))
  test(`a ${name} is not retried once more messages have arrived`, async () => {
    const queue = `outage-${name}`;
    await broker.push(queue, "p", 0, 1);
    await broker.ack("g", (await broker.pop(queue, "g"))[0]);
    await assert.rejects(
      runThroughOutage(await previewOf(queue), () => broker.push(queue, "p", 2, 3)),
      /the message count has grown.*may or may not/,
    );
    assert.equal((await broker.pop(queue, "g", 10)).length, 3);
  });

test("a purge restores the options if a push follows a deletion whose response was lost", async () => {
  const queue = "outage-recreated";
  await broker.post("api/v1/configure", { queue, options: { leaseTime: 7 } });
  await runThroughOutage(await ui.purgeQueue(queue).preview({ mode: "delete" }), async forward => {
    await forward();
    await broker.push(queue, "p", 1);
  });
  const { options, messages } = await broker.get(`api/v1/resources/queues/${queue}`);
  assert.deepEqual([options.leaseTime, messages.total], [7, 1]);
});

for (const hasMoved of [false, true])
  test(`the next message of a group without a cursor ${hasMoved ? "stays after a seek" : "is its first pending one"}`, async () => {
    const queue = `no-cursor-${hasMoved}`;
    await broker.push(queue, "p", 0, 1);
    await advance(1000);
    await broker.get(ui.apiPath(["pop", "queue", queue], { consumerGroup: "g", subscriptionMode: "new" }));
    await advance(1000);
    await broker.push(queue, "p", 2, 3);
    const preview = await ui.deadLetterNext({ queue, partition: "p", group: "g" }).preview({});
    if (hasMoved) await seek(queue, 0);
    assert.equal(!!(await run(preview)).failed, hasMoved);
    assert.equal((await broker.pop(queue, "g"))[0].data, hasMoved ? 0 : 3);
  });

test("the cancellation of a scheduled job is confirmed although its response was lost", async () => {
  const queue = "outage-scheduled";
  await broker.post("api/v1/configure", { queue, options: { unordered: true } });
  await broker.schedule(queue, "report", 1);
  const [cancel] = ui.jobActions({ queue, ...(await broker.get(`api/v1/jobs/${queue}/report`)) });
  const { text } = await runThroughOutage(await cancel.preview({}), forward => forward());
  assert.equal(text, "The job is cancelled.");
});

test("the console makes no group's first pop, which would rule out its workers' filter", async () => {
  const queue = "only-sought";
  await broker.push(queue, "other", 0);
  await broker.post(`api/v1/consumer-groups/g/queues/${queue}/seek`, { timestamp: "2000-01-01T00:00:00Z" });
  await broker.push(queue, "p", 1, 2);
  const { text } = await run(await ui.deadLetterNext({ queue, partition: "p", group: "g" }).preview({}));
  const query = { consumerGroup: "g", where: "data = 2" };
  const { messages } = await broker.get(ui.apiPath(["pop", "queue", queue], query));
  assert.equal(messages[0].data, 2);
  assert.match(text, /^Nothing changed.*has not popped this queue/);
});
