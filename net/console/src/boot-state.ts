// What the boot script shares with the main bundle.

/** The queue list without options, ids and labels, which would triple its size. */
export const queueListPath =
  "api/v1/resources/queues?stats=cached&fields=name,pending,processing,deadLetter,partitions,retainedBytes,storedBytes";
export const alertsPath = "api/v1/needs";

export const tokenStorageKey = "queen.token";
export const themeStorageKey = "queen.scheme";

export type Fetched = { response: Response; text: string };
/** A request that the boot script started. `result` is set once it has completed. */
export type Prefetch = { path: string; startedAt: number; promise: Promise<Fetched>; result?: Fetched };

declare global {
  var prefetch: Prefetch | undefined;
  /** Returns the keys pressed before the main bundle ran, and stops recording them. */
  var takeEarlyKeys: () => KeyboardEvent[];
  /** Synchronously evaluates a script that is embedded in the page as text. */
  var loadChunk: (id: "main" | "chart" | "layout") => void;
  var Plot: typeof import("uplot");
  var dagre: Pick<typeof import("@dagrejs/dagre"), "Graph" | "layout">;
}
