// What each page and dialog shows and requests, rendered in Node with a fixed clock and compared with
// views.txt. After an intended change, run with QUEEN_UPDATE_VIEWS=1 and review the file's diff.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { globals, outline, root, settle } from "./dom.mjs";
import { importSource } from "./modules.mjs";
import { viewVariants } from "./view-variants.mjs";
import { viewResponses } from "./view-fixtures.mjs";

process.env.TZ = "UTC";
const nowMs = Date.UTC(2030, 5, 15, 12, 0, 30);
Date.now = () => nowMs;

const defaults = viewResponses(nowMs);
// The console sets its clock by this field.
defaults["GET /api/v1/needs"].checkedAt = new Date(nowMs).toISOString();
let responses = defaults;
let requests = [];
const failure = (status, code) => ({ status, body: { error: "It failed.", code } });

async function fetch(target, { method, body, headers }) {
  const url = new URL(target, "https://queen.test/");
  const path = decodeURIComponent(url.pathname);
  const route = `${method} ${path}`;
  requests.push(`> ${route}${decodeURIComponent(url.search)} ${body ?? ""}`.trim());
  const wildcard = Object.keys(responses).find(
    key => key.endsWith("*") && route.startsWith(key.slice(0, -1)),
  );
  let response = responses[route] ?? responses[wildcard] ?? failure(404, "not_found");
  const query = Object.fromEntries(url.searchParams);
  if (typeof response === "function")
    response = await response({ path, query, headers, body: body && JSON.parse(body) });
  const reply = typeof response.status === "number" ? response : { status: 200, body: response };
  const text = async () => JSON.stringify(reply.body);
  return { status: reply.status, ok: reply.status < 300, headers: new Map(), text };
}

const app = await importSource(
  `import "./src/chunk-layout";
  import "./src/main";
  export { availableActions } from "./src/actions/action";
  export { signInPrompt } from "./src/api/client";
  export { session } from "./src/api/session";
  export { openAction } from "./src/components/action-dialog";
  export { closeModal } from "./src/components/modal";`,
  { ...globals, fetch },
);

const file = `${process.env.QUEEN_SOURCE_DIR}/tests/console/views.txt`;
const isUpdating = !!process.env.QUEEN_UPDATE_VIEWS;
const sections = isUpdating ? [] : readFileSync(file, "utf8").split(/^=== /m);
const recorded = new Map(
  sections.map(text => text.trim().split("\n")).map(([name, ...rest]) => [name, rest]),
);
after(() => {
  if (isUpdating)
    writeFileSync(
      file,
      [...recorded].map(([name, lines]) => `=== ${name}\n${lines.join("\n")}\n`).join("\n"),
    );
});
const compare = (name, lines) =>
  isUpdating ? recorded.set(name, lines) : assert.deepEqual(lines, recorded.get(name));

const takeRequests = () => [...new Set(requests.splice(0))].sort();
const find = selector => root.querySelector(selector);
const button = (scope, text) => scope.querySelectorAll("button").find(row => row.textContent.includes(text));

async function fire(element, name, fields) {
  element.fire(name, fields);
  await settle();
}

async function type(input, value) {
  input.value = value;
  await fire(input, "input");
}

async function show(hash, overrides = {}) {
  app.closeModal();
  responses = { ...defaults, ...overrides };
  // The first page unmounts the previous one, so that every request is sent again.
  for (const target of ["nowhere", hash]) {
    requests = [];
    location.hash = `#/${target}`;
    dispatchEvent(new Event("hashchange"));
    await settle();
  }
}

async function press(...keys) {
  for (const key of keys) dispatchEvent(Object.assign(new Event("keydown"), { key }));
  await settle();
}

/** The actions of the page, and the details and actions of each table's first row. */
async function describeDialogs() {
  const lines = [];
  const actions = new Set(app.availableActions());
  const takeDialog = async () => {
    lines.push(...outline(find("dialog")), ...takeRequests());
    app.closeModal();
    await settle();
  };
  for (const table of root.querySelectorAll(".table")) {
    await fire(table, "focus");
    for (const action of app.availableActions()) actions.add(action);
    await fire(table, "blur");
    if (table.querySelector(".row-link")) continue;
    await fire(table, "keydown", { key: "Enter" });
    if (find("dialog")) await takeDialog();
  }
  for (const action of new Map([...actions].map(row => [row.label, row])).values()) {
    app.openAction(action);
    await settle();
    const defaultInputs = (action.fields ?? []).map(({ name, value }) => [name, value ?? ""]);
    const preview = await (async () => action.preview(Object.fromEntries(defaultInputs)))().catch(() => ({}));
    lines.push(`--- ${action.label} (${action.role}) ${preview.queenctl ?? ""}`.trim());
    await takeDialog();
  }
  return lines;
}

const run = name => `run?workflow=pay&name=${name}`;
const pagesWithDialogs = [
  ...["", "queue?name=orders", "partition?queue=orders&name=customer-42", "group?name=shipping&queue=orders"],
  ...["workers", "dead", "letters?queue=payments&group=billing", "timers", "keys?ns=orders&prefix=feature/"],
  ...["keys?ns=queen-locks", "cluster", "actors", "workflow?name=pay", "entity?name=stalled"],
  ...["message?queue=orders&partition=customer-42&in=17&id=order-981", run("failed"), run("stalled")],
  ...["job?queue=mail.welcome&name=retrying", "job?queue=mail.welcome&name=dead"],
];
const otherPages = [
  ...["pipeline", "pipeline?namespace=mail", "alerts", "queues", "queues?q=dead>0&sort=name", "groups"],
  ...["groups?q=bill", "group?name=billing&queue=orders&range=6h", "group?name=billing", "keys"],
  ...["partitions&q=42", "messages", "options"].map(tab => `queue?name=orders&tab=${tab}`),
  ...["queue?name=mail.welcome&status=dead&group=sender", "queue?name=mail.welcome&tab=options"],
  ...["queue?name=missing", "workers?queue=orders&group=billing", "timers?queue=reports&q=pul"],
  ...["timers?failed=1", "actors?kind=partition&queue=orders", "keys?ns=orders", "outboxes", "workflows"],
  "messages?queue=orders&partition=customer-42&status=pending&since=1d&where=total>5",
  "letters?queue=payments&signature=timeout&partition=customer-1",
  "group?name=shipping&queue=orders&key=glo&range=1907750000000-1907753000000",
  ...["running", "waiting", "erased"].map(name => `job?queue=mail.welcome&name=${name}`),
  ...["workflow?name=pay&status=failed", "entity?name=stalled&more=stalled"],
  ...["waiting", "waiting&before=5", "waiting&restart=1", "retrying", "overdue", "blocked"].map(run),
  ...["done", "stopped", "early", "foreign", "missing"].map(run),
];

for (const hash of [...pagesWithDialogs, ...otherPages])
  test(`#/${hash} shows and requests what is recorded`, async () => {
    await show(hash);
    const lines = [document.title, ...outline(find(".page")), ...takeRequests()];
    if (pagesWithDialogs.includes(hash)) lines.push(...(await describeDialogs()));
    compare(`#/${hash}`, lines);
  });

const changed = (path, fields) => ({
  [`GET /api/v1/${path}`]: { ...defaults[`GET /api/v1/${path}`], ...fields },
});
const noAlerts = fields => changed("needs", { needs: [], total: 0, ...fields });
const { members } = defaults["GET /api/v1/raft/members"];
const learner = { ...members[0], nodeId: 0, role: "learner" };
const unreachable = { ...members[1], reachable: false, host: null, error: "refused" };
const message = "message?queue=payments&partition=customer-3&in=40&id=order-703";
const deadLetters = { "GET /api/v1/dlq": defaults["GET /api/v1/dlq"]({ query: {} }) };
const acknowledgement = { key: "needs/stalled/orders/billing#0", value: { owner: "anna" } };
const mark = `mark=${nowMs - 25 * 60_000}`;

for (const [state, hash, overrides, withDialogs] of [
  ["no queues", "", changed("resources/overview", { queues: 0 })],
  ["a mark and a truncated topology", `?${mark}`, changed("topology", { truncated: true })],
  ["a mark and no alert", `queue?name=orders&${mark}`, noAlerts()],
  ["no alert", "alerts", noAlerts()],
  ["incomplete checks", "alerts", noAlerts({ complete: false })],
  ["a missing node", "alerts", noAlerts({ nodesMissing: [2] })],
  ["an acknowledged alert", "alerts", { "POST /api/v1/resources/kv/list": { rows: [acknowledgement] } }],
  ["a learner", "cluster", changed("raft/members", { members: [learner, unreachable, members[2]] }), true],
  ["this node as leader", "cluster?sort=-node", changed("raft/members", { self: 3 }), true],
  ["a dead letter", message, deadLetters],
  ["only a dead letter", message, { ...deadLetters, "GET /api/v1/messages/*": failure(404, "not_found") }],
  ["dead letters", "partition?queue=orders&name=customer-101", deadLetters],
  [
    "no such partition",
    "partition?queue=orders&name=x",
    { "POST /api/v1/fetch": { entries: [{ error: "UNKNOWN_TOPIC_OR_PARTITION" }] } },
  ],
  ["no timers", "timers", changed("timers", { rows: [] })],
])
  test(`#/${hash} with ${state} shows what is recorded`, async () => {
    await show(hash, overrides);
    const lines = [...outline(find(".page")), ...takeRequests()];
    compare(`#/${hash} with ${state}`, withDialogs ? [...lines, ...(await describeDialogs())] : lines);
  });

test("only the selected dead letters are replayed", async () => {
  await show("letters?queue=payments", { "POST /api/v1/dlq/*": { result: "moved" } });
  for (const key of "xjxxjx") await fire(find(".table"), "keydown", { key });
  await fire(button(find(".page"), "Replay 2 selected"), "click");
  await fire(button(find("footer"), "Replay 2 messages"), "click");
  const replayed = requests.flatMap(request => /POST .*(\d)\/replay/.exec(request)?.[1] ?? []);
  assert.deepEqual(replayed, ["3", "5"]);
  assert.match(find("dialog").textContent, /2 messages replayed/);
});

/** Confirms the open dialog, and returns the writes that this sends. */
async function confirmDialog() {
  const label = find("dialog").querySelectorAll("label").at(-1);
  if (label?.textContent.startsWith("To confirm"))
    await type(label.querySelector("input"), label.querySelector("code").textContent);
  requests = [];
  await fire(find("dialog").querySelector("button.primary"), "click");
  return requests
    .filter(request => !/^> GET |\/(fetch|kv\/list|kv\/watch) |"dryRun":true/.test(request))
    .map(request => request.slice("> ".length).replace("/api/v1/", ""));
}

const clickButton = label => () => fire(button(find(".page"), label), "click");
const clickRowButton = (row, label) => () =>
  fire(button(find(".rows").querySelectorAll(".row")[row], label), "click");

async function focusRow(row) {
  await fire(find(".table"), "focus");
  for (const key of "j".repeat(row)) await fire(find(".table"), "keydown", { key });
}

const chooseFromMenu = (row, label) => async () => {
  await focusRow(row);
  await press(".");
  await fire(button(find(".menu"), label), "click");
};

const chooseFromDetails = (row, label) => async () => {
  await focusRow(row);
  await fire(find(".table"), "keydown", { key: "Enter" });
  await fire(button(find("dialog"), label), "click");
};

const post = (path, body) => `POST ${path} ${JSON.stringify(body)}`;
const newestFailure = deadLetters["GET /api/v1/dlq"].messages[0].failedAt;
const bulkReplay = filter =>
  post("dlq/replay", { ...filter, to: newestFailure, limit: 1000, deliverTo: "group" });
const bulkDelete = filter =>
  `DELETE dlq?${Object.entries({ ...filter, to: newestFailure })
    .map(pair => pair.join("="))
    .join("&")}`;
const billing = { queue: "payments", consumerGroup: "billing" };
const mailbox = { queue: "mail.receipts", consumerGroup: "sender", signature: "no such mailbox: <id>" };
const letters = "letters?queue=payments&group=billing";
const secondLetter = deadLetters["GET /api/v1/dlq"].messages[1].id;
const senderJobs = "queue?name=mail.welcome&group=sender";
const retryJobs = selection => post("jobs/mail.welcome/retry", { ...selection, consumerGroup: "sender" });
const anHourAgo = { timestamp: new Date(nowMs - 3_600_000).toISOString() };

// views.txt records only previews, and only of a table's first row. Rows are counted from 0.
for (const [hash, openDialog, expected] of [
  ["dead", clickRowButton(2, "Replay"), bulkReplay(mailbox)],
  ["dead", chooseFromMenu(2, "Replay dead letters"), bulkReplay(mailbox)],
  ["dead", chooseFromMenu(2, "Delete dead letters"), bulkDelete(mailbox)],
  ["alerts", clickButton("Replay"), bulkReplay({ ...billing, signature: "card declined for order <n>" })],
  [
    `${letters}&signature=s&partition=0`,
    clickButton("Replay all"),
    bulkReplay({ ...billing, signature: "s", partition: "0" }),
  ],
  [
    `${letters}&signature=&partition=`,
    clickButton("Replay all"),
    bulkReplay({ ...billing, signature: "", partition: "" }),
  ],
  [`${letters}&signature=0`, clickButton("Delete all"), bulkDelete({ ...billing, signature: "0" })],
  [letters, chooseFromMenu(1, "Replay this"), post(`dlq/${secondLetter}/replay`, { deliverTo: "group" })],
  [letters, chooseFromDetails(1, "Delete this"), "DELETE messages/40/order-704"],
  [message, clickButton("Delete this"), "DELETE messages/40/order-703"],
  [run("stalled"), clickButton("Delete…"), "DELETE messages/40/order-703"],
  [
    "groups",
    chooseFromMenu(3, "Pause"),
    post("consumer-groups/billing/queues/payments/pause", { paused: true }),
  ],
  [
    "groups",
    chooseFromMenu(3, "Reset offsets"),
    post("consumer-groups/billing/queues/payments/seek", anHourAgo),
  ],
  ["groups", chooseFromMenu(3, "Delete group"), "DELETE consumer-groups/billing/queues/payments"],
  ["queue?name=orders", chooseFromMenu(1, "Delete group"), "DELETE consumer-groups/shipping/queues/orders"],
  [
    "partition?queue=orders&name=customer-42",
    clickButton("Dead-letter next"),
    post("ack", {
      partitionId: "17",
      transactionId: "order-981",
      consumerGroup: "billing",
      status: "dlq",
      error: "dead-lettered by ops",
    }),
  ],
  [
    "queues",
    chooseFromMenu(3, "Purge queue"),
    post("consumer-groups/sender/queues/mail.welcome/seek", { toEnd: true }),
  ],
  ["queues", chooseFromMenu(3, "Delete queue"), "DELETE resources/queues/mail.welcome"],
  [senderJobs, clickButton("Retry all"), retryJobs({ all: true })],
  [senderJobs, chooseFromMenu(0, "Retry now"), retryJobs({ names: ["retrying"] })],
  [senderJobs, chooseFromMenu(1, "Cancel job"), "DELETE jobs/mail.welcome/running"],
  [senderJobs, chooseFromMenu(2, "Run again"), retryJobs({ names: ["dead"], dead: true })],
  ["timers", chooseFromMenu(1, "Fire now"), post("timers/reports/pulse", { fire: true })],
  ["timers", chooseFromDetails(1, "Cancel timer"), "DELETE timers/reports/pulse"],
  [
    "keys?ns=queen-locks",
    chooseFromMenu(1, "Release lock"),
    post("locks", { operations: [{ op: "release", name: "import", token: 101, slot: 2 }] }),
  ],
])
  test(`an action on #/${hash} sends the filters of its row: ${expected.split(/[ ?]/, 2).join(" ")}`, async () => {
    await show(hash, {
      ...(/^(letters|message)/.test(hash) && deadLetters),
      "POST /api/v1/dlq/replay": ({ body }) =>
        body.where ? { matched: 1 } : { matched: 1000, moved: 1000, duplicate: 0, remaining: 0 },
      "GET /api/v1/timers/reports/pulse": { ...defaults["GET /api/v1/timers"].rows[2], found: true },
    });
    await openDialog();
    assert.deepEqual(await confirmDialog(), [expected]);
  });

test("an empty signature lists only the dead letters without an error text", async () => {
  const [first, ...others] = deadLetters["GET /api/v1/dlq"].messages;
  const messages = [{ ...first, errorMessage: null }, ...others];
  await show(`${letters}&signature=`, { "GET /api/v1/dlq": { messages, total: 2000 } });
  assert.match(find(".page").textContent, /1 dead letter of billing.*among the newest 60/);
  assert.equal(find(".rows").querySelectorAll(".row").length, 1);
});

test("a bulk action is not offered if its request cannot carry a filter of the page", async () => {
  for (const [hash, label] of [
    [`${letters}&partition=0`, "Delete all"],
    [`${letters}&partition=`, "Delete all"],
    [`${letters}&signature=`, "Delete all"],
    [`${senderJobs}&partition=0`, "Retry all"],
  ]) {
    await show(hash);
    assert.ok(!button(find(".page"), label), hash);
    assert.ok(!app.availableActions().some(action => action.label === "Delete dead letters"), hash);
  }
});

test("a dialog sends what was typed, and its undo restores the old value", async () => {
  const { options } = defaults["GET /api/v1/resources/queues/*"]({ path: "orders" });
  await show("queue?name=orders&tab=options", { "POST /api/v1/configure": { options } });
  await fire(button(find(".page"), "Edit options"), "click");
  await type(find("dialog").querySelectorAll("input")[1], "45");
  assert.match(find("dialog").textContent, /Lease time: 30 s → 45 s/);
  for (const label of ["Save 1 change", "Restore"]) await fire(button(find("footer"), label), "click");
  assert.deepEqual(
    requests.filter(request => request.includes("configure")),
    [45, 30].map(seconds => `> POST /api/v1/configure {"queue":"orders","options":{"leaseTime":${seconds}}}`),
  );
});

test("after a mark, a table shows how its numbers have changed", async () => {
  await show("groups?mark=1");
  const route = "GET /api/v1/consumer-groups";
  responses[route] = defaults[route].map(group => ({ ...group, totalLag: group.totalLag + 7 }));
  await press("r");
  assert.match(outline(find(".table")).join(), /13,877 \+7/);
});

test("the search ranks its hits, and widens its window on request", async () => {
  await show("queue?name=orders");
  const search = find("search");
  const input = search.querySelector("input");
  await fire(input, "focus");
  const lines = [];
  for (const text of ["mail", "purge", "billing", "customer-42", "order-1003", "it's", "A".repeat(32)]) {
    requests = [];
    await type(input, text);
    lines.push(...outline(search), ...takeRequests());
  }
  await fire(search.querySelectorAll("li").at(-1), "pointerdown");
  compare("search", [...lines, ...takeRequests()]);
  await type(input, "payments");
  await fire(input, "keydown", { key: "Enter" });
  assert.equal(location.hash, "#/queue?name=payments");
  await fire(input, "blur");
});

test("the banner reports the node's most urgent problem", async () => {
  const health = defaults["GET /health"];
  for (const [fields, raft, expected] of [
    [{}, { leader: false, storageReady: false }, /critical.*No leader/],
    [{}, { apply: { failure: "bad entry" } }, /stopped applying the log: bad entry/],
    [{}, { storageReady: false }, /Disk limit reached/],
    [{ status: "starting", reason: "catching up" }, {}, /not ready: catching up/],
    [{ fork: { cluster: "c", group: 1, entry: 2 } }, {}, /cluster c before entry 1:2/],
    [{ clock: "manual" }, {}, /clock is frozen/],
    [{}, {}, /^$/],
  ]) {
    const body = { ...health, ...fields, raft: { ...health.raft, ...raft } };
    await show("nowhere", { "GET /health": { status: 503, body } });
    await press("r");
    assert.match(outline(find(".banners")).join(), expected);
  }
});

test("a failed poll keeps the previous data and says why", async () => {
  for (const [response, expected] of [
    [failure(500, "broken"), /It failed. \(broken\) The data shown is 0 s old/],
    [failure(403, "forbidden"), /your role does not allow this/],
  ]) {
    await show("workers");
    await show("workers", { "GET /api/v1/workers": response });
    assert.match(find(".page").textContent, expected);
    assert.match(find(".page").textContent, /billing-7f9c/);
  }
});

test("polls repeat, unless the page is frozen or hidden", async () => {
  await show("workers");
  const polls = async () => {
    requests = [];
    await settle(60_000);
    return requests.some(request => request.includes("/workers"));
  };
  assert.equal(await polls(), true);
  await press("f");
  assert.equal(await polls(), false);
  await press("f");
  assert.equal(await polls(), true);
  document.hidden = true;
  const whileHidden = await polls();
  document.hidden = false;
  assert.equal(whileHidden, false);
});

test("shortcuts navigate, and links keep the range and the mark", async () => {
  for (const [from, keys, to] of [
    ["queues?range=6h&mark=5&q=a", "g t", "timers?range=6h&mark=5"],
    ["queues?range=6h", "] ] [", "queues?range=1d"],
    ["queues", "m", `queues?mark=${nowMs}`],
    ["queues?mark=5", "m", "queues"],
    ["job?queue=q&name=j", "Escape", "queue?name=q"],
    [run("done"), "Escape", "workflow?name=pay"],
    ["letters?queue=payments", "Escape", "dead"],
    ["queues", "? g t", "queues"],
  ]) {
    await show(from);
    await press(...keys.split(" "));
    assert.equal(location.hash, `#/${to}`);
  }
});

test("a table is sorted by its headers and driven by the keyboard", async () => {
  for (const [header, keys, name] of [
    ["Queue", "j j k", "mail.receipts"],
    ["Queue", "End", "stock.changes"],
    ["Dead", "End Home", "payments"],
  ]) {
    await show("queues");
    await fire(button(find(".table"), header), "click");
    for (const key of [...keys.split(" "), "Enter"]) await fire(find(".table"), "keydown", { key });
    assert.equal(location.hash, `#/queue?name=${name}`);
  }
});

test("a run's large value is joined from its chunks when it is opened", async () => {
  await show(run("waiting"));
  const details = root.querySelectorAll("details").find(row => row.textContent.includes("50 KB"));
  details.open = true;
  await fire(details, "toggle");
  assert.match(details.textContent, /large.*1\.50/s);
});

test("a dialog needs the role and the typed confirmation, and reports a failure", async () => {
  await show("queue?name=orders", { "DELETE /api/v1/resources/queues/orders": failure(409, "busy") });
  app.openAction(app.availableActions().find(({ label }) => label === "Delete queue"));
  await settle();
  const confirm = () => button(find("footer"), "Delete queue");
  for (const name of ["order", "orders"]) {
    await type(find("dialog").querySelectorAll("input").at(-1), name);
    assert.equal(!confirm().attributes.disabled, name === "orders");
  }
  await fire(confirm(), "click");
  assert.match(find("dialog").textContent, /It failed. \(busy\)/);
  const session = app.session.value;
  app.session.set({ ...session, role: "read-write" });
  await settle();
  assert.equal(confirm(), undefined);
  app.session.set({ ...session, role: "read-only" });
  await settle();
  assert.equal(button(find(".page"), "Push"), undefined);
  app.session.set(session);
});

for (const [hash, variants] of Object.entries(viewVariants(defaults, nowMs)))
  test(`#/${hash} changes with its data as recorded`, async () => {
    const render = async overrides => {
      await show(hash, overrides);
      const rowCounts = root.querySelectorAll(".table").map(table => table.attributes["aria-rowcount"] - 1);
      return [...outline(find(".page")), `Rows: ${rowCounts.join() || "none"}`, ...takeRequests()];
    };
    const lines = [];
    let previous;
    for (const [state, overrides] of Object.entries(variants)) {
      previous ??= await render({});
      const current = await render(overrides);
      const removed = previous.filter(line => !current.includes(line)).length;
      lines.push(`--- ${state}: replaces ${removed}`, ...current.filter(line => !previous.includes(line)));
      previous = current;
    }
    compare(`#/${hash} variants`, lines);
  });

const labelled = label => root.querySelectorAll("").find(row => row.attributes["aria-label"] === label);
const choose = async (input, value) => fire(Object.assign(input, { value }), "change");

test("a node has actions only in a cluster of two or more", async () => {
  for (const [count, expected] of [
    [1, []],
    [2, ["Transfer leadership", "Remove node"]],
  ]) {
    await show("cluster?sort=-node", {
      ...changed("raft/members", { members: members.slice(-count) }),
      ...changed("admin/groups", { groups: [] }),
    });
    await fire(find(".table"), "focus");
    const labels = app.availableActions().map(({ label }) => label);
    assert.deepEqual(labels, [...expected, "Back up", "Add node"]);
  }
});

test("controls write their state to the URL", async () => {
  const click = label => () => fire(button(root, label), "click");
  const openJob = value => () =>
    fire(Object.assign(labelled("Open a job by name"), { value }), "keydown", { key: "Enter" });
  const jobs = "queue?name=mail.welcome";
  for (const [from, interact, to, overrides] of [
    ["queues?q=zz", click("Clear filter"), "queues"],
    ["groups?q=zz", click("Clear filter"), "groups"],
    ["timers?q=zz&failed=1&queue=reports", click("Clear filters"), "timers"],
    ["workers?queue=a&group=b", click("Clear filters"), "workers", changed("workers", { workers: [] })],
    ["keys?ns=orders&prefix=zz", click("Show the whole"), "keys?ns=orders"],
    ["messages?partition=x", click("Widen to"), "messages?partition=x&since=1d"],
    ["messages?where=tot", click("data.total"), "messages?where=data.total+"],
    ["messages?where=data.total ", click("prefix"), "messages?where=data.total+prefix+"],
    ["messages", () => choose(labelled("Since"), "5m"), "messages?since=5m"],
    ["messages", () => choose(labelled("Since"), "soon"), "messages"],
    ["entity?name=a", click("Read more"), "entity?name=a&more=a"],
    ["nowhere?mark=5", click("Remove mark"), "nowhere"],
    ["?range=1-2", click("7 days"), "?range=1w"],
    ["groups", () => type(labelled("Filter groups"), "a"), "groups?q=a"],
    ["groups", click("Lag"), "groups?sort=lag"],
    ["groups?sort=lag", click("Lag"), "groups"],
    ["actors", () => choose(labelled("Kind"), "kv"), "actors?kind=kv"],
    ["workers", () => choose(labelled("Queue"), "a"), "workers?queue=a"],
    [jobs, click("retrying"), `${jobs}&status=retrying`],
    [jobs, openJob("a"), "job?queue=mail.welcome&name=Default%2Fa"],
    [`${jobs}&partition=p`, openJob("a"), "job?queue=mail.welcome&name=p%2Fa"],
    [jobs, openJob("b/a"), "job?queue=mail.welcome&name=b%2Fa"],
  ]) {
    await show(from, overrides);
    await interact();
    assert.equal(location.hash, `#/${to}`);
  }
});

test("jobs are paged forwards and backwards", async () => {
  await show("queue?name=mail.welcome");
  for (const [label, page] of [
    ["Next page", 2],
    ["Previous page", 1],
  ]) {
    await fire(button(root, label), "click");
    assert.equal(find(".table-footer").textContent.trim(), `4 jobs on page ${page}`);
    assert.equal(!!button(root, "Previous page").attributes.disabled, page === 1);
  }
  assert.ok(requests.includes("> GET /api/v1/jobs/mail.welcome?after=second"));
});

test("a focused table keeps its order until it is sorted again", async () => {
  await show("groups");
  await fire(find(".table"), "focus");
  const route = "GET /api/v1/consumer-groups";
  responses[route] = defaults[route].with(2, { ...defaults[route][2], totalLag: 99_999 });
  await press("r");
  assert.equal(find(".row-link").textContent, "billing");
  assert.match(find(".table-footer").textContent, /Re-sort/);
  await fire(find(".table"), "keydown", { key: "r" });
  assert.equal(find(".row-link").textContent, "audit");
});

test("the frame, the action menu, the help and the code samples show what is recorded", async () => {
  await show("queue?name=orders&tab=options");
  const lines = outline(find(".sidebar"));
  for (const key of ".?") {
    await press(key);
    lines.push(...outline(find("dialog")));
    await fire(find("dialog"), "cancel");
    assert.equal(find("dialog"), null);
  }
  await show("timers", changed("timers", { rows: [] }));
  for (const hasToken of [false, true]) {
    if (hasToken) sessionStorage.setItem("queen.token", "t");
    for (const language of ["TypeScript", "Python", "curl"]) {
      await fire(button(root, language), "click");
      lines.push(...outline(find(".code-sample")));
    }
  }
  sessionStorage.removeItem("queen.token");
  compare("frame", lines);
});

test("the page's request and link are copied, with a confirmation that disappears", async context => {
  const copied = [];
  const clipboard = { writeText: async text => copied.push(text) };
  Object.defineProperty(globalThis, "navigator", { value: { clipboard }, configurable: true });
  location.href = "https://queen.test/#/workers";
  context.after(() => delete location.href);
  await show("letters?queue=q&signature=late");
  await press("y", "c");
  assert.equal(find(".toast").textContent, "Copied the link.");
  await fire(button(find(".callout"), "Copy"), "click");
  assert.ok(button(root, "Copied"));
  const request = "curl 'https://queen.test/api/v1/dlq?queue=q&signature=late&limit=200'";
  assert.deepEqual(copied, [request, location.href, "late"]);
  await settle(2500);
  assert.deepEqual([find(".toast").textContent, button(root, "Copied")], ["", undefined]);
});

test("the theme cycles and is remembered", async () => {
  for (const [from, scheme] of Object.entries({ system: "light", light: "dark", dark: "light dark" })) {
    await fire(labelled(`Theme: ${from}`), "click");
    assert.equal(localStorage.getItem("queen.scheme"), scheme);
    assert.equal(document.documentElement.style.colorScheme, scheme);
  }
});

test("a required sign-in cannot be dismissed, and a first token reloads the page", async () => {
  await show("nowhere", { "GET /auth/me": { user: "anna", role: "admin" } });
  await fire(button(find(".account"), "admin"), "click");
  await fire(button(find(".sign-in"), "Cancel"), "click");
  assert.equal(find(".sign-in"), null);
  app.signInPrompt.set({ required: true, reason: "expired" });
  await settle();
  await fire(find(".sign-in"), "close");
  assert.match(find(".sign-in").textContent, /stops any action.*expiredSign in$/);
  const submit = async token => {
    await type(find(".sign-in").querySelector("input"), token);
    await fire(find("form"), "submit");
  };
  await submit("a b");
  assert.match(find(".sign-in").textContent, /no spaces/);
  let reloads = 0;
  location.reload = () => ++reloads;
  await submit("good");
  assert.deepEqual([reloads, sessionStorage.getItem("queen.token")], [1, "good"]);
  app.signInPrompt.set(null);
  sessionStorage.removeItem("queen.token");
});

test("a form applies presets, shows errors, and formats JSON", async () => {
  await show("queues");
  await fire(button(root, "Create queue"), "click");
  const inputs = find("dialog").querySelectorAll("input");
  await type(inputs[2], "9");
  inputs[2].removeAttribute("value"); // The outline would show the initial value.
  await fire(button(find("dialog"), "Job queue"), "click");
  await type(inputs[0], "orders");
  compare("a job queue's form", outline(find("dialog")));
  await show("messages");
  await fire(button(root, "Push message"), "click");
  await type(find("textarea"), "[");
  assert.ok(button(root, "Format").attributes.disabled);
  await type(find("textarea"), "[1.50]");
  await fire(button(root, "Format"), "click");
  assert.equal(find("textarea").value, "[\n  1.50\n]");
});

test("JSON collapses, and a large value is cut until all of it is requested", async () => {
  await show(run("waiting"));
  await fire(find(".json-toggle"), "click");
  assert.equal(find(".json").textContent, "{ 1 field }");
  const route = "GET /api/v1/jobs/mail.welcome/dead";
  await show("job?queue=mail.welcome&name=dead", {
    [route]: { ...defaults[route], data: "a".repeat(65_535) },
  });
  assert.equal(find(".json").textContent.length, 65_536);
  await fire(button(root, "Show all"), "click");
  assert.deepEqual([find(".json").textContent.length, button(root, "Show all")], [65_537, undefined]);
});

test("a changed key refreshes the list, and the watch continues after it", async () => {
  const versions = [];
  const watch = ({ body }) =>
    versions.push(body.after) === 1 ? { rows: [{}], next: 77 } : failure(400, "bad");
  await show("keys?ns=orders", { "POST /api/v1/kv/watch": watch });
  assert.equal(requests.filter(request => request.includes("kv/list")).length, 2);
  for (const elapsedMs of [500, 5000, 500]) await settle(elapsedMs);
  assert.deepEqual(versions, [30, 77]);
});

test("shortcuts are ignored while typing, with a modifier, or when they are turned off", async () => {
  await show("nowhere");
  const marks = async (fields, isTyping) => {
    const event = Object.assign(new Event("keydown"), { key: "m", ...fields });
    dispatchEvent(Object.defineProperty(event, "target", { value: { matches: () => isTyping } }));
    await settle();
    return location.hash.includes("mark");
  };
  for (const modifier of ["ctrlKey", "metaKey", "altKey"])
    assert.equal(await marks({ [modifier]: true }), false);
  assert.equal(await marks({}, true), false);
  for (const isEnabled of [false, true]) {
    await fire(labelled("Help"), "click");
    await fire(find("dialog").querySelector("input"), "change");
    await fire(button(find("dialog"), "Close"), "click");
    assert.deepEqual(
      [await marks(), localStorage.getItem("queen.keys")],
      [isEnabled, isEnabled ? "on" : "off"],
    );
  }
});

test("a running action reports its progress, can be stopped, and keeps its dialog open", async () => {
  await show("nowhere");
  let context, finish;
  const start = runContext => {
    context = runContext;
    context.reportProgress(1, 3);
    return new Promise(resolve => (finish = resolve));
  };
  app.openAction({ label: "Go", role: "admin", preview: () => ({ effects: [], run: start }) });
  await settle();
  await fire(button(find("footer"), "Go"), "click");
  await fire(find("dialog"), "cancel");
  assert.deepEqual(outline(find("dialog")), ["Go", "1 of 3", "<Stop> <Go, disabled>"]);
  assert.equal(context.isStopped(), false);
  await fire(button(find("footer"), "Stop"), "click");
  assert.equal(context.isStopped(), true);
  finish({ failed: true, text: "Stopped.", link: { label: "Open", url: "#/a" } });
  await settle();
  assert.deepEqual(outline(find("dialog")), ["Go", "{warning}", "Stopped.", "<Close> [Open](#/a)"]);
  await fire(find("dialog"), "pointerdown", { target: root });
  assert.ok(find("dialog"));
  await fire(find("dialog"), "pointerdown");
  assert.equal(find("dialog"), null);
});

test("a chart shows the hovered values, and a selection becomes the range", async context => {
  const { Plot } = globals;
  context.after(() => Object.assign(globalThis, { Plot }));
  const charts = [];
  globalThis.Plot = class extends Plot {
    constructor(options) {
      super();
      charts.push(options);
    }
  };
  await show("group?name=audit&queue=orders");
  const [{ hooks, series, scales }, lag] = charts;
  assert.deepEqual([series[1].spanGaps, lag.series[1].spanGaps], [undefined, true]);
  assert.deepEqual(series[1].points.filter({ data: [[1, null, 1, 1, null, 0]] }, 0), [0, 5]);
  assert.deepEqual(scales.y.range(null, 0, 0), [0, 1]);
  hooks.setCursor[0]({ cursor: { idx: 0 } });
  await settle();
  assert.match(find(".legend").textContent, /11:01$/);
  for (const width of [7, 8]) {
    hooks.setSelect[0]({ select: { left: 70, width }, posToVal: x => x, setSelect() {} });
    assert.equal(location.hash.endsWith("&range=60000-120000"), width === 8);
  }
});

test("a table drops optional columns first, and renders the rows that are scrolled to", async context => {
  context.mock.method(document, "createElementNS", (_, name) =>
    Object.assign(new HTMLElement(name), { clientWidth: 700 }),
  );
  await show("letters?queue=payments");
  await fire(Object.assign(find(".table"), { scrollTop: 400 }), "scroll");
  compare("a narrow, scrolled table", outline(find(".table")));
});

test("the search limits its hits and scans, and reports a failure", async () => {
  const [queue] = defaults["GET /api/v1/resources/queues"]({ query: {} }).queues;
  const lines = [];
  for (const [count, partitions, entity] of [
    [8, 25_000, failure(400, "bad_name")],
    [9, 25_000, failure(500, "broken")],
  ]) {
    const queues = Array.from({ length: count }, (_, pending) => ({
      ...queue,
      name: `zz${pending}`,
      pending,
      partitions,
    }));
    await show("queues", {
      "GET /api/v1/resources/queues": { queues },
      "GET /api/v1/entities/*": entity,
      "GET /api/v1/messages": { messages: [] },
    });
    const input = find("search").querySelector("input");
    await fire(input, "focus");
    requests = [];
    await type(input, "zz");
    lines.push(...outline(find("search")), ...takeRequests());
    for (const key of ["ArrowDown", "ArrowDown", "ArrowUp", "Enter"]) await fire(input, "keydown", { key });
    assert.equal(location.hash, `#/queue?name=zz${count - 2}`);
    await fire(input, "blur");
  }
  compare("search limits", lines);
});

test("the pipeline zooms within its limits, and returns to the fitted scale", async () => {
  await show("pipeline");
  const scale = () => /scale\((.*?)\)/.exec(find(".pipeline-canvas").firstChild.style.transform)[1];
  for (const [label, clicks, expected] of [
    ["Zoom in", 3, "2"],
    ["Zoom out", 1, "1.6"],
    ["Fit to width", 1, "1.1"],
  ]) {
    for (let click = 0; click < clicks; ++click) await fire(labelled(label), "click");
    assert.equal(scale(), expected);
  }
});

test("the search doubles every apostrophe, and opens the first hit after an early Enter", async () => {
  await show("queues");
  const input = find("search").querySelector("input");
  await fire(input, "focus");
  await type(input, " a'b'c ");
  assert.ok(requests.some(request => request.includes("transactionId = 'a''b''c'")));
  await fire(input, "keydown", { key: "Escape" });
  Object.assign(input, { value: "ai" }).fire("input");
  await new Promise(setImmediate);
  input.fire("keydown", { key: "Enter" });
  assert.equal(location.hash, "#/queues");
  await settle();
  assert.equal(location.hash, "#/entity?name=ai");
  await fire(input, "blur");
});

test("a preview for older input can neither be confirmed nor replace a newer one", async () => {
  await show("nowhere");
  const finish = new Map();
  const preview = ({ text }) =>
    new Promise(resolve => finish.set(text, () => resolve({ effects: [`<${text}>`], run() {} })));
  app.openAction({ label: "Go", role: "admin", fields: [{ name: "text", label: "Text" }], preview });
  await settle();
  const state = async text => {
    finish.get(text)?.();
    await settle();
    return [/<.*>/.exec(find("dialog").textContent)[0], !button(find("footer"), "Go").attributes.disabled];
  };
  assert.deepEqual(await state(""), ["<>", true]);
  for (const text of "ab") await type(find("dialog").querySelector("input"), text);
  assert.deepEqual(await state(), ["<>", false]);
  for (const text of "ba") assert.deepEqual(await state(text), ["<b>", true]);
});

test("a refresh during a request sends one more request after it", async () => {
  const pending = [];
  const route = "GET /api/v1/workers";
  await show("workers", { [route]: () => new Promise(resolve => pending.push(resolve)) });
  await press("r", "r");
  assert.equal(pending.length, 1);
  for (const index of [0, 1]) {
    pending[index](defaults[route]);
    await settle();
    assert.equal(pending.length, 2);
  }
});

test("the action menu and the alert list move their focus by keyboard", async context => {
  context.after(() => delete document.activeElement);
  context.mock.method(HTMLElement.prototype, "focus", function () {
    document.activeElement = this;
  });
  await show("alerts");
  await press(".");
  for (const [list, selector, expected] of [
    [find(".menu"), "button", [0, 1, 0, -1]],
    [find(".alert-list"), ".alert-title", [0, 1, 0, 0]],
  ])
    for (const [index, key] of ["j", "ArrowDown", "k", "ArrowUp"].entries()) {
      await fire(list, "keydown", { key });
      assert.ok(document.activeElement === list.querySelectorAll(selector).at(expected[index]), key);
    }
});
