// Job queues and flow policies in states that are large, rare or a matter of timing, against the mock broker.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  click,
  confirmAction,
  navigate,
  pressKeys,
  refreshUntil,
  tableRow,
  waitForText,
  withPage,
} from "./browser.mjs";
import { flowView, shopResponses } from "./fixtures.mjs";
import { errorResponse, startMockBroker } from "./mock-broker.mjs";
import { startSuite } from "./suite.mjs";
import { eventually } from "./wait.mjs";

const { browser } = await startSuite();

const shop = shopResponses();
const queueList = "GET /api/v1/resources/queues";
const flowPath = "/api/v1/consumer-groups/shipping/queues/orders/flow";
const [readFlow, writeFlow] = [`GET ${flowPath}`, `PUT ${flowPath}`];
const shipping = shop[readFlow];
const shippingPage = "#/group?name=shipping&queue=orders";

async function visit(hash, overrides, body, options = undefined) {
  const broker = await startMockBroker(overrides);
  try {
    await withPage(browser, broker.url + hash, page => body(page, broker), options);
  } finally {
    await broker.stop();
  }
}

const cellsOf = (page, key) => tableRow(page, key).getByRole("gridcell").allTextContents();

describe("a flow policy", () => {
  test("shows its limits, and the state and limits of reported and named keys", () =>
    visit(shippingPage, {}, async (page, broker) => {
      for (const text of ["23 of 50 leases", "100/s, burst 10", "none of its own limits", "globex"])
        await waitForText(page, text);
      assert.deepEqual(await cellsOf(page, "acme"), [
        "acme named",
        "≈ 310,000",
        "20",
        "concurrency limit",
        "–",
        "20 leases, 600/min, burst 20",
        "3",
        "0",
      ]);
      assert.deepEqual((await cellsOf(page, "urgent")).slice(0, 3), ["urgent named", "–", "–"]);
      await tableRow(page, "globex").getByText("rate limit").waitFor();
      await tableRow(page, "globex").locator("time").waitFor();
      broker.setResponse(readFlow, { ...shipping, heldBy: "rate limit", until: "2020-02-03T12:00:00Z" });
      await refreshUntil(page, page.locator(".flow-summary").getByText(/rate limit until \d Feb 2020/));
    }));

  test("can be read but not changed with a read-only token", () =>
    visit(shippingPage, { "GET /auth/me": { user: "guest", role: "read-only" } }, async page => {
      await waitForText(page, "guest, read-only");
      await tableRow(page, "acme").click();
      await waitForText(page.getByRole("dialog"), "20 leases");
      assert.equal(await page.getByRole("button", { name: /flow policy|key…/ }).count(), 0);
      await click(page, "Close");
      await pressKeys(page, ".");
      await click(page, "Remove flow policy… (command only)");
      await page.getByRole("button", { name: "Copy as queenctl" }).waitFor();
      assert.equal(await page.getByRole("button", { name: "Remove flow policy", exact: true }).count(), 0);
    }));

  test("keeps a key that someone else named while the editor was open", () =>
    visit(shippingPage, { [writeFlow]: shipping }, async (page, broker) => {
      await click(page, "Edit flow policy…");
      await page.getByLabel("Rate in messages").fill("500");
      await waitForText(page, "50 leases, 100/s, burst 10 → 50 leases, 500/s, burst 50");
      const keys = { ...shipping.flow.keys, late: { concurrency: 1, rate: null, weight: 1, priority: 0 } };
      broker.setResponse(readFlow, { ...shipping, flow: { ...shipping.flow, keys } });
      await confirmAction(page, { confirm: "Save policy", outcome: "Flow policy saved." });
      assert.deepEqual(
        broker.requestsTo(writeFlow).map(request => request.body),
        [{ ...shipping.flow, rate: { messages: 500, perMs: 1000, burst: 50 }, keys }],
      );
    }));

  test("that the broker refuses has its error scrolled into view, and the form keeps its values", () =>
    visit(
      shippingPage,
      { [writeFlow]: errorResponse(400, "the policy has too many keys", "bad_request") },
      async page => {
        await click(page, "Edit flow policy…");
        await page.getByLabel("Concurrency in leases").fill("7");
        await waitForText(page, "→ 7 leases");
        await click(page, "Save policy");
        const error = page.getByText("the policy has too many keys (bad_request)");
        await eventually(async () => {
          const [text, footer] = [
            await error.boundingBox(),
            await page.locator("dialog footer").boundingBox(),
          ];
          assert.ok(text.y >= 0 && text.y + text.height <= footer.y);
        });
        assert.equal(await page.getByLabel("Concurrency in leases").inputValue(), "7");
      },
      { width: 360, height: 640 },
    ));

  test("with 1,000 named keys renders only visible rows, and typing filters them", () => {
    const names = Array.from({ length: 1000 }, (_, index) => `tenant-${index}`);
    const keys = Object.fromEntries(names.map(name => [name, shipping.flow.keys.acme]));
    const reported = names.slice(0, 100).map(key => ({ ...shipping.keys[0], key }));
    const view = { ...shipping, flow: { ...shipping.flow, keys }, keys: reported };
    return visit(shippingPage, { [readFlow]: view }, async page => {
      const table = page.getByRole("grid", { name: "Keys" });
      await waitForText(page, "The 100 keys with the most waiting partitions");
      assert.equal(await table.getAttribute("aria-rowcount"), "1001");
      assert.ok((await table.getByRole("row").count()) <= 60);
      await page.getByLabel("Find a key").fill("-999");
      await tableRow(table, "tenant-999").waitFor();
      assert.equal(await table.getAttribute("aria-rowcount"), "2");
    });
  });

  test("replaces the advice to add consumers", () => {
    const overrides = { "GET /api/v1/needs": { ...shop["GET /api/v1/needs"], total: 0, needs: [] } };
    return visit("#/queue?name=orders", overrides, async (page, broker) => {
      const setView = view =>
        broker.setResponse(readFlow.replace("shipping", "billing"), flowView("billing", "orders", view));
      await waitForText(page, "Up to 31 more consumers would help.");
      setView({ flow: shipping.flow, keys: shipping.keys });
      await refreshUntil(page, page.getByText("The flow policy of billing holds back 2 keys."));
      assert.equal(await page.getByText("more consumers would help").count(), 0);
      setView({ flow: shipping.flow, heldBy: "rate limit" });
      await refreshUntil(page, page.getByText("The rate limit of billing holds back messages."));
    });
  });

  test("that cannot be read affects only its own panel", () =>
    visit(shippingPage, { [readFlow]: errorResponse(500, "it failed", "internal") }, async page => {
      await waitForText(page, "Flow policy: it failed");
      await waitForText(page, "billing-7f9c");
      assert.equal(await page.getByRole("button", { name: /flow policy/ }).count(), 0);
    }));
});

describe("a job queue", () => {
  const jobs = shop[queueList].queues.find(queue => queue.options.unordered);
  const listWith = changes => ({ queues: [{ ...jobs, ...changes }] });

  test("is shown as full only at its limit, and as being counted before that is known", () =>
    visit(
      "#/queue?name=mail.welcome",
      { [queueList]: listWith({ storedBytes: null }) },
      async (page, broker) => {
        const notice = page.getByText("The queue is full and refuses pushes.");
        await waitForText(page, "counting; limit 32 MiB");
        broker.setResponse(queueList, listWith({ storedBytes: 32 * 2 ** 20 - 1 }));
        await refreshUntil(page, page.getByText("99% of 32 MiB"));
        assert.equal(await notice.count(), 0);
        broker.setResponse(queueList, listWith({ storedBytes: 32 * 2 ** 20 }));
        await refreshUntil(page, notice);
        await waitForText(page, "100% of 32 MiB");
      },
    ));

  test("with five million partitions shows a bounded sample, and says so", () => {
    const sample = Array.from({ length: 1000 }, (_, index) => ({
      partition: `Default/job-${index}`,
      id: String(index),
      partitionId: String(index),
      pending: 1,
      processing: 0,
      lagSeconds: 9,
      state: index < 10 ? "leased" : "concurrency limit",
      until: null,
    }));
    const overrides = {
      [queueList]: listWith({ partitions: 5e6, pending: 5e6 }),
      "GET /api/v1/resources/partitions": { partitions: sample },
      "GET /api/v1/pop/queue/*": { messages: [], partitions: sample },
    };
    return visit("#/queue?name=mail.welcome&tab=partitions", overrides, async page => {
      await waitForText(page, "The 1,000 of 5 million with the largest backlog");
      assert.ok((await page.getByRole("row").count()) <= 60);
      await navigate(page, "#/group?name=sender&queue=mail.welcome");
      await waitForText(page, "990 of the first 1,000 lagging partitions: held by a concurrency limit.");
      assert.ok((await page.getByRole("row").count()) <= 60);
    });
  });
});
