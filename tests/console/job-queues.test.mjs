// Job queues, size limits and flow policies, set up from the console on a real broker. Its clock is
// manual, so no lease expires and no token accrues unless a test says so.
import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  alertItem,
  click,
  confirmAction,
  navigate,
  openPage,
  refreshUntil,
  severityOf,
  tableRow,
  waitForText,
} from "./browser.mjs";
import { startSuite } from "./suite.mjs";
import { eventually } from "./wait.mjs";

const { browser, broker } = await startSuite(startBroker({ QUEEN_CLOCK: "manual" }));
let page, closePage;
beforeEach(async () => {
  ({ page, close: closePage } = await openPage(browser, `${broker.url}#/nowhere`));
});
afterEach(() => closePage());

const dialog = () => page.getByRole("dialog");
const field = label => dialog().getByLabel(label, { exact: true });
const configure = (queue, options) => broker.post("api/v1/configure", { queue, options });
const flowPath = (queue, group) => `api/v1/consumer-groups/${group}/queues/${queue}/flow`;
const policyOf = async (queue, group) => (await broker.get(flowPath(queue, group))).flow;
const keyRow = key => tableRow(page.getByRole("grid", { name: "Keys" }), key);

async function assertOptions(queue, expected) {
  const { options } = await broker.get(`api/v1/resources/queues/${queue}`);
  assert.deepEqual(options, { ...options, ...expected });
}

/** Leaves the current page first, so that nothing of it is mistaken for the new one. */
async function show(hash) {
  await navigate(page, "#/nowhere");
  await waitForText(page, "Page not found");
  await navigate(page, hash);
}

test("choosing a job queue fills in the broker's defaults for jobs, and keeps what was typed", async () => {
  await show("#/queues");
  await click(page, "Create queue…");
  await field("Name").fill("mail");
  await field("Delivery limit in times").fill("7");
  await click(dialog(), "Job queue");
  await waitForText(dialog(), "Retries wait up to 1 s, 2 s, 4 s, 8 s");
  assert.equal(await field("Delivery limit in times").inputValue(), "7");
  await field("Size limit").fill("a lot");
  await waitForText(dialog(), "Enter a size such as");
  await field("Size limit").fill("1.5 GiB");
  await click(dialog(), "Create queue");
  await dialog().getByRole("link", { name: "Open queue" }).click();
  await assertOptions("mail", { unordered: true, deliveryLimit: 7, maxStoredBytes: 1.5 * 2 ** 30 });

  // The console marks every value that differs from what it takes for the default.
  await page.getByRole("link", { name: "Options" }).click();
  await waitForText(page, "retryJitter");
  assert.deepEqual(await page.locator(".option-list > div:has(small) code").allTextContents(), [
    "deliveryLimit",
    "maxStoredBytes",
  ]);
});

test("fractions are saved, and a value out of range gets the broker's error", async () => {
  await configure("thumbnails", { unordered: true });
  await show("#/queue?name=thumbnails&tab=options");
  await click(page, "Edit options…");
  await field("Retry delay in milliseconds").fill("0");
  await field("Retry backoff").fill("1.5");
  await waitForText(dialog(), "A backoff above 1 needs a retry delay.");
  await field("Retry delay in milliseconds").fill("1000");
  await field("Retry jitter").fill("2");
  await click(dialog(), "Save 2 changes");
  await waitForText(dialog(), /retryJitter.*\(bad_option\)/);
  await field("Retry jitter").fill("0.05");
  await confirmAction(page, {
    preview: ["Retry backoff: 2 → 1.5.", "Retry jitter: 0.2 → 0.05.", "1 s, 1.5 s, 2.25 s"],
    confirm: "Save 2 changes",
    outcome: "Options saved.",
  });
  await assertOptions("thumbnails", { retryBackoff: 1.5, retryJitter: 0.05 });
});

test("only a queue without partitions becomes a job queue, and the undo restores all options", async () => {
  await configure("reports", {});
  await show("#/queue?name=reports&tab=options");
  await click(page, "Edit options…");
  await field("Job queue").check();
  await waitForText(dialog(), "Removal of idle partitions: 0 → 1 min.");
  await click(dialog(), "Save 2 changes");
  await waitForText(dialog(), "Options saved.");
  await assertOptions("reports", { unordered: true, idlePartitionSeconds: 60 });
  await confirmAction(page, { confirm: "Restore previous values", outcome: "Undone." });
  await assertOptions("reports", { unordered: false, idlePartitionSeconds: 0 });

  await broker.push("reports", "a", 1);
  await refreshUntil(page, page.getByText("1 message", { exact: true }));
  await click(page, "Edit options…");
  await field("Job queue").check();
  await waitForText(dialog(), "only while the queue has no partitions. It has 1.");
});

test("a pushed job links to its own partition", async () => {
  await configure("invoices", { unordered: true });
  await show("#/queue?name=invoices");
  await click(page, "Push message…");
  await field("Partition").fill("acme");
  await field("Transaction id").fill("invoice-7");
  await waitForText(dialog(), "appended to invoices / acme/invoice-7.");
  await click(dialog(), "Push message");
  await dialog().getByRole("link", { name: "View partition" }).click();
  await page.getByRole("heading", { name: "acme/invoice-7" }).waitFor();
  await waitForText(page, "Partition with offsets 0 to 0");
});

test("a queue that fills up shows in the alerts, the list and its page, and refuses a push", async () => {
  await configure("uploads", { maxStoredBytes: 2 ** 20 });
  await eventually(async () =>
    assert.equal((await broker.get("api/v1/resources/queues/uploads")).storedBytes, 0),
  );
  await broker.push("uploads", "a", "x".repeat(900_000));
  await show("#/alerts");
  assert.equal(await severityOf(await refreshUntil(page, alertItem(page, "uploads"))), "Warning");
  await show("#/queues?q=stored>80");
  await refreshUntil(page, tableRow(page, "uploads").getByText("85% of 1 MiB"));

  await broker.push("uploads", "a", "x".repeat(200_000));
  await show("#/alerts");
  const alert = await refreshUntil(page, alertItem(page, "uploads").filter({ hasText: "Critical" }));
  await alert.locator(".alert-title").click();
  await waitForText(page, "The queue is full and refuses pushes.");
  await waitForText(page, "104% of 1 MiB");
  await click(page, "Push message…");
  await click(dialog(), "Push message");
  await waitForText(dialog(), "(queue_full)");
  await click(dialog(), "Cancel");
});

test("a policy is set before the first pop, holds back workers, and is removed and restored", async () => {
  await configure("calls", { unordered: true });
  await broker.push("calls", "acme", 1, 2, 3);
  await show("#/queue?name=calls");
  await click(page, "Actions");
  await click(page, "Limit a consumer group…");
  await field("Consumer group").fill("dialer");
  await field("Key separator").fill("/");
  await field("Concurrency per key in leases").fill("100001");
  await click(dialog(), "Save policy");
  await waitForText(dialog(), /concurrency.*\(bad_flow\)/);
  await field("Concurrency per key in leases").fill("1");
  await click(dialog(), "Save policy");
  await dialog().getByRole("link", { name: "Open group" }).click();
  await waitForText(page, "The group has not popped yet.");

  assert.equal((await broker.pop("calls", "dialer")).length, 1);
  assert.deepEqual(await broker.pop("calls", "dialer"), []);
  await refreshUntil(page, page.getByText("2 of 3 lagging partitions: held by a concurrency limit."));
  await refreshUntil(page, keyRow("acme").filter({ hasText: "concurrency limit" }));
  assert.deepEqual((await keyRow("acme").getByRole("gridcell").allTextContents()).slice(0, 3), [
    "acme",
    "2",
    "1",
  ]);

  await click(page, "Edit flow policy…");
  await field("Concurrency per key in leases").fill("");
  await field("Rate in messages").fill("1");
  await field("Period in milliseconds").fill("60000");
  await confirmAction(page, {
    preview: ["Group: no limit → 1/min, burst 1.", "Each key: 1 lease → no limit."],
    confirm: "Save policy",
    outcome: "Flow policy saved.",
  });
  const policy = await policyOf("calls", "dialer");
  assert.deepEqual(policy, {
    concurrency: null,
    rate: { messages: 1, perMs: 60_000, burst: 1 },
    keySeparator: "/",
    perKey: null,
    keys: {},
  });
  assert.equal((await broker.pop("calls", "dialer")).length, 1);
  await refreshUntil(page, page.locator(".flow-summary").getByText(/rate limit until .*\d\d:\d\d/));
  await refreshUntil(page, page.getByText(/Held by a rate limit until .*\d\d:\d\d/));

  await click(page, "Remove flow policy…");
  await dialog()
    .getByLabel(/To confirm, type/)
    .fill("dialer");
  await click(dialog(), "Remove flow policy");
  await waitForText(dialog(), "Flow policy removed.");
  assert.equal(await policyOf("calls", "dialer"), null);
  await confirmAction(page, { confirm: "Restore previous policy", outcome: "Undone." });
  assert.deepEqual(await policyOf("calls", "dialer"), policy);

  await show("#/alerts");
  const events = page.locator(".timeline li", { has: page.locator(".badge", { hasText: "flow" }) });
  await refreshUntil(page, events.nth(3));
  await events.first().getByRole("link", { name: "dialer" }).click();
  await waitForText(page, "1/min, burst 1");
});

test("named keys are added, edited and removed one at a time, whatever they are called", async () => {
  const untypable = "two\nlines\u202e<img src=x>";
  const defaults = { concurrency: null, rate: null, weight: 1, priority: 0 };
  const keys = async () => new Map(Object.entries((await policyOf("hooks", "sender")).keys));
  await configure("hooks", { unordered: true });
  await broker.request("PUT", flowPath("hooks", "sender"), { keys: { [untypable]: { weight: 2 } } });
  await show("#/group?queue=hooks&name=sender");

  await click(page, "Add named key…");
  await field("Key").fill("__proto__");
  await field("Priority").fill("-3");
  await field("Concurrency in leases").fill("4");
  await confirmAction(page, { preview: ["Priority: 0 → -3."], confirm: "Save key", outcome: "Key saved." });
  await keyRow("two␊lines‹202e›<img src=x>").click();
  await click(dialog(), "Edit key…");
  await field("Weight").fill("9");
  await confirmAction(page, { preview: ["Weight: 2 → 9."], confirm: "Save key", outcome: "Key saved." });
  assert.deepEqual(
    await keys(),
    new Map([
      ["__proto__", { ...defaults, concurrency: 4, priority: -3 }],
      [untypable, { ...defaults, weight: 9 }],
    ]),
  );

  await click(page, "Add named key…");
  await field("Key").fill("__proto__");
  await waitForText(dialog(), "The policy already names this key.");
  await click(dialog(), "Cancel");
  await keyRow("__proto__").click();
  await click(dialog(), "Remove named key…");
  await confirmAction(page, {
    preview: ["Limits: 4 leases → no limit."],
    confirm: "Remove named key",
    outcome: "Named key removed.",
  });
  assert.deepEqual([...(await keys()).keys()], [untypable]);
});
