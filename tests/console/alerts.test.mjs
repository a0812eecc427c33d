// Alerts on a real broker: each appears with its cause and disappears with it. The broker's clock
// is manual, so that a week takes no time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startBroker } from "./broker.mjs";
import { alertItem, click, confirmAction, refreshUntil, severityOf, waitForText } from "./browser.mjs";
import { startSuite } from "./suite.mjs";

const { broker, page } = await startSuite(startBroker({ QUEEN_CLOCK: "manual" }), "#/alerts");

const advanceMinutes = minutes => broker.post("api/v1/admin/clock", { advanceMs: minutes * 60_000 });

/** Pops and acks up to `limit` messages. */
async function consume(queue, group, limit = 1000, status = "completed", error = undefined) {
  for (let consumed = 0; consumed < limit;) {
    const batch = await broker.pop(queue, group, Math.min(100, limit - consumed));
    if (!batch.length) return;
    for (const message of batch) await broker.ack(group, message, status, error);
    consumed += batch.length;
  }
}

const expectedAlerts = [
  ["orders: billing is stalled", "Critical", /No (consumer|worker)/],
  ["mail: sender is 16 minutes behind", "Warning", /^(Consumers|Workers)/],
  ["parcels: 1 partition of packer is stalled", "Warning", ""],
  ["payments: 2 new dead letters from cashier", "Warning", '"card declined for order <n>"'],
  ["audit: the queue is growing and has no consumers", "Warning", "2 messages"],
  ["invoices: printer is paused", "Info", "1 message is waiting for it to be resumed."],
  [/reports: .*old-report appears to be unused/, "Info", "8 days old"],
  ["QUEEN_CLOCK is manual", "Info", "meant for tests"],
];

test("each alert appears with its cause, the most urgent first", async () => {
  await broker.push("reports", "a", 1, 2);
  await consume("reports", "old-report", 1);
  await advanceMinutes(8 * 24 * 60 - 60); // A week, and more than one bucket of the history.
  await broker.push("audit", "a", 1);
  await advanceMinutes(45);
  await broker.push("mail", "a", 1, 2, 3);
  await consume("mail", "sender", 1);
  await advanceMinutes(10);
  await broker.push("orders", "a", 1, 2, 3);
  await consume("orders", "billing", 1);
  for (const customer of ["a", "b", "c", "d"]) await broker.push("parcels", customer, 1);
  await consume("parcels", "packer");
  await broker.push("parcels", "a", 2);
  await broker.push("invoices", "a", 1, 2);
  await consume("invoices", "printer", 1);
  await broker.post("api/v1/consumer-groups/printer/queues/invoices/pause", { paused: true });
  await advanceMinutes(6);
  await broker.push("audit", "a", 2);
  await broker.push("parcels", "b", 2); // The worker is alive, but stuck in "a".
  await broker.get("api/v1/pop/queue/parcels/partition/b?consumerGroup=packer&autoAck=true");
  await broker.push("parcels", "b", 3);
  await broker.pop("mail", "sender");
  await broker.push("payments", "a", 1, 2);
  await consume("payments", "cashier", 2, "dlq", "card declined for order 7");

  for (const [title, severity, explanation] of expectedAlerts) {
    const alert = await refreshUntil(page, alertItem(page, title));
    await waitForText(alert, explanation);
    assert.equal(await severityOf(alert), severity);
  }
  assert.deepEqual(
    await page.locator(".alert > .badge").allTextContents(),
    expectedAlerts.map(([, severity]) => severity),
  );
});

test("each alert disappears after the action that it suggests, or when its cause ends", async () => {
  await click(alertItem(page, "invoices"), "Resume…");
  await confirmAction(page, { confirm: "Resume", outcome: "The group has resumed." });
  await click(alertItem(page, "payments"), "Replay…");
  await confirmAction(page, { confirm: "Replay 2 messages", outcome: "Replayed 2 messages to payments." });
  await click(alertItem(page, "reports"), "Delete group…");
  await confirmAction(page, { type: "old-report", confirm: "Delete group", outcome: "Group deleted." });

  await advanceMinutes(2); // The lease on the mail expires.
  const groups = {
    orders: "billing",
    mail: "sender",
    parcels: "packer",
    payments: "cashier",
    audit: "archive",
    invoices: "printer",
  };
  for (const [queue, group] of Object.entries(groups)) await consume(queue, group);
  for (const [title] of expectedAlerts.slice(0, -1))
    await refreshUntil(page, alertItem(page, title), "detached");
  assert.equal(await page.locator(".alert").count(), 1);
});

test("what operators have done is listed below the alerts", async () => {
  await broker.post("api/v1/configure", { queue: "orders", options: { leaseTime: 30 } });
  for (const text of [/configured orders .*leaseTime 60 → 30/, "replayed payments", "old-report"])
    await refreshUntil(page, page.locator(".timeline li", { hasText: text }));
});
