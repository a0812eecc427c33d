// The questions that bring people here, answered by keyboard alone, and what they do
// then: on three nodes, while others write and nodes are lost.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { launch, open } from "./browser.mjs";
import { cluster, disturb } from "./broker.mjs";

let browser, nodes, queen, calm;
before(async () => {
  [browser, nodes] = await Promise.all([launch(), cluster(process.env.QUEEND)]);
  queen = nodes[0];
});
after(async () => {
  await calm?.();
  await browser?.close();
  await Promise.all((nodes ?? []).map(n => n.stop()));
});

const push = (queue, partition, ...payloads) =>
  queen.post("api/v1/push", { items: payloads.map(payload => ({ queue, partition, payload })) });
const pop = (queue, group, batch = 1) =>
  queen.get(`api/v1/pop/queue/${queue}?consumerGroup=${group}&subscriptionMode=all&batch=${batch}`);
const ack = (group, message, status, more = {}) =>
  queen.post("api/v1/ack", {
    transactionId: message.transactionId,
    partitionId: message.partitionId,
    leaseId: message.leaseId,
    consumerGroup: group,
    status,
    ...more,
  });
/// Every call that changes something reaches the broker, and its first answer is
/// lost on the way back.
async function loseAnswers(page) {
  const lost = new Set();
  await page.route("**/api/v1/**", async route => {
    const call = route.request(),
      text = `${call.method()} ${call.url()} ${call.postData()}`,
      looks = /^GET|"dryRun":true|\/(fetch|list|watch) /.test(text);
    if (looks || lost.has(text)) return route.continue();
    lost.add(text);
    await route.fetch();
    await route.abort();
  });
}
/// Opens a page, does what `act` says, and expects a browser without complaints.
async function visit(hash, act, prepare = async () => {}, look = {}) {
  const { page, wrong, close } = await open(browser, queen.url + hash, look);
  try {
    await prepare(page);
    await act(page);
  } finally {
    await close();
  }
  assert.deepEqual(wrong, []);
}
const keys = async (page, ...names) => {
  for (const name of names) await page.keyboard.press(name);
};
const sees = (page, text) => page.getByText(text).first().waitFor({ timeout: 60_000 });

describe("who comes, and the shortest way to the answer", { concurrency: false }, () => {
  test("a curious developer is shown how to push, and sees the message arrive", () =>
    visit("", async page => {
      const command = await page.locator("pre").textContent();
      assert.match(command, new RegExp(`^curl ${queen.url}api/v1/push `));
      await push("hello", "Default", { text: "first" });
      await page.locator("pre").waitFor({ state: "detached", timeout: 60_000 });
      await keys(page, "g", "m");
      await sees(page, '{"text":"first"}');
      // From now on others work, too, and nodes are lost.
      calm = disturb(nodes);
    }));

  test("who is called at night reads on a phone what is broken, since when, why, and what to do", async () => {
    await push("parcels", "a", { parcel: 1 }, { parcel: 2 });
    for (const message of (await pop("parcels", "packer", 2)).messages)
      await ack("packer", { ...message, leaseId: undefined }, "dlq", { error: "no label for parcel 7" });
    await visit(
      "",
      async page => {
        const first = page.locator(".need").first();
        for (const text of [
          /^parcels: 2 new dead letters/,
          "no label for parcel <n>",
          /^since \d\d:\d\d:\d\d/,
        ])
          await first.getByText(text).first().waitFor({ timeout: 180_000 });
        await first.getByRole("button", { name: "Replay …" }).waitFor();
        await keys(page, "Enter");
        await page.waitForURL(/#\/letters\?queue=parcels/);
        await sees(page, "“no label for parcel <n>”");
      },
      undefined,
      { width: 390 },
    );
  });

  test("support pastes a customer's name and reads what holds it back, and until when", async () => {
    await queen.post("api/v1/configure", { queue: "orders", options: { retryDelay: 3_600_000 } });
    await push("orders", "customer-42", { total: 12 }, { total: 13 });
    await push("orders", "customer-43", { total: 14 });
    let message;
    do {
      [message] = (await pop("orders", "billing")).messages;
    } while (message.partition !== "customer-42");
    await ack("billing", message, "failed", { error: "timeout calling the bank" });
    await visit("", async page => {
      await sees(page, "What changed");
      await keys(page, "/");
      await page.keyboard.insertText("customer-42");
      await keys(page, "Enter");
      await sees(page, /Waits for a retry until \d\d:\d\d:\d\d/);
      await sees(page, "2 pending");
      assert.match(page.url(), /#\/partition\?queue=orders&name=customer-42/);
    });
  });

  test("a message is found by its id", async () => {
    await queen.post("api/v1/push", {
      items: [
        { queue: "orders", partition: "customer-44", transactionId: "order-'981'", payload: { total: 1 } },
      ],
    });
    await visit("#/queues", async page => {
      await keys(page, "Control+k");
      await page.keyboard.insertText("order-'981'");
      await keys(page, "Enter");
      await sees(page, "What happened");
      await sees(page, "Pushed");
    });
  });

  // What it says of a course that takes minutes, machines.test.mjs shows.
  test("the owner of a backlog opens the first queue and reads who holds it up", async () => {
    await push("backlog", "a", ...Array.from({ length: 40 }, (_, i) => i));
    await ack("billing", (await pop("backlog", "billing")).messages[0], "completed");
    await visit("", async page => {
      await keys(page, "g", "q");
      await sees(page, "backlog");
      await keys(page, "Enter");
      await page.waitForURL(/#\/queue\?name=backlog/);
      await sees(page, "More workers do not help: a has 100 % of it");
      await page.getByRole("row", { name: /^billing Stable 39 / }).waitFor();
    });
  });

  test("the owner of a poison message replays a kind of error, after a dry run", async () => {
    await push("payments", "customer-1", { order: 1 }, { order: 2 }, { order: 3 });
    await pop("payments", "audit");
    for (const message of (await pop("payments", "billing", 3)).messages)
      await queen.post("api/v1/ack", {
        transactionId: message.transactionId,
        partitionId: message.partitionId,
        consumerGroup: "billing",
        status: "dlq",
        error: `card declined for order ${message.data.order}`,
      });
    await visit("", async page => {
      await keys(page, "g", "d");
      await sees(page, "card declined for order <n>");
      await keys(page, "Enter");
      await page.waitForURL(/#\/letters\?.*signature=/);
      await sees(page, "customer-1");
      await keys(page, ".");
      await sees(page, "Replay …");
      await keys(page, "Enter");
      await sees(page, "Replay 3 dead letters of payments");
      await sees(page, /Only the group that failed gets them again.*so does audit/);
      assert.equal((await queen.get("api/v1/dlq?queue=payments")).total, 3);
      assert.equal(await page.evaluate(() => document.activeElement.textContent), "Cancel");
      await keys(page, "Tab", "Enter");
      await sees(page, "3 messages went back to payments.");
    });
    assert.equal((await queen.get("api/v1/dlq?queue=payments")).total, 0);
    assert.equal((await queen.get("api/v1/messages?queue=payments")).messages.length, 6);
  });

  test("who deploys marks the moment, and a list tells what has changed since", async () => {
    await push("deployed", "a", 1, 2);
    await visit("#/queues?q=deployed", async page => {
      await sees(page, "deployed");
      await page.locator(".table").focus();
      await keys(page, "m");
      await sees(page, /^Marked \d\d:\d\d/);
      await push("deployed", "a", 3, 4, 5);
      await sees(page, "+3");
    });
  });

  test("who upgrades nodes reads beside each whether it may be stopped now", () =>
    visit("", async page => {
      await sees(page, "What changed");
      await keys(page, "g", "c");
      for (const node of [1, 2, 3])
        await page
          .getByRole("row", {
            name: new RegExp(`^\\S+ ${node} .*(yes: 2 of 3 remain|yes: it does not answer|no: node \\d )`),
          })
          .waitFor({ timeout: 60_000 });
    }));

  test("every list goes up by Esc, and a link leads to the same place", () =>
    visit("#/queue?name=orders&tab=partitions", async page => {
      await sees(page, "customer-43");
      await keys(page, "Enter");
      await page.waitForURL(/#\/partition/);
      await keys(page, "Escape");
      await page.waitForURL(/#\/queue\?name=orders&tab=partitions/);
      await keys(page, "Escape");
      await page.waitForURL(/#\/queues/);
      await keys(page, "Escape");
      await page.waitForURL(/#\/$/);
    }));
});

test("every number of a queue is what its clients did", async () => {
  // 9 pushed in 3 partitions; the group has acked 4, holds 2 and gave up 1.
  for (const partition of ["a", "b", "c"]) await push("counted", partition, 1, 2, 3);
  const taken = [];
  while (taken.length < 3) taken.push((await pop("counted", "reader", 3)).messages);
  await ack("reader", taken[0][2], "completed");
  await ack("reader", taken[1][0], "completed");
  await ack("reader", taken[1][1], "dlq", { error: "broken" });
  const all = (await queen.get("api/v1/resources/queues")).queues.find(q => q.name === "counted");
  await visit("#/queue?name=counted", async page => {
    const stat = async name =>
      (await page.locator(".stat", { hasText: name }).locator("dd").first().textContent()).trim();
    await sees(page, "Partitions behind");
    assert.deepEqual(
      [await stat("Pending"), await stat("Processing"), await stat("Dead letters"), await stat("Partitions")],
      [all.pending, all.processing, 1, 3].map(String),
    );
    assert.equal(all.pending + all.processing, 4);
    const row = page.getByRole("row", { name: /^reader/ });
    assert.match(await row.textContent(), /^readerStable4.*2 of 3/);
  });
});

describe(
  "each action does what it showed, once, though its first answer is lost, and so does its undo",
  { concurrency: false },
  () => {
    const act = (hash, does) => visit(hash, does, loseAnswers);
    /// Opens the dialog of a button, reads it, and presses what names the deed.
    async function does(page, button, shows, deed, outcome, undo, undone = "Undone.") {
      await page.getByRole("button", { name: button }).first().click();
      const dialog = page.getByRole("dialog");
      for (const text of shows) await dialog.getByText(text).first().waitFor({ timeout: 60_000 });
      await dialog.getByRole("button", { name: deed }).click();
      await dialog.getByText(outcome).first().waitFor({ timeout: 60_000 });
      if (undo) {
        await dialog.getByRole("button", { name: undo }).click();
        await dialog.getByText(undone).waitFor({ timeout: 60_000 });
      }
      await dialog.getByRole("button", { name: "Close" }).click();
    }

    test("options show old and new values, and go back", () =>
      act("#/queue?name=orders&tab=options", async page => {
        await page.getByRole("button", { name: "Change options …" }).click();
        await page.getByLabel("leaseTime, seconds").fill("30");
        await sees(page, /leaseTime: 5 min → 30 s|leaseTime: 1 min → 30 s/);
        await page.getByRole("button", { name: "Change leaseTime" }).click();
        await sees(page, "The new options hold.");
        const lease = async () => (await queen.get("api/v1/resources/queues/orders")).options.leaseTime;
        assert.equal(await lease(), 30);
        await page.getByRole("button", { name: "Back to the old values" }).click();
        await sees(page, "Undone.");
        assert.notEqual(await lease(), 30);
      }));

    test("a delay ends, and the next message is set aside and comes back", () =>
      act("#/partition?queue=orders&name=customer-42", async page => {
        await does(
          page,
          "Deliver now …",
          ["2 messages can be popped at once"],
          "Deliver now",
          "The next pop gets them.",
        );
        await sees(page, "Ready: the next pop can have them.");
        await does(
          page,
          "Set the next message aside …",
          ["1 message of customer-42 can follow"],
          "Set it aside",
          "It is a dead letter now.",
          "Replay it",
          "The action may or may not have taken effect",
        );
        assert.equal((await queen.get("api/v1/dlq?queue=orders")).total, 0);
      }));

    test("a group is moved to a time after the counts were shown", async () => {
      await push("sought", "a", 1, 2, 3);
      for (const message of (await pop("sought", "reader", 3)).messages)
        await ack("reader", message, "completed");
      await act("#/group?name=reader&queue=sought", async page => {
        await does(
          page,
          "Move the group …",
          ["3 messages", "0 messages"],
          "Move the group",
          "Moved in 1 partition.",
        );
        await sees(page, "Ready: the next pop can have them.");
      });
      assert.equal((await pop("sought", "reader", 3)).messages.length, 3);
    });

    test("a group is paused, and goes on", async () => {
      await push("paused", "a", 1, 2);
      await pop("paused", "slow");
      await act("#/group?name=slow&queue=paused", page =>
        does(page, "Pause the group …", ["Its pops wait"], "Pause it", "It is paused.", "Let it go on"),
      );
    });

    test("a key changes only from the version that was seen", async () => {
      const put = value => queen.call("PUT", "api/v1/kv/flags/checkout", { value, forever: true });
      const value = async () => (await queen.get("api/v1/kv/flags/checkout")).value;
      await put("old");
      await act("#/keys?ns=flags", async page => {
        await page.getByText("checkout").click();
        await page.getByRole("button", { name: "Change the value …" }).click();
        await page.getByLabel("Value, as JSON").fill('"new"');
        await page.getByRole("button", { name: "Change the value", exact: true }).click();
        await sees(page, /Written as version/);
        assert.equal(await value(), "new");
        await page.getByRole("button", { name: "Back to the old value" }).click();
        await sees(page, "Undone.");
        assert.equal(await value(), "old");
        await page.getByRole("button", { name: "Close" }).click();
        await page.getByText("checkout").click();
        await page.getByRole("button", { name: "Delete the key …" }).click();
        await sees(page, "Only if it is still at version");
        await put("newer");
        await page.getByRole("button", { name: "Delete the key", exact: true }).click();
        await sees(page, "somebody has changed the key");
        assert.equal(await value(), "newer");
      });
    });

    test("a timer is cancelled and scheduled again; one fires by hand", async () => {
      await queen.post("api/v1/timers", {
        operations: [
          { op: "schedule", queue: "reminders", timerKey: "late", delaySeconds: 3600, payload: { order: 7 } },
        ],
      });
      const found = async () => (await queen.get("api/v1/timers/reminders/late")).found;
      await act("#/timers", async page => {
        await page.getByText("late", { exact: true }).click();
        await does(
          page,
          "Cancel the timer …",
          ["will not come to reminders"],
          "Cancel the timer",
          "It is cancelled.",
          "Schedule it again",
        );
        assert.equal(await found(), true);
        await page.getByText("late", { exact: true }).click();
        await does(page, "Fire it now …", ["at once"], "Fire it now", "Its message is in the queue.");
        assert.equal(await found(), false);
      });
    });

    test("a lock is released for others", async () => {
      await queen.post("api/v1/locks", {
        operations: [{ op: "acquire", name: "report", owner: "worker-1", ttlSeconds: 600 }],
      });
      await act("#/keys?ns=queen-locks", async page => {
        await page.getByText("report").click();
        await does(page, "Release the lock …", ["worker-1 holds it"], "Release the lock", "It is free.");
        await sees(page, "Nobody holds a lock.");
      });
    });

    test("dead letters of a kind are saved and deleted, after their number was typed", async () => {
      await push("broken", "a", 1, 2);
      for (const message of (await pop("broken", "reader", 2)).messages)
        await ack("reader", { ...message, leaseId: undefined }, "dlq", { error: "no such order" });
      await act("#/letters?queue=broken", async page => {
        await sees(page, "no such order");
        await page.getByRole("button", { name: "Delete all …" }).click();
        const deed = page.getByRole("button", { name: "Delete 2 dead letters", exact: true }),
          saved = page.waitForEvent("download");
        await page.getByRole("button", { name: "Save them as a file first" }).click();
        const lines = readFileSync(await (await saved).path(), "utf8").split("\n");
        assert.deepEqual(lines.map(l => JSON.parse(l).data).sort(), [1, 2]);
        assert.equal(await deed.isDisabled(), true);
        await page.getByLabel(/To go on, type/).fill("2");
        await deed.click();
        await sees(page, /\d dead letters? deleted\./);
      });
      assert.equal((await queen.get("api/v1/dlq?queue=broken")).total, 0);
    });

    test("a queue goes only after its name was typed", async () => {
      await push("old.stuff", "a", 1, 2, 3);
      await act("#/queue?name=old.stuff", async page => {
        await page.getByRole("button", { name: "Actions" }).click();
        await page.getByRole("button", { name: "Delete the queue …" }).click();
        await sees(page, "3 messages");
        const deed = page.getByRole("button", { name: "Delete the queue", exact: true });
        assert.equal(await deed.isDisabled(), true);
        await page.getByLabel(/To go on, type/).fill("old.stuff");
        await deed.click();
        await sees(page, "The queue is gone.");
      });
      await assert.rejects(queen.get("api/v1/resources/queues/old.stuff"), /404/);
    });
  },
);

test("all this while others wrote, and nodes were lost", async () => {
  const { written, lost } = await calm();
  assert.ok(written > 100 && lost > 1, `${written} writes, ${lost} losses`);
});
