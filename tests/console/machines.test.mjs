// A real broker on a degraded machine: a filling disk, a timer that cannot fire, a growing backlog.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startBroker } from "./broker.mjs";
import {
  alertItem,
  click,
  confirmAction,
  pressKeys,
  refreshUntil,
  severityOf,
  waitForText,
  withPage,
} from "./browser.mjs";
import { startSuite } from "./suite.mjs";
import { eventually, sleep } from "./wait.mjs";

const { browser } = await startSuite();

const hour = 3600;

async function withBroker(settings, body) {
  const broker = await startBroker(settings, { machine: { diskUsedPercent: 50 } });
  await withPage(browser, `${broker.url}#/alerts`, page => body(page, broker)).finally(broker.stop);
}

test("a filling disk raises an info, a warning and a critical alert, until space is freed", () =>
  withBroker({}, async (page, broker) => {
    const setDiskUsage = async (diskUsedPercent, clockAheadSeconds) => {
      broker.setMachine({ diskUsedPercent, clockAheadSeconds });
      await eventually(async () => {
        const { usedPct } = (await broker.get("api/v1/raft/members")).members[0].host.disk;
        assert.ok(Math.abs(usedPct - diskUsedPercent) <= 1);
      });
    };
    const waitForAlert = text => refreshUntil(page, alertItem(page, text));
    await setDiskUsage(52, 2 * hour);
    assert.equal(
      await severityOf(await waitForAlert(/disk limit will be reached in about \d+ (h|days)/)),
      "Info",
    );
    await setDiskUsage(80, 4 * hour);
    const warning = await waitForAlert(/disk limit will be reached in about \d+ min/);
    assert.equal(await severityOf(warning), "Warning");
    assert.match(await warning.textContent(), /At 85% pushes are rejected; acks and deletions still work/);
    await setDiskUsage(90, 4 * hour + 60);
    assert.equal(await severityOf(await waitForAlert("disk limit reached")), "Critical");
    await refreshUntil(page, page.getByText("Disk limit reached: pushes are rejected."));
    await assert.rejects(broker.push("orders", "a", 1), /507/);
    await setDiskUsage(30, 4 * hour + 120);
    await refreshUntil(page, alertItem(page, "disk limit"), "detached");
    await broker.push("orders", "a", 1);
  }));

test("a timer that cannot fire raises an alert with the reason, until it is cancelled", () =>
  withBroker({ QUEEN_CLOCK: "manual" }, async (page, broker) => {
    await broker.schedule("reports", "yearly", "x".repeat(100_000));
    await broker.crash();
    await broker.start({ QUEEN_RAFT_ENTRY_MAX_BYTES: "65536" });
    const alert = alertItem(page, "reports: 1 timer is not firing");
    assert.equal(await alert.count(), 0);
    await broker.post("api/v1/admin/clock", { advanceMs: hour * 1000 });
    await refreshUntil(page, alert.getByText("QUEEN_RAFT_ENTRY_MAX_BYTES"));
    assert.equal(await severityOf(alert), "Warning");
    await alert.getByRole("link").click();
    await page.getByText("yearly", { exact: true }).click();
    await click(page, "Cancel timer…");
    await confirmAction(page, { confirm: "Cancel timer", outcome: "Timer cancelled." });
    await page.goBack();
    await waitForText(page, "Recent events");
    await refreshUntil(page, alert, "detached");
  }));

test("a growing backlog is explained, with whether more consumers would help", () =>
  withBroker({}, async (page, broker) => {
    // Six minutes of history: the machine's clock starts late and catches up.
    for (let minute = 1; minute <= 6; ++minute) {
      broker.setMachine({ clockAheadSeconds: (minute - 7) * 60 });
      await sleep(3000); // The broker closes the previous bucket on a one-second tick.
      const items = Array.from({ length: 60 }, (_, index) => ({
        queue: "orders",
        partition: `customer-${index % 3}`,
        payload: index,
      }));
      await broker.post("api/v1/push", { items });
      await broker.get(
        "api/v1/pop/queue/orders?consumerGroup=billing&subscriptionMode=all&batch=6&autoAck=true",
      );
    }
    broker.setMachine({ clockAheadSeconds: 0 });
    await eventually(async () => {
      const { series } = await broker.get("api/v1/analytics/queue-ops?queue=orders");
      assert.equal(series.filter(bucket => bucket.pushMessages > 0).length, 6);
    });
    await pressKeys(page, "g", "q");
    await page.getByRole("row", { name: /^orders/ }).waitFor();
    await pressKeys(page, "Enter");
    await waitForText(page.locator(".callout"), /Consumers are 0\.\d+\/s slower than producers\./);
    await waitForText(page.locator(".callout"), "Up to 3 more consumers would help.");
  }));
