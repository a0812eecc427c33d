// Inline values: names, times, badges and small graphics.
import type { ComponentChildren } from "preact";
import type { Alert, Group, JobStatus } from "../api/types";
import {
  formatAge,
  formatCount,
  formatFullTime,
  formatTime,
  isKnown,
  toMillis,
  type Timestamp,
} from "../lib/format";
import { glossary } from "../lib/glossary";
import { display, displayGroup } from "../lib/text";
import { Icon, type IconName } from "./icon";

/** A name chosen by a client. A long one is shortened in the middle, and shown in full on hover. */
export const Name = ({ value, maxLength = 60 }: { value: string | null | undefined; maxLength?: number }) => (
  <bdi class="name" title={display(value)}>
    {display(value, maxLength)}
  </bdi>
);

export const GroupName = ({ value }: { value: string }) => (
  <bdi class="name" title={display(value)}>
    {displayGroup(value, 60)}
  </bdi>
);

function TimeElement({ value, text }: { value: Timestamp; text: string }) {
  const ms = toMillis(value);
  if (Number.isNaN(ms)) return <>–</>;
  return (
    <time title={formatFullTime(ms)} dateTime={new Date(ms).toISOString()}>
      {text}
    </time>
  );
}

export const Time = ({ value }: { value: Timestamp }) => (
  <TimeElement value={value} text={formatTime(value)} />
);
export const Age = ({ value }: { value: Timestamp }) => (
  <TimeElement value={value} text={`${formatAge(value)} ago`} />
);

export type Tone = "neutral" | "ok" | "info" | "warning" | "critical" | "accent";

/** A status. It always has a word, so it does not rely on colour. */
export const Badge = (props: {
  tone?: Tone;
  icon?: IconName;
  title?: string;
  children: ComponentChildren;
}) => (
  <span class={`badge ${props.tone ?? "neutral"}`} title={props.title}>
    {props.icon && <Icon name={props.icon} />}
    {props.children}
  </span>
);

export const severities = {
  now: { label: "Critical", tone: "critical", rank: 0 },
  today: { label: "Warning", tone: "warning", rank: 1 },
  know: { label: "Info", tone: "info", rank: 2 },
} as const;

export function SeverityBadge({ level }: { level: Alert["level"] }) {
  const { label, tone } = severities[level];
  return (
    <Badge tone={tone} icon={tone}>
      {label}
    </Badge>
  );
}

export function GroupState({ group }: { group: Group }) {
  if (group.paused) return <Badge tone="info">Paused</Badge>;
  if (group.state === "Stable") return <Badge tone="ok">Stable</Badge>;
  if (group.state === "Dead") return <Badge title="The group has never acked a message.">No acks</Badge>;
  return (
    <Badge tone="warning" title="The oldest unconsumed message is more than 5 minutes old.">
      Lagging
    </Badge>
  );
}

const messageTones: Record<string, Tone> = { processing: "info", dead_letter: "critical" };

/** The broker's `completed` only means that the cursor has passed the message. */
export const messageStatusLabel = (status: string) =>
  status === "completed" ? "acked or skipped" : status.replace("_", " ");

export const MessageStatus = ({ status }: { status: string }) => (
  <Badge
    tone={messageTones[status]}
    title={status === "completed" ? glossary["acked or skipped"] : undefined}
  >
    {messageStatusLabel(status)}
  </Badge>
);

const jobTones: Partial<Record<JobStatus, Tone>> = {
  running: "info",
  retrying: "warning",
  completed: "ok",
  dead: "critical",
};

export const JobBadge = ({ status }: { status: JobStatus }) => (
  <Badge tone={jobTones[status]}>{status}</Badge>
);

/** A count that is highlighted unless it is zero. */
export const ErrorCount = ({ value }: { value: number }) => (
  <span class={value ? "text-critical" : "muted"}>{formatCount(value)}</span>
);

/** Names the nodes whose share is missing from the numbers beside it. */
export const MissingNodes = ({ nodes }: { nodes: number[] | undefined }) =>
  nodes?.length ? (
    <Badge tone="warning" icon="warning" title="These nodes did not respond, so the numbers are incomplete.">
      No data from {describeNodes(nodes)}
    </Badge>
  ) : null;

export const describeNodes = (nodes: number[]) => `node${nodes.length === 1 ? "" : "s"} ${nodes.join(", ")}`;

/** A horizontal bar, filled to a fraction between 0 and 1. */
export const Meter = ({ fraction, tone = "accent" }: { fraction: number; tone?: Tone }) => (
  <span class={`meter ${tone}`} aria-hidden="true">
    <span style={{ width: `${Math.min(1, Math.max(0, fraction || 0)) * 100}%` }} />
  </span>
);

export function Sparkline({ values, label }: { values: (number | null)[]; label: string }) {
  const known = values.filter(isKnown);
  if (known.length < 2) return <span class="muted">–</span>;
  const [width, height] = [80, 18];
  const max = Math.max(1, ...known);
  const step = width / values.length;
  return (
    <svg class="sparkline" width={width} height={height} role="img" aria-label={label}>
      {values.map((value, index) => {
        const barHeight = value === null ? 0 : Math.max(1, (value / max) * height);
        return (
          <rect x={index * step} y={height - barHeight} width={Math.max(1, step - 1)} height={barHeight} />
        );
      })}
    </svg>
  );
}
