// Real brokers on free loopback ports, each with a temporary data directory.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually, sleep } from "./wait.mjs";

// Below the ephemeral range, so that no outgoing connection takes a port while its node is down.
// Test processes that start together have adjacent pids, so each gets a block of its own.
let lastPort = 10_000 + (process.pid % 400) * 50;

const children = new Set();
process.on("exit", () => children.forEach(child => child.kill("SIGKILL")));

async function freePort() {
  for (let attempt = 0; attempt < 1000; ++attempt) {
    const port = ++lastPort;
    const isFree = await new Promise(resolve => {
      const probe = createServer().on("error", () => resolve(false));
      probe.listen(port, "127.0.0.1", () => probe.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
  throw new Error("no free port");
}

/** The offsets of the 64-bit fields in the file that tests/support/machine.hpp describes. */
const machineFields = { clockAheadSeconds: 0, syncDelayMs: 8, diskUsedPercent: 32 };

function writeMachineFile(path, changes) {
  const file = openSync(path, "r+");
  for (const [name, value] of Object.entries(changes)) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(BigInt(value));
    writeSync(file, bytes, 0, 8, machineFields[name]);
  }
  closeSync(file);
}

/** A client with shortcuts for the requests that many tests need. */
function apiClient(url) {
  const request = async (method, path, body) => {
    const response = await fetch(url + path, {
      method,
      body: body === undefined ? undefined : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text ? JSON.parse(text) : null;
  };
  const get = path => request("GET", path);
  const post = (path, body) => request("POST", path, body);
  return {
    request,
    get,
    post,
    push: (queue, partition, ...payloads) =>
      post("api/v1/push", { items: payloads.map(payload => ({ queue, partition, payload })) }),
    pop: async (queue, group, batch = 1) => {
      const query = new URLSearchParams({
        consumerGroup: group,
        subscriptionMode: "all",
        wait: false,
        batch,
      });
      return (
        (
          await get(
            `api/v1/pop/queue/${encodeURIComponent(queue)}?${query.toString().replaceAll("+", "%20")}`,
          )
        )?.messages ?? []
      );
    },
    ack: (consumerGroup, { transactionId, partitionId, leaseId }, status = "completed", error = undefined) =>
      // Dead-lettering ends the batch's lease, so those acks do not name it.
      post("api/v1/ack", {
        transactionId,
        partitionId,
        consumerGroup,
        status,
        error,
        ...(status !== "dlq" && { leaseId }),
      }),
    /** Also completes the earlier messages of the batch. */
    ackThrough: (consumerGroup, { transactionId, partitionId, leaseId }, status = "completed") =>
      post("api/v1/ack", { transactionId, partitionId, leaseId, consumerGroup, status, through: true }),
    schedule: (queue, timerKey, payload, delaySeconds = 3600) =>
      post("api/v1/timers", { operations: [{ op: "schedule", queue, timerKey, delaySeconds, payload }] }),
  };
}

/** Starts a broker, and returns once `isReady` accepts its /health response. */
export async function startBroker(
  settings = {},
  { port, machine = {}, isReady = response => response.ok } = {},
) {
  port ??= await freePort();
  const url = `http://127.0.0.1:${port}/`;
  const directory = mkdtempSync(join(tmpdir(), "queen-console-"));
  const logPath = join(directory, "log");
  const machinePath = join(directory, "machine");
  writeFileSync(machinePath, Buffer.alloc(4096));
  writeMachineFile(machinePath, machine);
  let child, exited;

  const start = async (extraSettings = {}) => {
    const log = openSync(logPath, "a");
    child = spawn(process.env.QUEEND, {
      stdio: ["ignore", log, log],
      env: {
        PATH: process.env.PATH,
        PORT: String(port),
        QUEEN_RAFT_DIR: join(directory, "raft"),
        LD_PRELOAD: process.env.WORSE_MACHINE_LIBRARY,
        WORSE_MACHINE: machinePath,
        ...settings,
        ...extraSettings,
      },
    });
    closeSync(log);
    // If a test's setup fails, the broker must neither keep the test process alive nor outlive it.
    child.unref();
    children.add(child);
    exited = new Promise(resolve => child.once("exit", resolve));
    for (let attempt = 0; !(await fetch(`${url}health`).then(isReady, () => false)); ++attempt) {
      if (child.exitCode !== null || attempt === 600) {
        child.kill("SIGKILL");
        throw new Error(`the broker did not start:\n${readFileSync(logPath, "utf8")}`);
      }
      await sleep(100);
    }
  };
  const crash = async () => {
    child.ref();
    child.kill("SIGKILL");
    await exited;
  };
  await start();
  return {
    ...apiClient(url),
    url,
    directory,
    start,
    crash,
    /** Changes the clock or the disk that the broker sees. */
    setMachine: changes => writeMachineFile(machinePath, changes),
    stop: async () => {
      await crash();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

export const waitUntilLeader = node =>
  eventually(async () => assert.equal((await node.get("health")).raft.role, "leader"));

/** Starts three nodes. It waits until the first leads, which would otherwise take over during a test. */
export async function startCluster() {
  const members = [];
  for (const id of [1, 2, 3]) members.push({ id, http: await freePort(), raft: await freePort() });
  const peers = members.map(({ id, raft, http }) => `${id}=127.0.0.1:${raft}/127.0.0.1:${http}`).join(",");
  const nodes = await Promise.all(
    members.map(({ id, http }) =>
      startBroker({ QUEEN_RAFT_NODE_ID: String(id), QUEEN_RAFT_PEERS: peers }, { port: http }),
    ),
  );
  await waitUntilLeader(nodes[0]);
  return nodes;
}

/** Starts a node that waits to be added to a cluster. */
export async function startJoiningNode(id) {
  const port = await freePort();
  const addresses = { raftAddress: `127.0.0.1:${await freePort()}`, httpAddress: `127.0.0.1:${port}` };
  const settings = {
    QUEEN_RAFT_NODE_ID: String(id),
    QUEEN_RAFT_PEERS: `${id}=${addresses.raftAddress}/${addresses.httpAddress}`,
    QUEEN_RAFT_JOIN: "true",
  };
  // It reports healthy only once it is a member.
  return { ...(await startBroker(settings, { port, isReady: () => true })), ...addresses };
}

/** Calls `step(index)` in a loop. Returns a function that stops the loop and returns its count. */
export function repeatInBackground(step) {
  const state = { running: true };
  const finished = (async () => {
    let count = 0;
    while (state.running) await step(count++);
    return count;
  })();
  return () => {
    state.running = false;
    return finished;
  };
}

/** Writes in the background, and keeps crashing and restarting a follower other than the first node. */
export function injectFaults(nodes) {
  const totals = { writes: 0, crashes: 0 };
  const stopWriting = repeatInBackground(async value => {
    try {
      await nodes[0].request("PUT", "api/v1/kv/noise/counter", { value, ttlSeconds: 600 });
      ++totals.writes;
    } catch {
      // An election is in progress.
    }
    await sleep(20);
  });
  const stopCrashing = repeatInBackground(async () => {
    const { leaderId } = await nodes[0].get("api/v1/raft/members").catch(() => ({}));
    if (leaderId) {
      const follower = nodes[leaderId === 2 ? 2 : 1];
      await follower.crash();
      ++totals.crashes;
      await sleep(1000);
      await follower.start();
    }
    await sleep(1000);
  });
  return async () => {
    await Promise.all([stopWriting(), stopCrashing()]);
    return totals;
  };
}
