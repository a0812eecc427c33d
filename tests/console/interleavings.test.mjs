// Actions against a real broker whose clients keep working between the preview, the run and the undo.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startBroker } from "./broker.mjs";
import { importSource } from "./modules.mjs";
import { eventually } from "./wait.mjs";

const modules =
  "actions/dead-letters actions/groups actions/next-message actions/retry actions/timers api/client api/queries";
const ui = await importSource(
  modules
    .split(" ")
    .map(name => `export * from "./src/${name}";`)
    .join(""),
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
      await broker.ack("g", messages[1], "failed");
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
