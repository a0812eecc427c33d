// Decides whether a node can be stopped without losing the quorum.
import type { Cluster, Node } from "../api/types";
import { formatCount } from "./format";

/** A voter that lags by more entries than this cannot take over at once. */
const maxLagEntries = 1000;

/** A node is safe to stop if a majority of up-to-date voters remains. */
export function canStop(node: Node, cluster: Cluster): { safe: boolean; reason: string } {
  const voters = cluster.members.filter(member => member.role === "voter");
  if (node.role !== "voter") return { safe: true, reason: "not a voter" };
  if (!node.reachable) return { safe: true, reason: "already unreachable" };
  if (voters.length === 1) return { safe: false, reason: "the only voter" };

  const others = voters.filter(voter => voter.nodeId !== node.nodeId);
  const isLagging = (voter: Node) => voter.lagging === true || (voter.lagEntries ?? 0) > maxLagEntries;
  const healthy = others.filter(voter => voter.reachable && !isLagging(voter)).length;
  if (healthy > voters.length / 2) return { safe: true, reason: `${healthy} of ${voters.length} remain` };

  const unreachable = others.find(voter => !voter.reachable);
  if (unreachable) return { safe: false, reason: `node ${unreachable.nodeId} is unreachable` };
  const lagging = others.find(isLagging);
  if (lagging)
    return {
      safe: false,
      reason: `node ${lagging.nodeId} lags by ${formatCount(lagging.lagEntries)} entries`,
    };
  return { safe: false, reason: `${healthy} of ${voters.length} would remain` };
}
