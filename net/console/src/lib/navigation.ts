// The top-level pages, their hierarchy, and links to detail pages.
import { link, type Route } from "./router";

const sections = [
  {
    heading: "Monitor",
    entries: [
      { page: "", title: "Overview", shortcut: "o", icon: "overview" },
      { page: "pipeline", title: "Pipeline", shortcut: "p", icon: "pipeline" },
      { page: "alerts", title: "Alerts", shortcut: "n", icon: "alert" },
    ],
  },
  {
    heading: "Messaging",
    entries: [
      { page: "queues", title: "Queues", shortcut: "q", icon: "queue" },
      { page: "groups", title: "Consumer groups", shortcut: "g", icon: "group" },
      { page: "workers", title: "Workers", shortcut: "w", icon: "worker" },
      { page: "messages", title: "Messages", shortcut: "m", icon: "message" },
      { page: "dead", title: "Dead letters", shortcut: "d", icon: "deadLetter" },
      { page: "outboxes", title: "Outboxes", shortcut: "b", icon: "outbox" },
    ],
  },
  {
    heading: "State",
    entries: [
      { page: "workflows", title: "Workflows", shortcut: "f", icon: "workflow" },
      { page: "entity", title: "Entities", shortcut: "e", icon: "entity" },
      { page: "timers", title: "Timers", shortcut: "t", icon: "timer" },
      { page: "keys", title: "Keys and locks", shortcut: "k", icon: "key" },
    ],
  },
  {
    heading: "System",
    entries: [
      { page: "cluster", title: "Cluster", shortcut: "c", icon: "cluster" },
      { page: "actors", title: "Actors", shortcut: "a", icon: "actor" },
    ],
  },
] as const;

export const navigationSections = sections;
export const navigationEntries = sections.flatMap(section => [...section.entries]);

export const queueLink = (name: string, tab?: string) => link("queue", { name, tab });
export const partitionLink = (queue: string, name: string) => link("partition", { queue, name });
export const jobLink = (queue: string, name: string) => link("job", { queue, name });
export const groupLink = (name: string, queue: string) => link("group", { name, queue });
export const entityLink = (name: string) => link("entity", { name });
export const workflowLink = (name: string) => link("workflow", { name });
export const runLink = (workflow: string, name: string) => link("run", { workflow, name });

type MessageAddress = { queue: string; partition: string; partitionId: string; transactionId: string };
export const messageLink = ({ queue, partition, partitionId, transactionId }: MessageAddress) =>
  link("message", { partition, queue, in: partitionId, id: transactionId });

/** The navigation entry that a route belongs to, and the URL that Esc leads to. */
export function parentOf(route: Route): { entry: string; url: string } {
  const queue = route.get("queue");
  switch (route.page) {
    case "queue":
      return { entry: "queues", url: link("queues") };
    case "partition":
      return { entry: "queues", url: queueLink(queue, "partitions") };
    case "job":
      return { entry: "queues", url: queueLink(queue) };
    case "message":
      return {
        entry: "messages",
        url: queue ? partitionLink(queue, route.get("partition")) : link("messages"),
      };
    case "group":
      return { entry: "groups", url: link("groups") };
    case "letters":
      return { entry: "dead", url: link("dead") };
    case "workflow":
      return { entry: "workflows", url: link("workflows") };
    case "run":
      return { entry: "workflows", url: workflowLink(route.get("workflow")) };
    default:
      return { entry: route.page, url: link("") };
  }
}
