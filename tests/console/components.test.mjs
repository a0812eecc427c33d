// Components and hooks on their own, with plain properties, rendered in Node.
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { globals, outline, root, settle } from "./dom.mjs";
import { importSource } from "./modules.mjs";

const modules = `api/poll components/banners components/json-view
  components/mark components/mark-comparison components/message-browser components/modal
  components/run-timeline components/run-values components/stats components/table
  components/values lib/keyboard lib/router`;
const exports = modules.split(/\s+/).map(name => `export * from "./src/${name}";`);
const ui = await importSource(`export { h, render } from "preact";${exports.join("")}`, globals);

process.env.TZ = "UTC";
const minuteMs = 60_000;
let nowMs, requests, respond;
Date.now = () => nowMs;
globalThis.fetch = async path => {
  requests.push(decodeURIComponent(path));
  const { status = 200, retryAfter = 0, ...body } = respond();
  return {
    status,
    ok: status < 300,
    headers: new Map([["Retry-After", retryAfter]]),
    text: async () => JSON.stringify(body),
  };
};

beforeEach(() => {
  ui.render(null, root);
  [nowMs, requests, respond, location.hash] = [100 * minuteMs, [], () => ({}), "#/page"];
});

async function show(component, props) {
  ui.render(ui.h(component, props), root);
  await settle();
  return outline(root).join(" ");
}

async function fire(element, name, fields) {
  element.fire(name, fields);
  await settle();
}

async function navigate(params) {
  ui.setParams(params);
  await settle();
}

function Poll({ path, ...options }) {
  return JSON.stringify(ui.usePoll(path, { intervalMs: 1000, ...options }).data ?? null);
}

test("a poll backs off after a slow response or a Retry-After, and stops when it is unmounted", async () => {
  for (const [options, response, delayMs] of [
    [{}, {}, 2000],
    [{ cachedByBroker: true }, {}, 1000],
    [{}, { status: 429, retryAfter: 7 }, 7000],
  ]) {
    requests = [];
    respond = () => {
      nowMs += 100;
      return response;
    };
    await show(Poll, { path: "slow", ...options });
    await settle(delayMs - 1);
    assert.equal(requests.length, 1);
    await settle(delayMs);
    ui.render(null, root);
    await settle();
    ui.refreshAll();
    await settle(minuteMs);
    assert.equal(requests.length, 2);
  }
});

test("a frozen page loads new data and refreshes on request, and never shows another path's data", async context => {
  context.after(() => ui.frozen.set(false));
  ui.frozen.set(true);
  respond = () => ({ n: requests.length });
  assert.equal(await show(Poll, { path: "frozen" }), '{"n":1}');
  ui.refreshAll();
  await settle();
  assert.equal(root.textContent, '{"n":2}');
  respond = () => ({ status: 500 });
  assert.equal(await show(Poll, { path: "failing" }), "null");
});

test("the cache keeps the 60 most recent responses", async () => {
  const paths = Array.from({ length: 60 }, (_, index) => `p${index}`);
  for (const path of [...paths, "p0", "p60"]) await show(Poll, { path, intervalMs: 0 });
  assert.deepEqual(
    paths.filter(path => !ui.cachedResponse(path)),
    ["p1"],
  );
});

test("a comparison counts only buckets that lie entirely before or after the mark", async () => {
  const series = [88, 89, 90, 99, 100].map((minute, index) => ({
    bucket: minute * minuteMs,
    n: 60 * 2 ** index,
  }));
  respond = () => ({ bucketMinutes: 1, series });
  for (const [minute, expected] of [
    [90, /the 10 min before.* 6\/s ?before: 1.5\/s/],
    [89.5, /the 30 min before.* 6\/s ?before: 1\/s/],
  ]) {
    await navigate({ mark: minute * minuteMs });
    assert.match(
      await show(ui.MarkComparison, { path: "a", comparisons: [ui.compareRate("N", "n")] }),
      expected,
    );
  }
  assert.deepEqual(requests, ["a?from=1970-01-01T01:20:00.000Z", "a?from=1970-01-01T00:59:00.000Z"]);
});

test("a baseline belongs to one mark and one subject", async () => {
  let value = 0;
  for (const params of [{ mark: 1 }, { mark: 2 }, { name: "a" }, { queue: "a" }, { ns: "a" }]) {
    ui.render(null, root);
    await navigate(params);
    await show(ui.Stat, { label: "N", value });
    value += 3;
    assert.equal(await show(ui.Stat, { label: "N", value }), `N | ${value} +3`);
  }
  assert.deepEqual([ui.describeChange(1, null, String), ui.describeChange(null, 1, String)], ["", ""]);
});

const table = (ids, props) => ({
  label: "T",
  rows: ids.map((id, rank) => ({ id: String(id), rank })),
  columns: [{ key: "rank", title: "Rank", value: row => row.rank, cell: row => row.id }],
  rowId: row => row.id,
  defaultSort: "rank",
  ...props,
});
const cells = () => root.querySelector(".rows").textContent;

test("a table under the mouse keeps its order and appends new rows, unless half of them are new", async () => {
  await show(ui.Table, table([..."abc"]));
  await fire(root.querySelector(".table"), "pointerenter", { pointerType: "mouse" });
  for (const [ids, expected] of Object.entries({ dcba: "abcd", edba: "edba", abde: "edba" })) {
    await show(ui.Table, table([...ids]));
    assert.equal(cells(), expected);
  }
  await navigate({ sort: "-rank" });
  await navigate({ sort: "rank" });
  assert.equal(cells(), "abde");
  await show(ui.Table, table([..."edba"]));
  await fire(root.querySelector(".table"), "pointerleave");
  assert.equal(cells(), "edba");
});

test("a table pages by keyboard, scrolls to the active row, and ignores keys with a modifier", async () => {
  await show(ui.Table, table([...Array(50).keys()], { rowLink: row => `#/${row.id}` }));
  const grid = root.querySelector(".table");
  for (const [event, row, scrollTop] of [
    [{ key: "PageDown" }, 18, 0],
    [{ key: "ArrowDown" }, 19, 40],
    ...["ctrlKey", "metaKey", "altKey"].map(modifier => [{ key: "j", [modifier]: true }, 19, 40]),
    [{ key: "End" }, 49, 1240],
    [{ key: "PageUp" }, 31, 1240],
    [{ key: "ArrowUp" }, 30, 1200],
  ]) {
    await fire(grid, "keydown", event);
    await fire(grid, "keydown", { key: "Enter" });
    assert.deepEqual([location.hash, grid.scrollTop], [`#/${row}`, scrollTop]);
  }
});

test("a click opens a row unless it hits a control, and the row can be opened again", async () => {
  const opened = [];
  const onOpen = row => ui.openModal(opened.push(row.id));
  await show(ui.Table, table([..."ab"], { onOpen }));
  for (const control of [{}, null, null]) {
    await fire(root.querySelectorAll(".row")[2], "click", { target: { closest: () => control } });
    ui.closeModal();
    await settle();
  }
  assert.deepEqual([opened, location.hash], [["b", "b"], "#/page"]);
});

test("a chord ends after one key or 1.5 s, and both Ctrl K and Cmd K open the search", context => {
  let searches = 0;
  context.after(ui.installShortcuts({ search: () => ++searches }));
  const press = (key, fields) => dispatchEvent(Object.assign(new Event("keydown"), { key, ...fields }));
  for (const [key, waitMs, hash] of [
    ["k", 1499, "#/keys"],
    ["q", 1500, "#/keys"],
    ["z", 0, "#/keys"],
  ]) {
    press("g");
    nowMs += waitMs;
    press(key);
    press("t");
    assert.equal(location.hash, hash);
  }
  press("k", { ctrlKey: true });
  press("K", { metaKey: true });
  press("/");
  assert.equal(searches, 3);
  for (const [from, key, to] of [
    ["30d", "]", "30d"],
    ["6h", "[", ""],
    ["", "[", ""],
  ]) {
    ui.setParams({ range: from });
    press(key);
    assert.equal(ui.currentRoute().get("range"), to);
  }
});

test("a filter suggests fields after `and`, and only those that an expression can name", async () => {
  const data = { "a=b": 1, list: [1], b: { c: { d: { e: { f: 1 } } } } };
  respond = () => ({ messages: [{ data, headers: { Bcc: "" }, status: "pending" }] });
  await show(ui.MessageBrowser, {});
  for (const [where, expected] of Object.entries({
    "x = 1 AND B": "data.b data.b.c data.b.c.d data.b.c.d.e headers.Bcc",
    "data.list": "",
    "x = band ": "and",
    "x = 1 and data.b ": "= != > < in prefix exists",
  })) {
    await navigate({ where });
    assert.equal(
      root
        .querySelector(".chips")
        .childNodes.map(chip => chip.textContent)
        .join(" "),
      expected,
    );
  }
});

test("the banner remembers when the leader was lost, until there is one again", async () => {
  const health = leader => () => ({ raft: { leader, apply: {}, storageReady: true } });
  respond = health(false);
  await show(ui.HealthBanner);
  for (const [leaders, since] of [
    [[false], "01:40:00"],
    [[true, false], "01:43:00"],
  ]) {
    for (const leader of leaders) {
      nowMs += minuteMs;
      respond = health(leader);
      await settle(5000);
    }
    assert.match(root.textContent, new RegExp(`No leader since ${since}`));
  }
  respond = () => assert.fail("The connection is reset.");
  await settle(5000);
  assert.match(root.textContent, /unreachable. Showing data from 01:43:00/);
});

test("a timeline's bars cover each attempt, and a sparkline scales to its peak", async () => {
  const entries = [
    { op: "run:a#1", at: 200, ms: 50, attempts: [{ at: 120, ms: 20, error: { message: "" } }] },
  ];
  await show(ui.Timeline, { run: { journal: { entries } }, record: { status: "running" } });
  const bars = root.querySelector(".run-bars").childNodes;
  assert.deepEqual(
    bars.map(({ style, attributes }) => [style.left, style.width, attributes.class]),
    [
      ["0%", "20%", "failed"],
      ["50%", "50%", undefined],
    ],
  );
  await show(ui.Sparkline, { values: [null, 0, 2, 4], label: "" });
  assert.deepEqual(
    root.querySelectorAll("rect").map(({ attributes: { x, y } }) => [x, y]),
    [
      [0, 18],
      [20, 17],
      [40, 9],
      [60, 0],
    ],
  );
  for (const value of [0, null, false])
    assert.match(await show(ui.Value, { run: {}, holder: { value } }), new RegExp(`${value}`));
});

test("JSON is indented at every depth, and every line of a large value is escaped", async () => {
  const value = { a: [1, { b: null }, []], c: "d" };
  await show(ui.JsonView, { value });
  assert.equal(root.querySelector("pre").textContent, JSON.stringify(value, null, 2));
  await show(ui.JsonView, { value: ["\u202e", "\u202e", "a".repeat(65_536)] });
  assert.ok(root.querySelector("pre").textContent.startsWith('[\n  "\\u202e",\n  "\\u202e",\n'));
});
