// Workflow runs, entities and outboxes, with a real broker and real SDK workers. The clock is manual,
// so only the console can make a run retry. QUEEN_TEST_SCREENSHOTS names a folder for pictures.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  accessibilityFindings,
  click,
  confirmAction,
  launchBrowser,
  layoutFindings,
  navigate,
  openPage,
  refreshUntil,
  tableRow,
  waitForText,
} from "./browser.mjs";
import { loadSdk } from "./sdk.mjs";
import { eventually } from "./wait.mjs";

let sdk, queen, browser, broker, page, closePage;
let workers = [];
const executions = [];

before(async () => {
  sdk = loadSdk();
  broker = await startBroker({ QUEEN_CLOCK: "manual" });
  queen = new sdk.Queen(broker.url.slice(0, -1));
  browser = await launchBrowser();
  ({ page, close: closePage } = await openPage(browser, `${broker.url}#/workflows`));
});
afterEach(() => stopWorkers());
after(async () => {
  try {
    await queen?.close();
    await closePage?.();
  } finally {
    await Promise.all([browser?.close(), broker?.stop()]);
  }
});

const stopWorkers = () => Promise.all(workers.splice(0).map(worker => worker.stop()));

/** Replaces the workers by ones that have the named fault, and returns the client of `order`. */
async function deploy(fault) {
  const shipping = sdk.defineWorkflow("shipping", {}, async ctx => (await ctx.receive("delivered")).value);
  const order = sdk.defineWorkflow("order", {}, async (ctx, cart) => {
    await ctx.run("reserve", () => {
      executions.push(ctx.id);
      return { hold: "hold-31", cart };
    });
    await ctx.receive("approve", { timeout: "2d" });
    ctx.setProgress({ stage: "payment" });
    if (fault === "bug") throw new TypeError("no tax rate for the country CH");
    const charge = () => {
      if (fault === "outage") throw new Error("the payment gateway returned 503");
      return { charge: "ch_81" };
    };
    await ctx.run("charge", charge, { attempts: 5 });
    return cart.ship ? ctx.call("ship", shipping, cart) : "paid";
  });
  await stopWorkers();
  workers = [order, shipping].map(definition => queen.workflow(definition).worker());
  for (const worker of workers) void worker.run();
  return queen.workflow(order);
}

const see = text => refreshUntil(page, page.locator("main").getByText(text));
const seeStatus = status =>
  refreshUntil(page, page.locator(".page-title").getByText(status, { exact: true }));
const field = label => page.getByRole("dialog").getByLabel(label, { exact: true });
const putKey = (path, value) => broker.request("PUT", `api/v1/kv/${path}`, { value, forever: true });

async function showRun(id, status) {
  await navigate(page, `#/run?workflow=order&name=${encodeURIComponent(id)}`);
  await page.getByRole("heading", { name: id }).waitFor();
  await seeStatus(status);
}

async function act(label, outcome, ...preview) {
  await click(page, `${label}…`);
  await confirmAction(page, { preview, confirm: label, outcome });
}

/** Checks accessibility and layout in dark on a phone, and in light on a desktop. */
async function audit(name) {
  const folder = process.env.QUEEN_TEST_SCREENSHOTS;
  for (const [colorScheme, width] of [["dark", 360], ...(folder ? [["dark", 1360]] : []), ["light", 1360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: name === "entity" ? 1250 : 800 });
    // Tables choose their columns after the resize.
    await eventually(async () => assert.deepEqual(await layoutFindings(page), []));
    assert.deepEqual(await accessibilityFindings(page), []);
    if (folder) await page.screenshot({ path: join(folder, `${name}-${colorScheme}-${width}.png`) });
  }
}

test("a blocked run is diagnosed and resumed from its page", async () => {
  await see("No workflows yet");
  const orders = await deploy("bug");
  await orders.start("order-1", { cents: 4900, country: "CH" });
  await orders.signal("order-1", "approve", { by: "anna" });
  await see("no tax rate");
  await see("v1: 1");
  await audit("workflows");
  await tableRow(page, "order-1").getByRole("link").click();
  await see(/The run is blocked: .*no tax rate for the country CH/);
  await see("Next automatic retry");
  assert.match(
    await page.getByRole("list", { name: "Timeline" }).innerText(),
    /Started.*Function reserve.*hold-31/s,
  );
  await audit("blocked");

  await deploy();
  await click(page, "Resume run…");
  await waitForText(page, "Completed operations do not run again");
  await audit("resume");
  await confirmAction(page, { confirm: "Resume run", outcome: "Retry requested." });
  await seeStatus("completed");
  assert.equal(await orders.result("order-1"), "paid");
  assert.deepEqual(executions, ["order-1"]);
});

test("a run shows a missing worker and a dead letter, and resuming replays it", async () => {
  const orders = await deploy();
  await orders.start("order-2", {});
  await showRun("order-2", "running");
  await see(/Timeout: .*\(in 2 days\)/);
  await stopWorkers();
  await act("Send signal", "Signal sent.");
  await see("1 unprocessed message.");
  const [message] = await broker.pop("wf.order", "workflow");
  await broker.ack("workflow", message, "dlq", "delivery limit");
  await seeStatus("stalled");
  await see("probably crashes its worker");
  await audit("stalled");
  await deploy();
  await act("Resume run", "Retry requested.", "This replays 1 dead letter.");
  await seeStatus("completed");
});

test("a started run shows its paged journal, a failing function, its child and its parent", async () => {
  await deploy("outage");
  await navigate(page, "#/workflow?name=order");
  await click(page, "Start run…");
  await field("Run id").fill("order-1");
  await waitForText(page, "already has this id");
  await field("Input").fill(JSON.stringify({ ship: true, note: "x".repeat(5000) }));
  await field("Run id").fill("eu/order #3");
  await confirmAction(page, { confirm: "Start run", outcome: "The run is queued." });
  await see("Waiting for approve");
  await audit("runs");
  await showRun("eu/order #3", "running");
  await see("hold-31");
  await act("Send signal", "Signal sent.");
  for (const text of ["gateway returned 503", "1 failed attempt", "Next attempt"]) await see(text);
  await deploy();
  await act("Resume run", "Retry requested.");
  await see("Waits for the child");
  await audit("child");
  await page.getByRole("link", { name: "ship", exact: true }).click();
  await see("No timeout.");
  await act("Terminate run", "Termination requested.", "nothing is compensated");
  await see("The run was terminated.");
  await page.getByRole("link", { name: "eu/order #3" }).click();
  await see("The run failed:");
  await page.getByRole("link", { name: "ship", exact: true }).click();
  await tableRow(page.getByRole("grid", { name: "Runs" }), "shipping").waitFor();
});

test("the search leads to one page with everything about an order", async () => {
  const orders = await deploy();
  await orders.start("order-7", { cents: 500 });
  await broker.post("api/v1/configure", { queue: "charges", options: { unordered: true } });
  await broker.post("api/v1/configure", { queue: "events", options: { retryDelay: 60_000 } });
  for (const id of ["order-7", "order-70"]) {
    await putKey(`orders/${id}`, { phase: "charging" });
    await broker.schedule("reminders", `${id}/late`, { order: id });
    for (const [queue, status, error] of [
      ["charges", "dlq", "card declined"],
      ["events", "failed", "duplicate key"],
    ]) {
      await broker.push(queue, id, { order: id });
      await broker.ack("shop", (await broker.pop(queue, "shop"))[0], status, error);
    }
  }
  await page.getByRole("combobox", { name: "Search" }).fill("order-7");
  await page.keyboard.press("Enter");
  for (const text of ["Waiting for approve", "card declined", "duplicate key", "charging", "order-7/late"])
    await see(text);
  assert.doesNotMatch(await page.locator("main").innerText(), /order-70/);
  await audit("entity");
  await tableRow(page, "card declined").click();
  await click(page, "Replay this message…");
  await confirmAction(page, { confirm: "Replay 1 message", outcome: "1 message replayed" });

  await page.getByLabel("Entity name").fill("half-typed");
  await broker.push("events", "order-7", ...Array(50).keys());
  await see("Only part of these was read: messages of events.");
  assert.equal(await page.getByLabel("Entity name").inputValue(), "half-typed");
  await page.getByLabel("Entity name").fill("order-7");
  await click(page, "Read more");
  await refreshUntil(page, page.getByText("Only part of these"), "detached");
  await page.getByRole("grid", { name: "Runs" }).getByRole("link").click();
  await act("Cancel run", "Cancellation requested.", "can compensate");
  await seeStatus("cancelled");
});

test("runs that failed during an outage are diagnosed and retried, singly and in bulk", async () => {
  const ids = ["late-1", "late-2", "late-3"];
  const orders = await deploy("outage");
  for (const id of ids) {
    await orders.start(id, { note: "é".repeat(20_000), coupon: "WINTER" });
    await orders.signal(id, "approve");
  }
  for (let failures = 1; failures < 5; ++failures) {
    for (const id of ids)
      await eventually(async () =>
        assert.equal((await orders.status(id)).pending["run:charge#1"]?.failures, failures),
      );
    await broker.post("api/v1/admin/clock", { advanceMs: 500 * 2 ** failures });
  }
  for (const id of ids) await assert.rejects(orders.result(id), /503/);
  await showRun("late-1", "failed");
  await see('"payment"');
  assert.equal(await page.locator(".run-bars .failed").count(), 5);
  await page.getByText("Stack of Error").first().click();
  await page.getByText("workflows.test.mjs").first().waitFor();
  await page.getByText("4 earlier attempts").click();
  await audit("failed");
  await page.getByText("A value of").first().click();
  await see("WINTER");
  await stopWorkers();
  await putKey("wf.order.cancel/late-1", "cancel");
  await click(page, "Retry run…");
  await waitForText(page, "a request to cancel it is pending");
  await page.keyboard.press("Escape");
  await queen.kv.delete("wf.order.cancel", "late-1");
  await deploy();
  await act("Retry run", "Retry requested.", "same idempotency keys");
  await seeStatus("completed");

  await navigate(page, "#/workflow?name=order&status=failed");
  await see("late-3");
  await click(page, "Retry runs…");
  await field("Error contains").fill("503");
  await confirmAction(page, { confirm: "Retry 2 runs", outcome: "Retry requested for 2 runs." });
  for (const id of ids) assert.equal(await orders.result(id), "paid");
  assert.equal(executions.filter(id => ids.includes(id)).length, ids.length);
});

test("the page of a run with 50,000 entries reads and shows a part at a time", async () => {
  const { value } = await queen.kv.get("wf.order", "order-1");
  const entry = number => ({ at: value.startedAt + number, op: `run:item#${number}` });
  // A read of any other page would be reported as missing.
  for (const number of [0, 1, 2, 3, 4, 995, 996, 997, 998, 999])
    await putKey(
      `wf.order.journal/long/${number}`,
      Array.from({ length: 50 }, (_, index) => entry(50 * number + index + 1)),
    );
  await putKey("wf.order/long", { ...value, uid: "long", pages: 1000, tail: [] });
  await showRun("long", "completed");
  await see("item #50000");
  await page.getByRole("link", { name: "First" }).click();
  await see("item #250");
  assert.equal(await page.locator(".run-bars").count(), 250);
  assert.equal(await page.getByText("could not be read").count(), 0);
});

test("the timeline links to those before the last ten restarts", async () => {
  const monthly = queen.workflow(
    sdk.defineWorkflow("monthly", {}, async (ctx, month) => {
      await ctx.run(`invoice-${month}`, () => "x".repeat(month === 11 ? 40_000 : 1));
      return month < 13 ? ctx.restart(month + 1) : month;
    }),
  );
  workers = [monthly.worker()];
  void workers[0].run();
  await monthly.execute("anna", 1);
  await navigate(page, "#/run?workflow=monthly&name=anna");
  const follow = async (name, text) => {
    await page.getByRole("link", { name, exact: true }).click();
    await see(text);
  };
  await follow("Before restart 12", "invoice-12");
  await follow("Before restart 11", "The restart deleted this value.");
  await audit("restart");
  await follow("Later", "invoice-12");
  await follow("Latest", "invoice-13");
  await navigate(page, "#/run?workflow=monthly&name=anna&restart=3");
  await follow("Before restart 2", "no longer kept");
});

test("a record of another format is reported, and offers no action", async () => {
  await putKey("wf.order/newer", { format: 4 });
  await navigate(page, "#/run?workflow=order&name=newer");
  await see("not a run record of format 1");
  assert.equal(await page.locator(".page-header button").count(), 0);
});

test("outboxes warn about a silent relay, old and rejected rows, and an unreadable database", async () => {
  const healthy = {
    format: 1,
    host: "app-1",
    rowsPerSecond: 12.5,
    oldestAgeSeconds: 0.3,
    heldQueues: [],
    heldQueueCount: 0,
    rejectedRows: 0,
    selectMs: 0.4,
    lastError: null,
  };
  const report = (name, changes) => putKey(`queen-outbox/${name}/status`, { ...healthy, ...changes });
  await report("billing");
  await broker.post("api/v1/admin/clock", { advanceMs: 120_000 });
  await putKey("queen-outbox/shop", "a checkpoint");
  await report("shop");
  await report("stock", {
    oldestAgeSeconds: 60,
    rejectedRows: 2,
    heldQueueCount: 1,
    heldQueues: [{ queue: "orders", reason: "queue_full" }],
  });
  await report("crm", {
    oldestAgeSeconds: null,
    rejectedRows: null,
    lastError: { message: "connection refused", at: new Date().toISOString() },
  });
  await navigate(page, "#/outboxes");
  for (const text of [
    "billing: No relay has reported",
    /The oldest row has waited .* 2 rejected rows/,
    "orders (queue_full)",
    "cannot read the database",
    "connection refused",
  ])
    await see(text);
  await refreshUntil(page, tableRow(page, "shop").getByText("Healthy"));
  await audit("outboxes");
});
