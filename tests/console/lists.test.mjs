// The lists that the console assembles from several responses, without a browser or a broker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./modules.mjs";

const api = await importSource(
  ["keys", "session", "workflows"].map(name => `export * from "./src/api/${name}";`).join(""),
);

const record = (status, more) => ({ format: 1, uid: "u", status, pending: {}, tail: [], pages: 0, ...more });
const store = {
  n: { a: 1, "b/1": 1, "b/2": 1, "b/c/1": 1, d: 1 },
  "wf.w": {
    a: record("running", { pages: 7, tail: [{ at: 7 }] }),
    b: record("failed"),
    c: record("blocked"),
  },
  "wf.w.index": { "blocked/c": {}, "failed/b": {}, "open/1/a": {}, "open/2/c": {}, "open/2/d/e": {} },
  "wf.w.journal": Object.fromEntries([0, 1, 2, 3, 4, 5, 6].map(at => [`u/${at}`, [{ at }]])),
};

/** Serves `store` in pages of two keys, and dead letters of the runs a and b. */
function respond(url, body) {
  const [route, ns, key] = url.pathname.split("/").slice(3).map(decodeURIComponent);
  if (route === "kv") return { found: key in store[ns], value: store[ns][key] };
  if (ns === "queues") return { queues: [{ name: "wf.w" }, { name: "not.wf.w" }] };
  if (route === "timers") return { deliverAt: key };
  if (route === "dlq") {
    const selected = url.searchParams.get("partition");
    const runs = ["a", "a", "b"].filter(id => id === (selected ?? id));
    return { messages: runs.map(partition => ({ partition })), total: runs.length };
  }
  const { namespace, prefix = "", after, limit } = JSON.parse(body);
  const names = Object.keys(store[namespace]).filter(name => name.startsWith(prefix) && name > (after ?? ""));
  const rows = names.slice(0, Math.min(2, limit)).map(name => ({ key: name, value: store[namespace][name] }));
  const truncated = rows.length < names.length;
  return { rows, truncated, nextAfter: truncated ? rows.at(-1).key : null };
}
globalThis.fetch = async (path, { body }) => Response.json(respond(new URL(path, "http://queen.test"), body));

test("keys are listed across pages, and grouped into folders", async () => {
  const listed = async prefix => (await api.listDirectory("n", prefix)).entries.map(({ name }) => name);
  assert.deepEqual(await listed(""), ["a", "b/", "d"]);
  assert.deepEqual(await listed("b/"), ["b/1", "b/2", "b/c/"]);
  for (const limit of [3, 5]) {
    const { rows, complete } = await api.listKeys({ namespace: "n" }, limit);
    assert.deepEqual([rows.length, complete], [limit, limit === 5]);
  }
});

test("runs are listed by status and by the start of their id", async () => {
  for (const [filter, all] of Object.entries({
    "": ["a stalled", "b failed", "c blocked"],
    open: ["a open", "c open", "d/e open"],
    stalled: ["a stalled"],
    failed: ["b failed"],
    blocked: ["c blocked"],
  }))
    for (const prefix of ["", "a", "c"]) {
      const { rows } = await api.listRuns("w", filter, prefix);
      assert.deepEqual(
        rows.map(({ id, status }) => `${id} ${status}`),
        all.filter(run => run.startsWith(prefix)),
      );
    }
  assert.deepEqual(
    (await api.loadWorkflows()).map(({ byVersion }) => Object.fromEntries(byVersion)),
    [{ 1: 1, 2: 2 }],
  );
});

test("a run shows five pages of its journal at a time, and whether it is stalled", async () => {
  const load = (id, before = Infinity) => api.loadRun("w", id, before, 0);
  const times = async before => (await load("a", before)).journal.entries.map(({ at }) => at).join();
  assert.deepEqual([await times(), await times(2)], ["2,3,4,5,6,7", "0,1"]);
  for (const id of "abc") assert.equal((await load(id)).stalled, id === "a");
});

test("a role includes only the lesser roles", () => {
  const roles = ["read-only", "read-write", "admin"];
  for (const role of ["write-only", ...roles]) {
    api.session.set({ role });
    assert.deepEqual(roles.filter(api.hasRole), roles.slice(0, roles.indexOf(role) + 1));
  }
});

test("a folder counts its keys, and is partial if a page ends in it", async () => {
  store.folders = { "a/1": 1, "a/2": 1, "a/3": 1, "b/1": 1, "c/1": 1, "d/1": 1, "d/2": 1 };
  const { entries, complete } = await api.listDirectory("folders", "");
  const folders = entries.map(({ name, folder }) => `${name}${folder.keys}${folder.partial ? "+" : ""}`);
  assert.deepEqual([folders, complete], [["a/2+", "b/1", "c/1+", "d/2"], true]);
});

test("the journal before a restart is shown until its key is reused", async () => {
  store["wf.w.restarts"] = { "u/2": { number: 12, uid: "u.11", entries: [{ at: 1 }] } };
  const entries = async restart => (await api.loadRun("w", "a", Infinity, restart)).journal.entries;
  assert.deepEqual([await entries(12), await entries(2)], [[{ at: 1 }], []]);
});

test("a stored value is decoded as UTF-8 across its chunks, and needs all of them", async () => {
  store["wf.w.values"] = { "u/r/0": btoa('"\xc3'), "u/r/1": btoa('\xa9"') };
  const read = chunks => api.readStoredValue({ workflow: "w", record: { uid: "u" } }, { ref: "r", chunks });
  assert.equal(await read(2), "é");
  await assert.rejects(read(3), /missing/);
});
