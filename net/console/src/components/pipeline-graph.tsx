// Draws the topology: HTML cards and labels on top of SVG edges.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { frozen } from "../api/poll";
import type { Topology, TopologyEdge, TopologyGroup, TopologyQueue } from "../api/types";
import { formatCount, formatRate, plural } from "../lib/format";
import { useWidth } from "../lib/hooks";
import { groupLink, queueLink } from "../lib/navigation";
import {
  edgeId,
  groupId,
  layOutPipeline,
  structureOf,
  type Box,
  type Component,
} from "../lib/pipeline-layout";
import { useStore } from "../lib/store";
import { display, displayGroup } from "../lib/text";
import { Icon } from "./icon";
import { GroupName, Name } from "./values";

const padding = 28;
/** Below this scale the text is unreadable, so a wider graph scrolls instead. */
const minFitScale = 0.72;
const zoomStep = 1.25;

/** The current numbers, indexed by the ids that the layout uses. */
type Metrics = {
  queues: Map<string, TopologyQueue>;
  groups: Map<string, TopologyGroup>;
  edges: Map<string, TopologyEdge>;
  bottleneck: Topology["bottleneck"];
};

const positioned = ({ x, y, width, height }: Box) => ({
  left: `${x}px`,
  top: `${y}px`,
  width: `${width}px`,
  height: `${height}px`,
});

function Flow({ path, rate, kind }: { path: string; rate: number; kind: "push" | "timer" }) {
  const style = rate > 0 ? kind : "idle";
  return (
    <g class={`flow ${style}`} style={{ "--width": `${1.5 + Math.min(2.5, Math.log10(1 + rate))}px` }}>
      <path d={path} marker-end={`url(#arrow-${style})`} />
      {rate > 0 && <path class="particles" d={path} />}
    </g>
  );
}

function GroupRow({ group, bottleneck }: { group: TopologyGroup; bottleneck: Metrics["bottleneck"] }) {
  const isBottleneck = bottleneck?.queue === group.queue && bottleneck.group === group.group;
  return (
    <a
      class={isBottleneck ? "group-node bottleneck" : "group-node"}
      href={groupLink(group.group, group.queue)}
    >
      <span class="node-title">
        <Icon name={group.paused ? "pause" : "group"} />
        <GroupName value={group.group} />
        <span class="node-rate" title="Acked per second">
          {formatRate(group.ackedPerSecond)}
        </span>
      </span>
      <span class="node-facts">
        <span class="node-lag">
          lag {group.approximate && "≈"}
          {formatCount(group.lag)}
        </span>
        {group.failedPerSecond > 0 ? (
          <span class="text-critical">{formatRate(group.failedPerSecond)} fail</span>
        ) : (
          <span>{group.paused ? "paused" : plural(group.workers, "worker")}</span>
        )}
      </span>
      {isBottleneck && (
        <span class="bottleneck-tag">
          <Icon name="bottleneck" />
          Bottleneck: {bottleneck.limit ? `${bottleneck.limit} limit` : bottleneck.reason}
        </span>
      )}
    </a>
  );
}

function QueueCard({ card, metrics }: { card: Component["cards"][number]; metrics: Metrics }) {
  const queue = metrics.queues.get(card.queue)!;
  return (
    <div class="pipeline-card" style={positioned(card)}>
      <a class="queue-node" href={queueLink(queue.name)}>
        <span class="node-title">
          <Icon name="queue" />
          <Name value={queue.name} maxLength={19} />
        </span>
        <span class="node-facts">
          <span>
            {queue.approximate && "≈"}
            {formatCount(queue.pending)} {card.groups.length ? "pending" : "stored"}
          </span>
          {queue.deadLetters > 0 && (
            <span class="text-critical" title={plural(queue.deadLetters, "dead letter")}>
              <Icon name="deadLetter" />
              {formatCount(queue.deadLetters)}
              <span class="visually-hidden"> dead letters</span>
            </span>
          )}
        </span>
      </a>
      {card.groups.map(group => (
        <GroupRow
          key={group}
          group={metrics.groups.get(groupId(queue.name, group))!}
          bottleneck={metrics.bottleneck}
        />
      ))}
    </div>
  );
}

function ComponentView({ component, metrics }: { component: Component; metrics: Metrics }) {
  const externalRate = (queue: string) => metrics.queues.get(queue)!.externalPerSecond;
  const edges = component.edges.map(route => ({ ...route, ...metrics.edges.get(route.id)! }));
  return (
    <div class="pipeline-component" style={positioned(component)}>
      <svg width={component.width} height={component.height} aria-hidden="true">
        {component.producers.map(({ queue, path }) => (
          <Flow path={path} rate={externalRate(queue)} kind="push" />
        ))}
        {edges.map(edge => (
          <Flow path={edge.path} rate={edge.perSecond} kind={edge.kind} />
        ))}
      </svg>
      {component.producers.map(producer => (
        <div
          class="producer-node"
          style={positioned(producer)}
          title={`Pushed to ${display(producer.queue)} by producers`}
        >
          <small>Producers</small>
          <b>{formatRate(externalRate(producer.queue))}</b>
        </div>
      ))}
      {component.cards.map(card => (
        <QueueCard key={card.queue} card={card} metrics={metrics} />
      ))}
      {edges.map(({ from, group, to, kind, perSecond, label }) => {
        const route = `${display(from)} → ${displayGroup(group)} → ${display(to)}${kind === "timer" ? " (timer)" : ""}`;
        return (
          <span
            class={`edge-label ${perSecond > 0 ? kind : "idle"}`}
            style={{ left: `${label.x}px`, top: `${label.y}px` }}
            title={route}
          >
            <span class="visually-hidden">{route}: </span>
            {kind === "timer" && <Icon name="timer" />}
            {formatRate(perSecond)}
          </span>
        );
      })}
    </div>
  );
}

export function PipelineGraph({ topology }: { topology: Topology }) {
  const viewport = useRef<HTMLDivElement>(null);
  const viewportWidth = useWidth(viewport);
  const [zoom, setZoom] = useState<number | null>(null);
  const isFrozen = useStore(frozen);

  // Producers stay in the graph once seen, so that a pause in their traffic moves nothing.
  const queuesWithProducers = useRef(new Set<string>()).current;
  for (const queue of topology.queues) if (queue.externalPerSecond > 0) queuesWithProducers.add(queue.name);
  const structure = structureOf(topology, queuesWithProducers);
  const layout = useMemo(() => layOutPipeline(structure), [JSON.stringify(structure)]);
  const metrics: Metrics = {
    queues: new Map(topology.queues.map(queue => [queue.name, queue])),
    groups: new Map(topology.groups.map(group => [groupId(group.queue, group.group), group])),
    edges: new Map(topology.edges.map(edge => [edgeId(edge), edge])),
    bottleneck: topology.bottleneck,
  };

  const [width, height] = [layout.width + 2 * padding, layout.height + 2 * padding];
  const scale = zoom ?? Math.min(1.1, Math.max(minFitScale, (viewportWidth - 1) / width));
  const zoomBy = (factor: number) => setZoom(Math.min(2, Math.max(0.25, scale * factor)));
  // A graph that is wider than the screen opens at its bottleneck.
  useLayoutEffect(() => {
    const element = viewport.current!;
    const marked = element.querySelector(".bottleneck")?.getBoundingClientRect();
    const visible = element.getBoundingClientRect();
    if (marked && marked.right > visible.right)
      element.scrollLeft += marked.left - visible.left - (visible.width - marked.width) / 2;
  }, [viewportWidth > 0]);

  return (
    <div class={isFrozen ? "card flush pipeline frozen" : "card flush pipeline"}>
      <div class="pipeline-viewport" ref={viewport} tabIndex={0} role="group" aria-label="Pipeline graph">
        <div class="pipeline-canvas" style={{ width: `${width * scale}px`, height: `${height * scale}px` }}>
          <div style={{ transform: `scale(${scale}) translate(${padding}px,${padding}px)` }}>
            <svg width="0" height="0" aria-hidden="true">
              {["push", "timer", "idle"].map(style => (
                <marker
                  id={`arrow-${style}`}
                  class={style}
                  markerUnits="userSpaceOnUse"
                  markerWidth="10"
                  markerHeight="10"
                  refX="9"
                  refY="5"
                  orient="auto"
                >
                  <path d="M0 0L10 5L0 10z" />
                </marker>
              ))}
            </svg>
            {layout.components.map(component => (
              <ComponentView component={component} metrics={metrics} />
            ))}
          </div>
        </div>
      </div>
      <div class="pipeline-footer">
        <p class="legend">
          <span>
            <Icon name="queue" /> Queue
          </span>
          <span>
            <Icon name="group" /> Consumer group
          </span>
          <span>
            <i class="violet" /> Push
          </span>
          <span>
            <i class="teal dashed" /> Timer
          </span>
          <span>Rates over the last {topology.windowSeconds} s</span>
        </p>
        <div class="segmented" role="group" aria-label="Zoom">
          <button aria-label="Zoom out" onClick={() => zoomBy(1 / zoomStep)}>
            <Icon name="minus" />
          </button>
          <button aria-label="Fit to width" aria-pressed={zoom === null} onClick={() => setZoom(null)}>
            <Icon name="fit" />
          </button>
          <button aria-label="Zoom in" onClick={() => zoomBy(zoomStep)}>
            <Icon name="add" />
          </button>
        </div>
      </div>
    </div>
  );
}
