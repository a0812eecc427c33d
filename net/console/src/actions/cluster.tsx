// Actions on the cluster: membership, leadership, backups and actors.
import { apiPath, postRequest, type ApiRequest } from "../api/client";
import { readCluster } from "../api/queries";
import type { Cluster, Node, ResponseOf } from "../api/types";
import { now } from "../lib/clock";
import { formatBytes, formatDuration, plural } from "../lib/format";
import { toQueenctl } from "../lib/shell-command";
import { display } from "../lib/text";
import { readInteger, sendOne, sendUnlessChanged, undoUnlessChanged, undoWith, type Action } from "./action";

const membership = ["system", "raft", "membership"];

// The id is always shown, because several nodes may share a host.
const describeNode = (node: Node) =>
  `node ${node.nodeId}${node.hostname ? ` on ${display(node.hostname, 40)}` : ""}`;
const otherVoters = (node: Node, cluster: Cluster) =>
  cluster.members.filter(member => member.nodeId !== node.nodeId && member.role === "voter");

const addRequest = (id: number, raft: string | null, http: string | null) =>
  postRequest([...membership, "learners"], { id, raft, http });
const removeRequest = (id: number): ApiRequest => ({
  method: "DELETE",
  path: apiPath([...membership, "members", String(id)]),
});
const transferRequest = (raftGroup: number, to: number) =>
  postRequest(["admin", "groups", String(raftGroup), "transfer"], { to });

/** The URL of a page in another node's console. */
export const nodeConsoleUrl = (node: Node, page: string) =>
  `${location.protocol}//${node.httpAddr}/#/${page}`;

export function transferLeadership(leader: Node, cluster: Cluster, raftGroups: number[]): Action {
  const candidates = otherVoters(leader, cluster).filter(voter => voter.reachable);
  const action = { label: "Transfer leadership", role: "admin", icon: "crown" } as const;
  if (leader.nodeId !== cluster.self) {
    const pointer = (
      <>
        Only the leader can start a transfer. <a href={nodeConsoleUrl(leader, "cluster")}>Open its console</a>
        .
      </>
    );
    return { ...action, preview: () => ({ effects: [pointer] }) };
  }
  if (!candidates.length)
    return { ...action, preview: () => ({ effects: ["No other voter is reachable."] }) };
  return {
    ...action,
    fields: [
      {
        name: "to",
        label: "New leader",
        type: "select",
        value: String(candidates[0].nodeId),
        options: candidates.map(node => [String(node.nodeId), describeNode(node)]),
      },
    ],
    preview: ({ to }) => ({
      title: `Transfer leadership from ${describeNode(leader)}`,
      effects: [
        `Node ${to} will lead ${plural(raftGroups.length, "Raft group")}. Writes pause briefly, and none is lost.`,
      ],
      request: transferRequest(raftGroups[0], Number(to)),
      laterRequests: raftGroups.slice(1).map(group => transferRequest(group, Number(to))),
      run: async ({ send }) => {
        for (const raftGroup of raftGroups) await send(transferRequest(raftGroup, Number(to)));
        return {
          text: "Leadership transfer started.",
          undo:
            raftGroups.length === 1
              ? undoWith("Transfer back", transferRequest(raftGroups[0], leader.nodeId))
              : undefined,
        };
      },
    }),
  };
}

/** The voters that remain without the node. `tolerated` is negative if they have no quorum. */
function quorumWithout(node: Node, cluster: Cluster) {
  const voters = otherVoters(node, cluster);
  const reachable = voters.filter(voter => voter.reachable).length;
  return { voters, reachable, tolerated: reachable - (Math.floor(voters.length / 2) + 1) };
}

export const removeNode = (node: Node, cluster: Cluster): Action => ({
  label: "Remove node",
  role: "admin",
  icon: "delete",
  destructive: true,
  preview: () => {
    const { voters, reachable, tolerated } = quorumWithout(node, cluster);
    const findChange = async () =>
      quorumWithout(node, await readCluster()).tolerated < tolerated && "the other voters have changed";
    return {
      title: `Remove ${describeNode(node)}`,
      effects: [
        `Remaining voters: ${voters.length}, of which ${reachable} reachable. ` +
          (tolerated < 0
            ? "That is no quorum, so the broker will reject the change."
            : `The cluster will tolerate ${plural(tolerated, "failure")}.`),
        "The node's copy of the data is no longer updated. It can join again with an empty data directory.",
      ],
      confirmation: `node ${node.nodeId}`,
      ...sendUnlessChanged(findChange, removeRequest(node.nodeId), () => ({
        text: "Node removed.",
        undo: undoWith("Add it back as a learner", addRequest(node.nodeId, node.raftAddr, node.httpAddr)),
      })),
    };
  },
});

export const promoteNode = (node: Node): Action => ({
  label: "Promote to voter",
  role: "admin",
  icon: "check",
  preview: () => ({
    title: `Promote ${describeNode(node)} to voter`,
    effects: [
      "It will count towards the quorum. The broker rejects this while the node lags by more than 1,000 entries.",
    ],
    ...sendOne(postRequest([...membership, "promote"], { ids: [node.nodeId] }), () => ({
      text: "The node is now a voter.",
    })),
  }),
});

export const addNode = (cluster: Cluster): Action => ({
  label: "Add node",
  role: "admin",
  icon: "add",
  fields: [
    {
      name: "id",
      label: "Node id",
      type: "number",
      value: String(Math.max(0, ...cluster.members.map(member => member.nodeId)) + 1),
    },
    {
      name: "raft",
      label: "Raft address",
      placeholder: "host:port",
      help: "As in its QUEEN_RAFT_PEERS.",
      half: true,
    },
    {
      name: "http",
      label: "HTTP address",
      placeholder: "host:port",
      help: "Where clients reach it.",
      half: true,
    },
  ],
  preview: inputs => {
    const { raft, http } = inputs;
    const id = readInteger(inputs, "id");
    if (!raft || !http)
      return { effects: ["Start the node with QUEEN_RAFT_JOIN=true and an empty data directory."] };
    const findPromotion = async () =>
      (await readCluster()).members.some(node => node.nodeId === id && node.role === "voter") &&
      "the node has become a voter";
    return {
      title: `Add node ${id}`,
      effects: ["It joins as a learner and copies the data, so the quorum does not change."],
      ...sendOne(addRequest(id, raft, http), () => ({
        text: "The node is copying the data. Promote it once it has caught up.",
        undo: undoUnlessChanged("Remove it", findPromotion, removeRequest(id)),
      })),
    };
  },
});

export const createBackup = (): Action => ({
  label: "Back up",
  role: "admin",
  icon: "download",
  fields: [
    {
      name: "to",
      label: "Directory",
      value: `/backup/${new Date(now()).toISOString().slice(0, 16).replace(":", "")}`,
      help: "An absolute path on the node that serves this page. It must be empty or not exist.",
    },
  ],
  preview: ({ to }) => ({
    title: "Back up all data",
    effects: [
      "The broker keeps serving. The backup contains every write that was acknowledged before it started.",
    ],
    queenctl: toQueenctl("backup", to),
    ...sendOne<ResponseOf<"makeBackup">>(postRequest(["admin", "backups"], { to }), backup => ({
      text: `Wrote ${formatBytes(backup.bytes)} to ${display(backup.to)} in ${formatDuration(backup.tookMs)}.`,
    })),
  }),
});

export const passivateActor = (id: string): Action => ({
  label: "Passivate",
  role: "admin",
  icon: "pause",
  preview: () => ({
    title: `Passivate ${display(id, 60)}`,
    effects: ["The actor is unloaded from memory, and loaded again on demand. A busy actor stays loaded."],
    ...sendOne(postRequest(["admin", "actors", id, "passivate"]), () => ({ text: "Passivation requested." })),
  }),
});
