// Typical operator tasks, by keyboard where possible, on three nodes with background writes and
// crashing followers.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { injectFaults, startCluster } from "./broker.mjs";
import {
  click,
  confirmAction,
  launchBrowser,
  pressKeys,
  refreshUntil,
  statValue,
  tableRow,
  waitForText,
  withPage,
} from "./browser.mjs";

let browser, nodes, broker, stopFaults;
before(async () => {
  nodes = await startCluster();
  browser = await launchBrowser();
  [broker] = nodes;
});
after(async () => {
  await stopFaults?.();
  await Promise.all([browser?.close(), ...(nodes ?? []).map(node => node.stop())]);
});

const visit = (hash, body, options) => withPage(browser, broker.url + hash, body, options);
const deadLetterCount = async queue => (await broker.get(`api/v1/dlq?queue=${queue}`)).total;

async function deadLetterAll(queue, group, errorOf) {
  for (const message of await broker.pop(queue, group, 10))
    await broker.ack(group, message, "dlq", errorOf(message.data));
}

describe("finding answers", () => {
  test("an empty broker shows how to push, and the message then appears", () =>
    visit("", async page => {
      assert.ok((await page.locator("pre").textContent()).startsWith(`curl '${broker.url}api/v1/push' `));
      await broker.push("hello", "Default", { text: "first" });
      await page.locator("pre").waitFor({ state: "detached" });
      await pressKeys(page, "g", "m");
      await waitForText(page, '{"text":"first"}');
      stopFaults = injectFaults(nodes);
    }));

  test("on a phone, an alert says what is broken, since when, why, and what to do", async () => {
    await broker.push("parcels", "a", { parcel: 1 }, { parcel: 2 });
    await deadLetterAll("parcels", "packer", () => "no label for parcel 7");
    await visit(
      "#/alerts",
      async page => {
        const alert = page.locator(".alert").first();
        for (const text of [
          /^parcels: 2 new dead letters/,
          "no label for parcel <n>",
          /^Since \d\d:\d\d:\d\d/,
        ])
          await refreshUntil(page, alert.getByText(text), "visible", 180_000);
        await alert.getByRole("button", { name: "Replay…" }).waitFor();
        await pressKeys(page, "Enter");
        await page.waitForURL(/#\/letters\?queue=parcels/);
        await waitForText(page, "“no label for parcel <n>”");
      },
      { width: 390 },
    );
  });

  test("searching for an OpenTelemetry trace id finds its messages", async () => {
    const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
    const headers = { traceparent: `00-${traceId}-00f067aa0ba902b7-01` };
    await broker.post("api/v1/push", {
      items: [{ queue: "traced", transactionId: "pay-7", headers, payload: 1 }],
    });
    await visit("", async page => {
      await page.getByRole("combobox", { name: "Search" }).fill(traceId);
      await waitForText(page.locator("#search-hits"), "pay-7");
    });
  });

  test("searching for a partition shows what blocks it, and until when", async () => {
    await broker.post("api/v1/configure", { queue: "orders", options: { retryDelay: 3_600_000 } });
    await broker.push("orders", "customer-42", { total: 12 }, { total: 13 });
    await broker.ack(
      "billing",
      (await broker.pop("orders", "billing"))[0],
      "failed",
      "timeout calling the bank",
    );
    await broker.push("orders", "customer-43", { total: 14 });
    await visit("", async page => {
      await waitForText(page, "Busiest queues");
      await pressKeys(page, "/");
      await page.keyboard.insertText("customer-42");
      await pressKeys(page, "Enter");
      await waitForText(page, /Waiting for a retry until .*\d\d:\d\d/);
      await waitForText(page, "2 pending");
      assert.match(page.url(), /#\/partition\?queue=orders&name=customer-42/);
    });
  });

  test("a message is found by its id", async () => {
    const item = {
      queue: "orders",
      partition: "customer-44",
      transactionId: "order-'981'",
      payload: { total: 1 },
    };
    await broker.post("api/v1/push", { items: [item] });
    await visit("#/queues", async page => {
      await tableRow(page, "orders").waitFor();
      await pressKeys(page, "Control+k");
      await page.keyboard.insertText("order-'981'");
      await pressKeys(page, "Enter");
      await waitForText(page.locator(".timeline"), "Pushed");
    });
  });

  // machines.test.mjs covers diagnoses that need minutes of history.
  test("the queue with the largest backlog comes first, and names its hot partition", async () => {
    await broker.push("backlog", "a", ...Array.from({ length: 40 }, (_, index) => index));
    await broker.ack("billing", (await broker.pop("backlog", "billing"))[0]);
    await visit("", async page => {
      await pressKeys(page, "g", "q");
      await refreshUntil(page, tableRow(page, /^backlog39/));
      await pressKeys(page, "Enter");
      await page.waitForURL(/#\/queue\?name=backlog/);
      await waitForText(page, "Hot partition: a holds 100% of the backlog. More consumers will not help.");
      await page.getByRole("row", { name: /^billing Stable 39 / }).waitFor();
    });
  });

  test("dead letters with one error are replayed after a dry run", async () => {
    await broker.push("payments", "customer-1", { order: 1 }, { order: 2 }, { order: 3 });
    await broker.pop("payments", "audit");
    await deadLetterAll("payments", "billing", ({ order }) => `card declined for order ${order}`);
    await visit("", async page => {
      await pressKeys(page, "g", "d");
      await tableRow(page, "card declined for order <n>").waitFor();
      await pressKeys(page, "Enter");
      await page.waitForURL(/#\/letters\?.*signature=/);
      await waitForText(page, "customer-1");
      await pressKeys(page, ".");
      await waitForText(page, "Replay dead letters…");
      await pressKeys(page, "Enter");
      await waitForText(page, "Replay 3 dead letters of payments");
      await waitForText(page, "Only the consumer group that failed receives the copies.");
      assert.equal(await deadLetterCount("payments"), 3);
      assert.equal(await page.evaluate(() => document.activeElement.textContent), "Cancel");
      await pressKeys(page, "Tab", "Enter");
      await waitForText(page, "Replayed 3 messages to payments.");
    });
    assert.equal(await deadLetterCount("payments"), 0);
    assert.equal((await broker.get("api/v1/messages?queue=payments")).messages.length, 6);
  });

  test("after a mark, a list shows what has changed since", async () => {
    await broker.push("deployed", "a", 1, 2);
    await visit("#/queues?q=deployed", async page => {
      await refreshUntil(page, tableRow(page, "deployed"));
      await page.locator(".table").press("m");
      await waitForText(page, /^Marked \d\d:\d\d/);
      await broker.push("deployed", "a", 3, 4, 5);
      await refreshUntil(page, page.getByText("+3"));
    });
  });

  test("each node shows whether it is safe to stop", () =>
    visit("", async page => {
      await pressKeys(page, "g", "c");
      for (const id of [1, 2, 3])
        await tableRow(
          page,
          new RegExp(`^Node ${id}.*(Yes 2 of 3 remain|Yes already unreachable|No node \\d )`),
        ).waitFor();
    }));

  test("Esc goes up one level at a time", () =>
    visit("#/queue?name=orders&tab=partitions", async page => {
      await waitForText(page, "customer-43");
      await pressKeys(page, "Enter");
      await page.waitForURL(/#\/partition/);
      for (const url of [/#\/queue\?name=orders&tab=partitions/, /#\/queues/, /#\/$/]) {
        await pressKeys(page, "Escape");
        await page.waitForURL(url);
      }
    }));
});

test("a queue's numbers match what its clients did", async () => {
  // Nine messages in three partitions. The group acks four and dead-letters one.
  const batches = [];
  for (const partition of ["a", "b", "c"]) await broker.push("counted", partition, 1, 2, 3);
  while (batches.length < 3) batches.push(await broker.pop("counted", "reader", 3));
  await broker.ackThrough("reader", batches[0][2]);
  await broker.ack("reader", batches[1][0]);
  await broker.ack("reader", batches[1][1], "dlq", "broken");
  const { pending, processing } = await broker.get("api/v1/resources/queues/counted");
  assert.equal(pending + processing, 4);
  await visit("#/queue?name=counted", async page => {
    assert.match(await tableRow(page, /^reader/).textContent(), /^readerStable4.*2 of 3/);
    const stats = ["Pending", "Processing", "Dead letters", "Partitions"].map(label =>
      statValue(page, label).textContent(),
    );
    assert.deepEqual(await Promise.all(stats), [pending, processing, 1, 3].map(String));
  });
});

describe("an action and its undo take effect once, even if the first response is lost", () => {
  /** Every write reaches the broker, but its first response is dropped. */
  const visitLossy = (hash, body) =>
    visit(hash, async page => {
      const dropped = new Set();
      await page.route("**/api/v1/**", async route => {
        const request = route.request();
        const identity = `${request.method()} ${request.url()} ${request.postData()}`;
        const isRead = /^GET|"dryRun":true|\/(fetch|list|watch) /.test(identity);
        if (isRead || dropped.has(identity)) return route.continue();
        dropped.add(identity);
        await route.fetch();
        await route.abort();
      });
      await body(page);
    });

  test("editing options shows the old and new values", () =>
    visitLossy("#/queue?name=orders&tab=options", async page => {
      const leaseTime = async () => (await broker.get("api/v1/resources/queues/orders")).options.leaseTime;
      await click(page, "Edit options…");
      await page.getByLabel("Lease time in seconds").fill("30");
      await waitForText(page, "Lease time: 5 min → 30 s");
      await click(page, "Save 1 change");
      await waitForText(page, "Options saved.");
      assert.equal(await leaseTime(), 30);
      await confirmAction(page, { confirm: "Restore previous values", outcome: "Undone." });
      assert.equal(await leaseTime(), 300);
    }));

  test("a retry delay is ended, and the next message is dead-lettered and replayed", () =>
    visitLossy("#/partition?queue=orders&name=customer-42", async page => {
      await click(page, "Deliver now…");
      await confirmAction(page, {
        preview: ["2 messages can be popped at once"],
        confirm: "Deliver now",
        outcome: "The messages are ready for the next pop.",
      });
      await waitForText(page, "Ready for the next pop.");
      await click(page, "Dead-letter next message…");
      await confirmAction(page, {
        preview: ["This unblocks 1 message of customer-42"],
        confirm: "Dead-letter message",
        outcome: "Moved to the dead-letter queue.",
        undo: "Replay it",
      });
      assert.equal(await deadLetterCount("orders"), 0);
    }));

  test("offsets are reset to a time after the counts are shown", async () => {
    await broker.push("rewound", "a", 1, 2, 3);
    for (const message of await broker.pop("rewound", "reader", 3)) await broker.ack("reader", message);
    await visitLossy("#/group?name=reader&queue=rewound", async page => {
      await click(page, "Reset offsets…");
      await confirmAction(page, {
        preview: ["3 messages will be redelivered, and 0 messages skipped"],
        confirm: "Reset offsets",
        outcome: "Offsets reset in 1 partition.",
      });
      await waitForText(page, "Ready for the next pop.");
    });
    assert.equal((await broker.pop("rewound", "reader", 3)).length, 3);
  });

  test("a group is paused and resumed", async () => {
    await broker.push("paused", "a", 1, 2);
    await broker.pop("paused", "slow");
    await visitLossy("#/group?name=slow&queue=paused", async page => {
      await click(page, "Pause…");
      await confirmAction(page, {
        preview: ["Its pops wait"],
        confirm: "Pause",
        outcome: "The group is paused.",
        undo: "Resume",
      });
    });
  });

  test("a paused group receives messages again after its alert's Resume action", async () => {
    await broker.push("resumed", "a", 1, 2);
    await broker.ack("slow", (await broker.pop("resumed", "slow"))[0]);
    const path = "api/v1/consumer-groups/slow/queues/resumed/pause";
    await broker.post(path, { paused: true });
    assert.deepEqual(await broker.pop("resumed", "slow"), []);
    // The broker raises this alert only after five minutes.
    const alert = {
      id: "paused",
      rule: "paused",
      level: "today",
      since: null,
      queue: "resumed",
      group: "slow",
      partition: null,
      node: null,
      count: 1,
      title: "resumed: slow is paused",
      why: "1 message is waiting for it to be resumed.",
      actions: [{ text: "Resume", method: "POST", path: `/${path}`, body: { paused: false } }],
    };
    const json = { ...(await broker.get("api/v1/needs")), needs: [alert] };
    await visitLossy("#/alerts", async page => {
      await page.route("**/api/v1/needs*", route => route.fulfill({ json }));
      await refreshUntil(page, page.locator(".alert").getByText(alert.title));
      await click(page, "Resume…");
      await confirmAction(page, { confirm: "Resume", outcome: "The group has resumed." });
    });
    assert.equal((await broker.pop("resumed", "slow"))[0]?.data, 2);
  });

  test("editing a value and restoring it keep the key's expiry", async () => {
    const path = "api/v1/kv/carts/basket";
    await broker.request("PUT", path, { value: "old", ttlSeconds: 86_400 });
    const expiry = Date.parse((await broker.get(path)).expiresAt);
    const assertStored = async expected => {
      const { value, expiresAt } = await broker.get(path);
      assert.equal(value, expected);
      // The page sends the remaining lifetime, so a slow request moves the expiry.
      assert.ok(Math.abs(Date.parse(expiresAt) - expiry) < 600_000, `the key expires at ${expiresAt}`);
    };
    await visitLossy("#/keys?ns=carts", async page => {
      await tableRow(page, "basket").click();
      await click(page, "Edit value…");
      await page.getByLabel("Value (JSON)").fill('"new"');
      await click(page, "Save value");
      await waitForText(page, /Saved as version/);
      await assertStored("new");
      await confirmAction(page, { confirm: "Restore previous value", outcome: "Undone." });
      await assertStored("old");
    });
  });

  test("a key is changed only from the version that was shown", async () => {
    const put = value => broker.request("PUT", "api/v1/kv/flags/checkout", { value, forever: true });
    const storedValue = async () => (await broker.get("api/v1/kv/flags/checkout")).value;
    await put("old");
    await visitLossy("#/keys?ns=flags", async page => {
      await tableRow(page, "checkout").click();
      await click(page, "Edit value…");
      await page.getByLabel("Value (JSON)").fill('"new"');
      await click(page, "Save value");
      await waitForText(page, /Saved as version/);
      assert.equal(await storedValue(), "new");
      await confirmAction(page, { confirm: "Restore previous value", outcome: "Undone." });
      assert.equal(await storedValue(), "old");

      await tableRow(page, "checkout").click();
      await click(page, "Delete key…");
      await waitForText(page, "only if the key is still at version");
      await put("newer");
      await confirmAction(page, {
        confirm: "Delete key",
        outcome: "the key has changed since you loaded it",
      });
      assert.equal(await storedValue(), "newer");
    });
  });

  test("a timer is cancelled, scheduled again and fired", async () => {
    await broker.schedule("reminders", "late", { order: 7 });
    const exists = async () => (await broker.get("api/v1/timers/reminders/late")).found;
    await visitLossy("#/timers", async page => {
      await page.getByText("late", { exact: true }).click();
      await click(page, "Cancel timer…");
      await confirmAction(page, {
        preview: ["will not be pushed to reminders"],
        confirm: "Cancel timer",
        outcome: "Timer cancelled.",
        undo: "Schedule it again",
      });
      assert.equal(await exists(), true);
      await page.getByText("late", { exact: true }).click();
      await click(page, "Fire now…");
      await confirmAction(page, {
        preview: ["at once"],
        confirm: "Fire now",
        outcome: "The message is in the queue.",
      });
      assert.equal(await exists(), false);
    });
  });

  test("a lock is released", async () => {
    await broker.post("api/v1/locks", {
      operations: [{ op: "acquire", name: "report", owner: "worker-1", ttlSeconds: 600 }],
    });
    await visitLossy("#/keys?ns=queen-locks", async page => {
      await tableRow(page, "report").click();
      await click(page, "Release lock…");
      await confirmAction(page, {
        preview: ["Held by worker-1"],
        confirm: "Release lock",
        outcome: "Lock released.",
      });
      await waitForText(page, "No locks are held");
    });
  });

  test("dead letters are downloaded, and deleted after their count is typed", async () => {
    await broker.push("broken", "a", 1, 2);
    await deadLetterAll("broken", "reader", () => "no such order");
    await visitLossy("#/letters?queue=broken", async page => {
      await waitForText(page, "no such order");
      await click(page, "Delete all…");
      const [download] = await Promise.all([
        page.waitForEvent("download"),
        click(page, "Download them first"),
      ]);
      const lines = readFileSync(await download.path(), "utf8").split("\n");
      assert.deepEqual(lines.map(line => JSON.parse(line).data).sort(), [1, 2]);
      await broker.push("broken", "a", 3);
      await deadLetterAll("broken", "reader", () => "no such order");
      await confirmAction(page, {
        type: "2",
        confirm: "Delete 2 dead letters",
        outcome: /Deleted \d dead letters?\./,
      });
    });
    assert.equal(await deadLetterCount("broken"), 1, "a failure after the preview stays");
  });

  test("a message is pushed, and its queue is deleted after its name is typed", async () => {
    await broker.push("old.stuff", "a", 1, 2);
    await visitLossy("#/queue?name=old.stuff", async page => {
      await click(page, "Push message…");
      await confirmAction(page, {
        confirm: "Push message",
        outcome: "Pushed to old.stuff / Default at offset 0.",
      });
      await click(page, "Actions");
      await click(page, "Delete queue…");
      await confirmAction(page, {
        preview: ["3 messages"],
        type: "old.stuff",
        confirm: "Delete queue",
        outcome: "Queue deleted.",
      });
    });
    await assert.rejects(broker.get("api/v1/resources/queues/old.stuff"), /404/);
  });
});

test("the background writes and crashes happened throughout", async () => {
  const { writes, crashes } = await stopFaults();
  assert.ok(writes > 100 && crashes > 1, `${writes} writes, ${crashes} crashes`);
});
