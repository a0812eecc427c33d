// Three real nodes under load: what a lost one does to the page of another, to its
// numbers and to what somebody does there.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, open } from "./browser.mjs";
import { cluster, leads } from "./broker.mjs";

let browser, nodes, page, wrong, close;
before(async () => {
  [browser, nodes] = await Promise.all([launch(), cluster(process.env.QUEEND)]);
  // The page comes from a node that is never stopped.
  ({ page, wrong, close } = await open(browser, nodes[0].url));
});
after(async () => {
  await close?.();
  await browser?.close();
  await Promise.all((nodes ?? []).map(n => n.stop()));
  assert.deepEqual(wrong, []);
});

const pause = ms => new Promise(go => setTimeout(go, ms));
const go = hash =>
  page.evaluate(to => {
    location.hash = to;
  }, hash);
const row = text => page.getByRole("row").filter({ hasText: text });
const line = text => page.locator(".need", { hasText: text });
const soon = { timeout: 90_000 };

/// The same call until somebody answers it.
async function insist(call) {
  for (let left = 200; ; --left)
    try {
      return await call();
    } catch (why) {
      if (!left) throw why;
      await pause(200);
    }
}
/// Pushes to a queue until it is told to stop, and says how many there are then.
function load(queue) {
  let writes = true;
  const written = (async () => {
    let n = 0;
    for (; writes; ++n)
      await insist(() =>
        nodes[0].post("api/v1/push", {
          items: [{ queue, partition: `customer-${n % 9}`, transactionId: `${queue}-${n}`, payload: n }],
        }),
      );
    return n;
  })();
  return () => {
    writes = false;
    return written;
  };
}
async function leader() {
  return insist(async () => {
    const { leaderId } = await nodes[0].get("api/v1/raft/members");
    assert.ok(leaderId);
    return leaderId;
  });
}

test("who upgrades reads beside each node whether it may be stopped, and a lost one changes that", async () => {
  const ended = load("load"),
    follower = nodes[2];
  await go("#/cluster");
  await row("yes: 2 of 3 remain").nth(2).waitFor(soon);
  await follower.crash();
  await row("does not answer").first().waitFor(soon);
  await row(/no: .* does not answer/)
    .first()
    .waitFor(soon);

  // Elsewhere it is said first of all, with what it means.
  await go("#/");
  await line("One more lost node stops all writes").waitFor(soon);
  assert.match(await line("One more lost").locator(".level").textContent(), /NOW/);
  await follower.start();
  await line("One more lost node stops all writes").waitFor({ ...soon, state: "detached" });

  // And the numbers are what the clients did meanwhile.
  const written = await ended();
  await go("#/queue?name=load");
  await page
    .locator(".stat", { hasText: "Pending" })
    .getByText(written.toLocaleString("en"), { exact: true })
    .waitFor(soon);
  await page.locator(".stat", { hasText: "Partitions" }).getByText("9", { exact: true }).waitFor(soon);
});

test("what somebody does while a leader is lost is done once", async () => {
  const rest = load("meanwhile");
  await insist(() =>
    nodes[0].post("api/v1/timers", {
      operations: [{ op: "schedule", queue: "reminders", timerKey: "late", delaySeconds: 3600, payload: 7 }],
    }),
  );
  await go("#/timers");
  await page.getByText("late", { exact: true }).click();
  await page.getByRole("button", { name: "Fire it now …" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("goes to reminders / Default at once").waitFor();
  // This node is to follow, so that its page outlives the leader.
  const lost = nodes[1];
  await insist(() => nodes[0].post("api/v1/admin/groups/0/transfer", { to: 2 }));
  await lost.crash();
  await dialog.getByRole("button", { name: "Fire it now", exact: true }).click();
  await dialog.getByText("Its message is in the queue.").waitFor(soon);
  await dialog.getByRole("button", { name: "Close" }).click();
  await lost.start();
  await rest();
  const { messages } = await insist(() => nodes[0].get("api/v1/messages?queue=reminders"));
  assert.deepEqual(
    messages.map(m => m.data),
    [7],
  );
});

test("without a majority every page says so, and goes on by itself when there is one", async () => {
  await go("#/queues");
  await row("load").waitFor(soon);
  await Promise.all([nodes[1].crash(), nodes[2].crash()]);
  await page.getByText(/No leader since \d\d:\d\d:\d\d\./).waitFor(soon);
  await row("load").waitFor();
  await Promise.all([nodes[1].start(), nodes[2].start()]);
  await page.getByText(/No leader since/).waitFor({ ...soon, state: "detached" });
});

test("whoever takes a node from service hands its leadership over first", async () => {
  await leads(nodes[0]);
  const term = async () => (await nodes[0].get("api/v1/raft/members")).term,
    before = await term(),
    { page, wrong, close } = await open(browser, `${nodes[0].url}#/cluster`);
  // The table of raft groups has the word too, and may be drawn first.
  await page.getByRole("grid", { name: "Nodes" }).getByRole("row").filter({ hasText: "leader" }).click();
  await page.getByRole("button", { name: "Hand over leadership …" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Another node will lead 1 raft group.").waitFor();
  await dialog.getByRole("button", { name: "Hand over", exact: true }).click();
  await dialog.getByText("The leadership moves.").waitFor(soon);
  // It comes back after some seconds, two terms later.
  await insist(async () => assert.ok((await leader()) === 2 || (await term()) >= before + 2));
  await close();
  assert.deepEqual(wrong, []);
});

test("actors are shown with their state, and taken out of memory", async () => {
  await leads(nodes[0]);
  await load("load")(); // they live where somebody needs them
  const { page, wrong, close } = await open(browser, `${nodes[0].url}#/actors?queue=load`);
  await page.getByRole("row").filter({ hasText: "load/customer-0" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.locator(".payload", { hasText: /"\w+": \d+/ }).waitFor();
  await dialog.getByRole("button", { name: "Take it out of memory …" }).click();
  await dialog.getByText("It is loaded again when somebody needs it.").waitFor();
  await dialog.getByRole("button", { name: "Take it out", exact: true }).click();
  await dialog.getByText("Done.").waitFor(soon);
  await close();
  assert.deepEqual(wrong, []);
});

test("a backup is made from the page while the cluster works", async () => {
  const ended = load("more"),
    to = join(nodes[0].folder, "backup");
  await go("#/cluster");
  await page.getByRole("button", { name: "Back up …" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Folder on the node that answers").fill(to);
  await dialog.getByRole("button", { name: "Back up", exact: true }).click();
  await dialog.getByText(`${to} is complete:`).waitFor(soon);
  await dialog.getByRole("button", { name: "Close" }).click();
  await ended();
  assert.ok(existsSync(join(to, "MANIFEST.json")));
});
