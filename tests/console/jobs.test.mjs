// Finding, retrying and cancelling jobs, and how a retry loop is shown. The broker's clock is manual.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  accessibilityFindings,
  click,
  confirmAction,
  layoutFindings,
  navigate,
  refreshUntil,
  tableRow,
  waitForText,
  withPage,
} from "./browser.mjs";
import { startSuite } from "./suite.mjs";
import { eventually } from "./wait.mjs";

const { browser, broker } = await startSuite(startBroker({ QUEEN_CLOCK: "manual" }));

const visit = (hash, body) => withPage(browser, broker.url + hash, body);
const follow = (page, name) => page.getByRole("link", { name, exact: true }).first().click();
const jobPath = (queue, name) => `api/v1/jobs/${queue}/${encodeURIComponent(name)}`;
const statusOf = async (queue, name) => (await broker.get(jobPath(queue, name))).status;
const range = length => Array.from({ length }, (_, index) => String(index));

async function pushJobs(queue, partition, ids) {
  await broker.post("api/v1/configure", { queue, options: { unordered: true, retryDelay: 3600_000 } });
  const items = ids.map(transactionId => ({
    queue,
    partition,
    transactionId,
    payload: { to: "ada@example.com" },
  }));
  await broker.post("api/v1/push", { items });
}

async function ackNext(queue, group, fields) {
  const [{ transactionId, partitionId, leaseId }] = await broker.pop(queue, group);
  await broker.post("api/v1/ack", { transactionId, partitionId, leaseId, consumerGroup: group, ...fields });
}

async function assertAccessible(page) {
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    assert.deepEqual([...(await accessibilityFindings(page)), ...(await layoutFindings(page))], []);
  }
}

test("a dead job runs again, and a waiting one says what holds it back", async () => {
  await pushJobs("faxes", "acme", ["1"]);
  await ackNext("faxes", "sender", { status: "dlq", error: "delivery limit" });
  await broker.post("api/v1/consumer-groups/sender/queues/faxes/pause", { paused: true });
  await visit("#/job?queue=faxes&name=acme%2F1", async page => {
    await waitForText(page, "crashes or hangs its worker");
    await click(page, "Run again…");
    await confirmAction(page, { confirm: "Run again", outcome: "The job runs again." });
    await waitForText(page, "Held back by");
  });
});

test("a new user finds a retrying job, reads its error, retries it and cancels another", async () => {
  for (const id of ["invoice-7", "invoice-8", "invoice-9"]) {
    await pushJobs("emails", "acme", [id]);
    await ackNext("emails", "mailer", { status: "failed", error: `SMTP 451 for ${id}` });
  }
  await pushJobs("emails", "café", ["../50%?"]);
  await visit("#/queues", async page => {
    const requests = [];
    page.on("request", request => requests.push(request.url()));
    await tableRow(page, "emails").click();
    await click(page, "retrying 3");
    await waitForText(page, "3 jobs");
    await assertAccessible(page);
    await tableRow(page, "acme/invoice-7").click();
    await waitForText(page, "1 attempt. Retries spent: 1 of 19.");
    await waitForText(page, "SMTP 451 for invoice-7");
    await assertAccessible(page);
    await click(page, "Retry now…");
    await confirmAction(page, { confirm: "Retry now", outcome: "Ended 1 backoff." });
    assert.equal(await statusOf("emails", "acme/invoice-7"), "waiting");

    await follow(page, "emails");
    await tableRow(page, "café/../50%?").click();
    await click(page, "Cancel job…");
    await confirmAction(page, { confirm: "Cancel job", outcome: "The job is cancelled." });
    assert.equal(await statusOf("emails", "café/../50%?"), "cancelled");

    await follow(page, "emails");
    await page.getByLabel("Consumer group", { exact: true }).selectOption("mailer");
    await click(page, "Retry all…");
    await confirmAction(page, { preview: ["in mailer"], confirm: "Retry all", outcome: "Ended 2 backoffs." });
    await page.getByRole("button", { name: "waiting 3" }).waitFor();
    assert.deepEqual(
      requests.filter(url => /resources\/partitions|v1\/messages|consumer-groups\//.test(url)),
      [],
    );
  });
});

test("a cancellation that comes too late says so, and a cancelled scheduled job is gone", async () => {
  await pushJobs("reports", "Default", ["daily"]);
  await broker.schedule("reports", "Default/weekly", {});
  await visit("#/queue?name=reports", async page => {
    await page.getByLabel("Open a job by name").fill("daily");
    await page.keyboard.press("Enter");
    await click(page, "Cancel job…");
    await ackNext("reports", "writer", { status: "completed" });
    await confirmAction(page, { confirm: "Cancel job", outcome: "the job is already completed" });
    await follow(page, "reports");
    await tableRow(page, "scheduled").click();
    await click(page, "Cancel job…");
    await confirmAction(page, {
      preview: ["Its timer is deleted"],
      confirm: "Cancel job",
      outcome: "The job is cancelled.",
    });
    await waitForText(page, "This job does not exist");
  });
});

test("the list has pages, and a filter looks beyond an empty one", async () => {
  await pushJobs("imports", "acme", [...range(1400), "z"]);
  await broker.request("DELETE", jobPath("imports", "acme/z"));
  await visit("#/queue?name=imports&partition=acme", async page => {
    await click(page, "Next page");
    await waitForText(page, "100 jobs on page 2");
    await page.getByRole("button", { name: /^cancelled/ }).click();
    await tableRow(page, "acme/z").waitFor();
  });
});

test("a role that cannot pop sees a backlog behind a thousand consumed partitions", async () => {
  await pushJobs("audits", "old", range(1024));
  for (let pops = 0; pops < 16; ++pops)
    await broker.get("api/v1/pop/queue/audits?consumerGroup=auditor&partitions=64&batch=64&autoAck=true");
  await pushJobs("audits", "new", ["1"]);
  await visit("#/nowhere", async page => {
    await page.route("**/pop/**", route =>
      route.fulfill({ status: 403, json: { error: "forbidden", code: "forbidden" } }),
    );
    await navigate(page, "#/group?name=auditor&queue=audits");
    await tableRow(page, "new/1").waitFor();
  });
});

test("a retry loop shows in the pipeline, and its attempts do not count against the limit", async () => {
  await broker.post("api/v1/configure", { queue: "changes", namespace: "shop", options: {} });
  await broker.push("changes", "order-1", 1);
  for (let attempt = 1; attempt <= 14; ++attempt) {
    await eventually(() =>
      ackNext("changes", "readmodel", { status: "retry", delayMs: 30_000, error: "database is down" }),
    );
    await broker.post("api/v1/admin/clock", { advanceMs: attempt < 14 ? 30_000 : 1000 });
  }
  await visit("#/pipeline?namespace=shop", async page => {
    await refreshUntil(page, page.locator(".callout", { hasText: "database is down" }));
    assert.equal(await page.getByText("keeps up").count(), 0);
    await navigate(page, "#/partition?queue=changes&name=order-1");
    await waitForText(page, "14 attempts. Retries spent: 0.");
  });
});
