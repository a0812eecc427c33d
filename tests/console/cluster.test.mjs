// Three real nodes under load: how the loss of one affects another's console, numbers and actions.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { repeatInBackground, startCluster, waitUntilLeader } from "./broker.mjs";
import {
  alertItem,
  click,
  confirmAction,
  navigate,
  refreshUntil,
  severityOf,
  statValue,
  tableRow,
  waitForText,
} from "./browser.mjs";
import { startSuite } from "./suite.mjs";
import { eventually, sleep } from "./wait.mjs";

// The first node serves the page, and is never stopped.
const { nodes, page } = await startSuite(startCluster(), "");

const nodeRow = text => tableRow(page.getByRole("grid", { name: "Nodes" }), text);

/** Pushes until the returned function is called, which returns the number of messages. */
const startPushing = queue =>
  repeatInBackground(async index => {
    const item = {
      queue,
      partition: `customer-${index % 9}`,
      transactionId: `${queue}-${index}`,
      payload: index,
    };
    await eventually(() => nodes[0].post("api/v1/push", { items: [item] }));
    await sleep(10);
  });

test("each node shows whether it is safe to stop, and a lost node changes that", async () => {
  const stopPushing = startPushing("load");
  await navigate(page, "#/cluster");
  await nodeRow("Yes 2 of 3 remain").nth(2).waitFor();
  await nodes[2].crash();
  await refreshUntil(page, nodeRow(/^Node 3.*unreachable/));
  await nodeRow("No node 3 is unreachable").first().waitFor();

  await navigate(page, "#/");
  const alert = await refreshUntil(page, alertItem(page, "One more node failure will stop all writes"));
  assert.equal(await severityOf(alert), "Critical");
  await waitForText(page, "Degraded: 2 of 3 nodes");
  await nodes[2].start();
  await refreshUntil(page, alert, "detached");

  const pushed = await stopPushing();
  await navigate(page, "#/queue?name=load");
  await statValue(page, "Pending").getByText(pushed.toLocaleString("en"), { exact: true }).waitFor();
  await statValue(page, "Partitions").getByText("9", { exact: true }).waitFor();
});

test("an action during the loss of the leader takes effect once", async () => {
  const stopPushing = startPushing("meanwhile");
  await eventually(() => nodes[0].schedule("reminders", "late", 7));
  await navigate(page, "#/timers");
  await page.getByText("late", { exact: true }).click();
  await click(page, "Fire now…");
  await waitForText(page, "pushed to reminders / Default at once");
  // The page's node must be a follower, so that it outlives the leader.
  await eventually(() => nodes[0].post("api/v1/admin/groups/0/transfer", { to: 2 }));
  await nodes[1].crash();
  await confirmAction(page, { confirm: "Fire now", outcome: "The message is in the queue." });
  await nodes[1].start();
  await stopPushing();
  const { messages } = await eventually(() => nodes[0].get("api/v1/messages?queue=reminders"));
  assert.deepEqual(
    messages.map(message => message.data),
    [7],
  );
});

test("the loss of the quorum is reported above the page, which recovers by itself", async () => {
  await navigate(page, "#/queues");
  await tableRow(page, "load").waitFor();
  await Promise.all([nodes[1].crash(), nodes[2].crash()]);
  const banner = page.getByText(/No leader since \d\d:\d\d:\d\d\./);
  await banner.waitFor();
  await tableRow(page, "load").waitFor();
  await Promise.all([nodes[1].start(), nodes[2].start()]);
  await banner.waitFor({ state: "detached" });
});

test("leadership is transferred from the cluster page", async () => {
  await waitUntilLeader(nodes[0]);
  await navigate(page, "#/cluster");
  await refreshUntil(page, nodeRow(/^Node 2.*follower/));
  await (await refreshUntil(page, nodeRow(/^Node 1.*leader/))).click();
  await click(page, "Transfer leadership…");
  await confirmAction(page, {
    preview: ["Node 2 will lead 1 Raft group."],
    confirm: "Transfer leadership",
    outcome: "Leadership transfer started.",
  });
  await waitUntilLeader(nodes[1]);
  // The transfer stands for a minute, and the next tests need node 1 to lead.
  await eventually(() => nodes[1].post("api/v1/admin/groups/0/transfer", { to: 1 }));
});

test("a backup is made from the page while the cluster is under load", async () => {
  const stopPushing = startPushing("more");
  const directory = join(nodes[0].directory, "backup");
  await click(page, "Back up…");
  await page.getByLabel("Directory").fill(directory);
  await confirmAction(page, { confirm: "Back up", outcome: `to ${directory} in` });
  await stopPushing();
  assert.ok(existsSync(join(directory, "MANIFEST.json")));
});

test("an actor is shown with its state, and can be passivated", async () => {
  await waitUntilLeader(nodes[0]);
  await nodes[0].push("load", "customer-0", 1); // Actors are loaded on demand.
  await navigate(page, "#/actors?queue=load");
  await tableRow(page, "load/customer-0").click();
  await page.locator("dialog .json", { hasText: /"\w+": \d+/ }).waitFor();
  await click(page, "Passivate…");
  await confirmAction(page, {
    preview: ["loaded again on demand"],
    confirm: "Passivate",
    outcome: "Passivation requested.",
  });
});
