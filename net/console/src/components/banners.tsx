// Notices above every page: the health of this node, and the mark.
import { useRef } from "preact/hooks";
import { usePoll, type Polled } from "../api/poll";
import type { Health } from "../api/types";
import { formatTime } from "../lib/format";
import { setParams } from "../lib/router";
import { Store } from "../lib/store";
import { display } from "../lib/text";
import { Icon } from "./icon";
import { useMark } from "./mark";

export const nodeHealth = new Store<Health | null>(null);

type Notice = [tone: "critical" | "warning", headline: string, detail: string];

function mostUrgentNotice(
  { data, error, receivedAt }: Polled<Health>,
  leaderlessSince: number,
): Notice | null {
  if (error?.status === 0)
    return [
      "critical",
      "The broker is unreachable.",
      `${receivedAt ? `Showing data from ${formatTime(receivedAt)}. ` : ""}Retrying.`,
    ];
  if (!data) return null;
  const { raft } = data;
  if (!raft.leader)
    return [
      "critical",
      `No leader since ${formatTime(leaderlessSince)}.`,
      "Writes are blocked, and reads may be stale.",
    ];
  if (raft.apply.failure)
    return ["critical", "This node has stopped applying the log:", display(raft.apply.failure)];
  if (!raft.storageReady)
    return ["critical", "Disk limit reached: pushes are rejected.", "Acks and deletions still work."];
  if (data.status !== "healthy") return ["warning", "This node is not ready:", data.reason ?? data.status];
  if (data.fork)
    return [
      "warning",
      "This is a fork, and its clock is frozen.",
      `It has the data of cluster ${data.fork.cluster} before entry ${data.fork.group}:${data.fork.entry}.`,
    ];
  if (data.clock === "manual")
    return ["warning", "The clock is frozen.", "QUEEN_CLOCK=manual is meant for tests."];
  return null;
}

export function HealthBanner() {
  const health = usePoll<Health>("health", {
    intervalMs: 5000,
    acceptStatus: 503,
    onData: data => nodeHealth.set(data),
  });
  const leaderlessSince = useRef(0);
  leaderlessSince.current = health.data?.raft.leader === false ? leaderlessSince.current || Date.now() : 0;
  const notice = mostUrgentNotice(health, leaderlessSince.current);
  if (!notice) return null;
  const [tone, headline, detail] = notice;
  return (
    <p class={`banner ${tone}`} role={tone === "critical" ? "alert" : "status"}>
      <Icon name={tone} />
      <span>
        <b>{headline}</b> {detail}
      </span>
    </p>
  );
}

export function MarkBanner() {
  const mark = useMark();
  if (!mark) return null;
  return (
    <p class="banner info" role="status">
      <Icon name="info" />
      <span>Marked {formatTime(mark)}. Numbers show their change since then.</span>
      <button class="ghost" onClick={() => setParams({ mark: null })}>
        Remove mark
      </button>
    </p>
  );
}
