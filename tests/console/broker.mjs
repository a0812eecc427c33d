// A real broker on a free port of this machine, with data in a folder of its own.
import { spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/// Below the ports that the machine gives to connections: none takes it while its node
/// is down.
let lastPort = 10_000 + (process.pid % 9_000);
async function freePort() {
  for (let left = 1000; left; --left) {
    const port = ++lastPort,
      free = await new Promise(tell => {
        const probe = createServer().on("error", () => tell(false));
        probe.listen(port, "127.0.0.1", () => probe.close(() => tell(true)));
      });
    if (free) return port;
  }
  throw new Error("no port is free");
}

/// What a node is told of its machine, by the file that tests/support/machine.hpp
/// describes: each is a number of 8 bytes.
const machineHas = { clockAheadS: 0, syncTakesMs: 8, diskUsedPercent: 32 };
function makeWorse(path, changes) {
  const file = openSync(path, "r+");
  for (const [name, value] of Object.entries(changes)) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(BigInt(value));
    writeSync(file, bytes, 0, 8, machineHas[name]);
  }
  closeSync(file);
}

/// It is there when `ready` says so of its /health.
export async function broker(program, settings = {}, port = undefined, ready = health => health.ok) {
  port ??= await freePort();
  const folder = mkdtempSync(join(tmpdir(), "queen-console-")),
    log = join(folder, "log");
  let child, ended;
  const spawned = other => {
    const out = openSync(log, "a");
    child = spawn(program, {
      stdio: ["ignore", out, out],
      env: {
        PATH: process.env.PATH,
        PORT: String(port),
        QUEEN_BIND_ADDR: "127.0.0.1",
        QUEEN_RAFT_DIR: join(folder, "raft"),
        LD_PRELOAD: process.env.WORSE_MACHINE_LIBRARY,
        WORSE_MACHINE: join(folder, "machine"),
        ...settings,
        ...other,
      },
    });
    closeSync(out);
    ended = new Promise(done => child.once("exit", done));
  };
  const url = `http://127.0.0.1:${port}/`;
  const call = async (method, path, body, headers = {}) => {
    const answer = await fetch(url + path, {
      method,
      headers,
      body: body === undefined ? undefined : JSON.stringify(body),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    return text ? JSON.parse(text) : null;
  };
  const healthy = () => fetch(url + "health").then(ready, () => false);
  const start = async (other = {}) => {
    spawned(other);
    for (let left = 600; !(await healthy()); --left) {
      if (child.exitCode !== null || left === 0)
        throw new Error(`the broker does not serve:\n${readFileSync(log, "utf8")}`);
      await new Promise(go => setTimeout(go, 100));
    }
  };
  /// As when the power fails.
  const crash = async () => {
    child.kill("SIGKILL");
    await ended;
  };
  await start();
  return {
    url,
    folder,
    call,
    get: path => call("GET", path),
    post: (path, body) => call("POST", path, body),
    start,
    crash,
    /// The clock and the disk that the node finds.
    machine: changes => makeWorse(join(folder, "machine"), changes),
    stop: async () => {
      await crash();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/// Waits until the node leads raft group 0.
export async function leads(node) {
  for (let left = 600; left; --left) {
    const health = await node.get("health").catch(() => null);
    if (health?.raft.role === "leader") return;
    await new Promise(go => setTimeout(go, 100));
  }
  throw new Error(`${node.url} does not lead`);
}

/// Three nodes that make a new cluster, once the first leads: it is the preferred
/// one, and would take over in the midst of a test.
export async function cluster(program) {
  const nodes = [];
  for (const id of [1, 2, 3]) nodes.push({ id, http: await freePort(), raft: await freePort() });
  const peers = nodes.map(n => `${n.id}=127.0.0.1:${n.raft}/127.0.0.1:${n.http}`).join(",");
  const all = await Promise.all(
    nodes.map(n => broker(program, { QUEEN_RAFT_NODE_ID: String(n.id), QUEEN_RAFT_PEERS: peers }, n.http)),
  );
  await leads(all[0]);
  return all;
}

/// A node that waits to be added to a cluster, with its addresses.
export async function joiner(program, id) {
  const http = await freePort(),
    raft = await freePort(),
    at = { raft: `127.0.0.1:${raft}`, http: `127.0.0.1:${http}` };
  const node = await broker(
    program,
    {
      QUEEN_RAFT_NODE_ID: String(id),
      QUEEN_RAFT_PEERS: `${id}=${at.raft}/${at.http}`,
      QUEEN_RAFT_JOIN: "true",
    },
    http,
    () => true, // it is healthy when it is a member
  );
  return { ...node, id, ...at };
}

/// Others write to the cluster, and nodes that follow are lost and come back, the
/// first one excepted. Returns what ends it, and tells how much there was.
export function disturb(nodes) {
  let goes = true,
    written = 0,
    lost = 0;
  const writes = async at => {
    for (let n = 0; goes; ++n)
      await nodes[0].call("PUT", `api/v1/kv/noise/${at}`, { value: n, ttlSeconds: 600 }).then(
        () => ++written,
        () => null, // while there is no leader
      );
  };
  const losses = async () => {
    while (goes) {
      const { leaderId } = await nodes[0].get("api/v1/raft/members").catch(() => ({ leaderId: 0 }));
      for (const [at, node] of nodes.entries())
        if (goes && leaderId && at > 0 && at + 1 !== leaderId) {
          await node.crash();
          ++lost;
          await new Promise(go => setTimeout(go, 1000));
          await node.start();
          break;
        }
      await new Promise(go => setTimeout(go, 1000));
    }
  };
  const all = Promise.all([writes(1), writes(2), losses()]);
  return async () => {
    goes = false;
    await all;
    return { written, lost };
  };
}
