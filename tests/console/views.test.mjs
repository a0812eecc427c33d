// What each page and dialog shows and requests, rendered in Node with a fixed clock and compared with
// views.txt. After an intended change, run with QUEEN_UPDATE_VIEWS=1 and review the file's diff.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { globals, outline, root, settle } from "./dom.mjs";
import { importSource } from "./modules.mjs";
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

test("a dialog sends what was typed, and its undo restores the old value", async () => {
  await show("queue?name=orders&tab=options", { "POST /api/v1/configure": {} });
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
    [failure(404, "no_such_route"), /not supported by this broker version/],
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
    await type(find("dialog").querySelector("input"), name);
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
