// A consumer group's flow policy: its limits, what holds the group back, and its keys.
import { useMemo } from "preact/hooks";
import type { Action } from "../actions/action";
import { editFlowPolicy, editKey, removeFlowPolicy, removeKey } from "../actions/flow";
import type { Polled } from "../api/poll";
import type { Flow, FlowKey, FlowPolicy } from "../api/types";
import {
  describeLimits,
  formatRateLimit,
  keyStatuses,
  limitsOfKey,
  maxReportedKeys,
  namedKeys,
  type KeyStatus,
} from "../lib/flow-policy";
import { formatCount, plural } from "../lib/format";
import { useRoute } from "../lib/router";
import { display, matchesWords, splitWords } from "../lib/text";
import { ActionButton } from "./action-dialog";
import { nameColumn } from "./columns";
import { Card, FilterInput, Loaded, PropertyList, Toolbar } from "./layout";
import { Table, type Column } from "./table";
import { Badge, Name, Time } from "./values";

/** A longer list of keys gets a filter. */
const maxUnfilteredKeys = 10;

const subscriptionOf = (flow: Flow) => ({ queue: flow.queueName, group: flow.consumerGroup });

export function flowActions(flow: Flow | undefined): Action[] {
  if (!flow) return [];
  const subscription = subscriptionOf(flow);
  const edit = editFlowPolicy(subscription, flow.flow);
  return flow.flow ? [edit, editKey(subscription), removeFlowPolicy(subscription)] : [edit];
}

const HeldBy = ({ heldBy }: Pick<FlowKey, "heldBy">) =>
  heldBy ? <Badge tone="info">{heldBy}</Badge> : <span class="muted">–</span>;

const keyColumns = (policy: FlowPolicy): Column<KeyStatus>[] => [
  nameColumn("key", "Key", row => row.key, {
    priority: "essential",
    minWidth: 100,
    grow: 3,
    cell: ({ key, named }) =>
      named ? (
        <>
          <Name value={key} /> <Badge tone="accent">named</Badge>
        </>
      ) : (
        <Name value={key} />
      ),
  }),
  {
    key: "waiting",
    title: "Waiting",
    hint: "Partitions that could be delivered but for limits and order. ≈ marks an estimate.",
    priority: "essential",
    value: row => row.state?.waiting,
    format: formatCount,
    cell: ({ state }) => (state?.approximate ? "≈ " : "") + formatCount(state?.waiting),
  },
  { key: "leased", title: "Leased", value: row => row.state?.leased, format: formatCount },
  {
    key: "held",
    title: "Held by",
    minWidth: 128,
    grow: 0,
    value: row => row.state?.heldBy,
    cell: row => <HeldBy heldBy={row.state?.heldBy ?? null} />,
  },
  {
    key: "until",
    title: "Until",
    minWidth: 108,
    grow: 0,
    value: row => row.state?.until,
    cell: row => <Time value={row.state?.until} />,
  },
  {
    key: "limits",
    title: "Limits",
    minWidth: 170,
    grow: 3,
    cell: row => describeLimits(limitsOfKey(policy, row.named)),
  },
  { key: "weight", title: "Weight", numeric: true, grow: 0, value: row => row.named?.weight ?? 1 },
  { key: "priority", title: "Priority", numeric: true, grow: 0, value: row => row.named?.priority ?? 0 },
];

function Keys({ flow, policy }: { flow: Flow; policy: FlowPolicy }) {
  const filterText = useRoute().get("key");
  const all = useMemo(() => keyStatuses(flow), [flow]);
  const columns = useMemo(() => keyColumns(policy), [policy]);
  const rows = useMemo(() => {
    const words = splitWords(filterText);
    return all.filter(row => matchesWords(row.key, words));
  }, [all, filterText]);
  if (!all.length) return <p class="card-empty">No key is named, waiting or leased.</p>;
  const subscription = subscriptionOf(flow);
  return (
    <>
      {(all.length > maxUnfilteredKeys || filterText) && (
        <Toolbar>
          <FilterInput label="Find a key" param="key" live />
        </Toolbar>
      )}
      {rows.length ? (
        <Table
          label="Keys"
          sortParam="keys"
          rows={rows}
          columns={columns}
          rowId={row => row.key}
          actions={({ key, named }) => [
            editKey(subscription, key, named),
            ...(named ? [removeKey(subscription, key)] : []),
          ]}
          defaultSort="-waiting"
          footnote={
            flow.keys.length >= maxReportedKeys &&
            `The ${maxReportedKeys} keys with the most waiting partitions, and all named keys`
          }
        />
      ) : (
        <p class="card-empty">No listed key matches “{display(filterText, 60)}”.</p>
      )}
    </>
  );
}

function Summary({ flow, policy }: { flow: Flow; policy: FlowPolicy }) {
  const { concurrency, rate, keySeparator, perKey } = policy;
  const heldBy = (
    <>
      <HeldBy heldBy={flow.heldBy} />
      {flow.until && (
        <>
          {" "}
          until <Time value={flow.until} />
        </>
      )}
    </>
  );
  return (
    <div class="flow-summary">
      <PropertyList
        properties={[
          [
            "Concurrency",
            concurrency
              ? `${formatCount(flow.leased)} of ${plural(concurrency, "lease")}`
              : `${plural(flow.leased, "lease")}, no limit`,
          ],
          ["Rate", rate ? `${formatRateLimit(rate)}, burst ${formatCount(rate.burst)}` : "no limit"],
          ["Group held by", flow.heldBy ? heldBy : "none of its own limits"],
        ]}
      />
      <PropertyList
        properties={[
          [
            "Key separator",
            keySeparator ? <code>{display(keySeparator)}</code> : "none: every partition is a key",
          ],
          ["Each key", describeLimits(perKey)],
          ["Named keys", formatCount(namedKeys(policy).size)],
        ]}
      />
    </div>
  );
}

export const FlowCard = ({ result }: { result: Polled<Flow> }) => (
  <Card
    title="Flow policy"
    flush
    aside={
      <div class="buttons">
        {flowActions(result.data).map(action => (
          <ActionButton key={action.icon} action={action} />
        ))}
      </div>
    }
  >
    <Loaded result={result} label="Flow policy">
      {flow =>
        flow.flow ? (
          <>
            <Summary flow={flow} policy={flow.flow} />
            <Keys flow={flow} policy={flow.flow} />
          </>
        ) : (
          <p class="card-empty">No policy limits the rate or concurrency of this group.</p>
        )
      }
    </Loaded>
  </Card>
);
