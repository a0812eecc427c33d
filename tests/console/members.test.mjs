// Membership changes from the cluster page on real nodes, and the alerts about nodes that lag, are
// missing, or have no leader.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startCluster, startJoiningNode } from "./broker.mjs";
import {
  alertItem,
  click,
  confirmAction,
  launchBrowser,
  navigate,
  openPage,
  refreshUntil,
  severityOf,
  tableRow,
  waitForText,
} from "./browser.mjs";
import { eventually } from "./wait.mjs";

let browser, nodes, newNode, page, closePage;
before(async () => {
  [nodes, newNode] = await Promise.all([startCluster(), startJoiningNode(4)]);
  browser = await launchBrowser();
  // The first node serves the page, and is never stopped.
  ({ page, close: closePage } = await openPage(browser, nodes[0].url));
});
after(() =>
  closePage?.().finally(() =>
    Promise.all([browser.close(), ...[...nodes, newNode].map(node => node.stop())]),
  ),
);

const dialog = () => page.getByRole("dialog");
const nodeRow = id => tableRow(page.getByRole("grid", { name: "Nodes" }), new RegExp(`^Node ${id}`));

async function openNodeAction(id, label) {
  await navigate(page, "#/cluster");
  await nodeRow(id).click();
  await click(dialog(), label);
}

/** Each node reports its own role, and may learn of a change a moment later. */
const waitForRoles = (...expected) =>
  eventually(async () => {
    const { members } = await nodes[0].get("api/v1/raft/members");
    assert.deepEqual(members.map(({ nodeId, role }) => `${nodeId} ${role}`).sort(), expected);
  });
const threeVoters = ["1 voter", "2 voter", "3 voter"];

test("a node is added as a learner, once its addresses are valid", async () => {
  await navigate(page, "#/cluster");
  await click(page, "Add node…");
  await waitForText(dialog(), "Start the node with QUEEN_RAFT_JOIN=true and an empty data directory");
  assert.equal(await dialog().getByLabel("Node id").inputValue(), "4");
  await dialog().getByLabel("Raft address").fill(newNode.raftAddress);
  await dialog().getByLabel("HTTP address").fill("somewhere");
  await waitForText(dialog(), "so the quorum does not change");
  await click(dialog(), "Add node");
  await waitForText(dialog(), /http must be host:port/);
  await waitForRoles(...threeVoters);
  await dialog().getByLabel("HTTP address").fill(newNode.httpAddress);
  await confirmAction(page, { confirm: "Add node", outcome: "The node is copying the data." });
  await refreshUntil(page, nodeRow(4).getByText("learner"));
  await waitForRoles(...threeVoters, "4 learner");
});

test("an unresponsive node raises an alert until it is back", async () => {
  await navigate(page, "#/alerts");
  await newNode.crash();
  const alert = await refreshUntil(page, alertItem(page, "Node 4 is not responding"));
  assert.equal(await severityOf(alert), "Warning");
  await newNode.start();
  await refreshUntil(page, alert, "detached");
});

test("a lagging node raises an alert, and cannot be promoted before it has caught up", async () => {
  const applied = () => eventually(async () => (await nodes[0].get("health")).raft.applied);
  const write = (_, key) =>
    eventually(() => nodes[0].request("PUT", `api/v1/kv/load/${key}`, { value: 1, forever: true }));
  const alert = alertItem(page, "Node 4 is behind");
  // The refusal gives another reason until node 4 has acknowledged an entry to this leader.
  await eventually(async () => {
    assert.equal((await nodes[0].get("health")).raft.role, "leader");
    const { members } = await nodes[0].get("api/v1/raft/members");
    assert.ok(members.find(({ nodeId }) => nodeId === 4).matchIndex > 0);
  });
  try {
    // The sync lasts until the restart, so the lag does not depend on the rate of the writes.
    newNode.setMachine({ syncDelayMs: 3_600_000 });
    const target = (await applied()) + 1200;
    while ((await applied()) < target) await Promise.all(Array.from({ length: 32 }, write));
    assert.equal(await severityOf(await refreshUntil(page, alert)), "Info");
    await openNodeAction(4, "Promote to voter…");
    await waitForText(dialog(), "It will count towards the quorum.");
    await click(dialog(), "Promote to voter");
    await waitForText(dialog(), /node 4 .* 1,000 entries .* leader/);
    await click(dialog(), "Cancel");
  } finally {
    newNode.setMachine({ syncDelayMs: 0 });
    await newNode.crash();
    await newNode.start();
  }
  const written = await applied();
  await eventually(async () => assert.ok((await newNode.get("health")).raft.applied >= written));
  await navigate(page, "#/alerts");
  await waitForText(page, "Recent events");
  await refreshUntil(page, alert, "detached");
  await openNodeAction(4, "Promote to voter…");
  await confirmAction(page, { confirm: "Promote to voter", outcome: "The node is now a voter." });
  await waitForRoles(...threeVoters, "4 voter");
});

test("a node is removed after its name is typed, and the undo adds it as a learner", async () => {
  await openNodeAction(4, "Remove node…");
  await waitForText(
    dialog(),
    "Remaining voters: 3, of which 3 reachable. The cluster will tolerate 1 failure.",
  );
  assert.equal(await dialog().getByRole("button", { name: "Remove node" }).isDisabled(), true);
  await dialog()
    .getByLabel(/To confirm, type/)
    .fill("node 4");
  await click(dialog(), "Remove node");
  await waitForText(dialog(), "Node removed.");
  await waitForRoles(...threeVoters);
  await confirmAction(page, { confirm: "Add it back as a learner", outcome: "Undone." });
  await waitForRoles(...threeVoters, "4 learner");
  await refreshUntil(page, nodeRow(4).getByText("learner"));
});

test("a removal that would lose the quorum is predicted, and rejected with the reason", async () => {
  await nodes[2].crash();
  await refreshUntil(page, nodeRow(3).getByText("unreachable", { exact: true }));
  await openNodeAction(2, "Remove node…");
  await waitForText(dialog(), "That is no quorum, so the broker will reject the change.");
  await dialog()
    .getByLabel(/To confirm, type/)
    .fill("node 2");
  await click(dialog(), "Remove node");
  await waitForText(dialog().locator(".callout.critical"), /too few .*voters/);
  await click(dialog(), "Cancel");
  assert.equal((await nodes[0].get("api/v1/raft/members")).members.length, 4);
});

test("a Raft group without a leader is the first alert, until it has one", async () => {
  await navigate(page, "#/alerts");
  await nodes[1].crash();
  const alert = await refreshUntil(page, alertItem(page, "Raft group 0 has no leader"));
  assert.equal(await severityOf(alert), "Critical");
  assert.match(await page.locator(".alert").first().textContent(), /Raft group 0 has no leader/);
  await Promise.all([nodes[1].start(), nodes[2].start()]);
  // The broker caches its alerts for 20 times as long as they took, and it waited for lost nodes.
  await refreshUntil(page, alert, "detached", 240_000);
});
