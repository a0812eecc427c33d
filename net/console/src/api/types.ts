// Short names for the response types that are generated from docs/openapi.json.
import type { Operations, Schemas } from "../../generated/openapi";

/** The success response of the operation with this OpenAPI id. */
export type ResponseOf<Operation extends keyof Operations> = Operations[Operation]["response"];

export type Actor = Schemas["LiveActor"];
export type AckResult = Schemas["Acked"];
export type Alert = Schemas["Need"];
export type Alerts = ResponseOf<"listNeeds">;
export type Cluster = ResponseOf<"listRaftMembers">;
export type DeadLetter = Schemas["DeadLetter"];
export type Depth = Schemas["Depth"];
export type Entity = Schemas["Entity"];
export type ErrorSignature = ResponseOf<"listSignatures">["signatures"][number];
export type Flow = Omit<ResponseOf<"getFlow">, "flow"> & { flow: FlowPolicy | null };
export type FlowKey = Flow["keys"][number];
export type Group = Schemas["GroupRow"];
export type GroupOps = ResponseOf<"getGroupOps">;
export type GroupPartition = Schemas["GroupInQueue"]["partitions"][number];
export type Health = Schemas["Health"];
export type Job = Schemas["Job"];
export type JobList = ResponseOf<"listJobs">;
export type JobProgress = Omit<Schemas["JobInGroup"], "consumerGroup">;
export type JobStatus = Schemas["JobStatus"];
export type KeyRow = Schemas["KvRow"];
export type Message = Schemas["SeenMessage"];
export type Node = Schemas["RaftNode"];
export type Partition = ResponseOf<"listPartitions">["partitions"][number];
export type PartitionBacklog = Omit<Schemas["HeldBack"], "state" | "leaseId"> & { state: string };
export type PushResult = Schemas["Pushed"];
export type Queue = Schemas["QueueRow"];
export type QueueList = ResponseOf<"listQueues">;
export type QueueOps = Schemas["QueueOps"];
export type RaftGroup = Schemas["InspectedGroup"];
export type Timer = Schemas["Timer"];
export type Topology = ResponseOf<"getTopology">;
export type TopologyEdge = Topology["edges"][number];
export type TopologyGroup = Topology["groups"][number];
export type TopologyQueue = Topology["queues"][number];
export type Worker = ResponseOf<"listWorkers">["workers"][number];

// Requests and responses share the schemas of a flow policy, but a response has its defaults filled in.
type Filled<T> = { [Name in keyof T]-?: NonNullable<T[Name]> };

export type Rate = Filled<Schemas["FlowRate"]>;
export type Limits = { concurrency?: number | null; rate?: Rate | null };
export type NamedKey = Limits & Filled<Pick<Schemas["FlowKey"], "weight" | "priority">>;
export type FlowPolicy = Limits & {
  keySeparator: string | null;
  perKey: Limits | null;
  keys: Record<string, NamedKey>;
};
