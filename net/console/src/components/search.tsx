// The global search box. It finds pages, queues, groups and actions by parts of their names, and
// entities, partitions and messages by their full name.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { availableActions } from "../actions/action";
import { ApiError, apiPath, get } from "../api/client";
import { cachedResponse } from "../api/poll";
import { groupsPath } from "../api/queries";
import { hasRole } from "../api/session";
import type { Entity, Group, Queue, QueueList, ResponseOf } from "../api/types";
import { queueListPath } from "../boot-state";
import { now } from "../lib/clock";
import { describeEntity, isSinglePartition } from "../lib/entity";
import { formatAge, formatCount, sum } from "../lib/format";
import {
  entityLink,
  groupLink,
  messageLink,
  navigationEntries,
  partitionLink,
  queueLink,
} from "../lib/navigation";
import { link } from "../lib/router";
import { display, displayGroup, matchesWords, splitWords } from "../lib/text";
import { openAction } from "./action-dialog";
import { Icon } from "./icon";

/** A hit either navigates to `url` or calls `select`. Hits of kind "More" widen the search. */
type Hit = { kind: string; text: string; detail?: string; url?: string; select?: () => void };
type Catalog = { queues: Queue[]; groups: Group[] };

const windows = [
  { label: "the last hour", hours: 1 },
  { label: "the last day", hours: 24 },
  { label: "the last week", hours: 7 * 24 },
  { label: "all stored messages", hours: Infinity },
];
/** Above this many partitions, the expensive searches run only on request. */
const maxPartitionsToScan = 200_000;
const maxHitsPerKind = 8;
const debounceMs = 200;

async function findMessages(filter: { partition: string } | { where: string }, hours: number) {
  const from = new Date(Math.max(0, now() - hours * 3_600_000)).toISOString();
  return (await get<ResponseOf<"listMessages">>(apiPath(["messages"], { ...filter, from, limit: 5 })))
    .messages;
}

const partitionsNamed = async (partition: string, hours: number): Promise<Hit[]> =>
  (await findMessages({ partition }, hours)).map(message => ({
    kind: "Partition",
    text: display(message.partition),
    detail: `${display(message.queue)}, last push ${formatAge(message.createdAt)} ago`,
    url: partitionLink(message.queue, message.partition),
  }));

/** The entity ranks above its partitions, unless one partition is all there is to it. */
async function entityAndPartitions(name: string, hours: number): Promise<Hit[]> {
  const [entity, partitions] = await Promise.all([
    get<Entity>(apiPath(["entities", name])).catch((error: unknown) => {
      // The text cannot be a name, or a segment of a path.
      if (error instanceof ApiError && [400, 404].includes(error.status)) return null;
      throw error;
    }),
    partitionsNamed(name, hours),
  ]);
  const detail = entity && describeEntity(entity);
  if (!detail) return partitions;
  const hit = { kind: "Entity", text: display(name), detail, url: entityLink(name) };
  return isSinglePartition(entity) ? [...partitions, hit] : [hit, ...partitions];
}

const messagesWhere = async (where: string, hours: number): Promise<Hit[]> =>
  (await findMessages({ where }, hours)).map(message => ({
    kind: "Message",
    text: display(message.transactionId),
    detail: `${display(message.queue)} / ${display(message.partition)}, ${formatAge(message.createdAt)} ago`,
    url: messageLink(message),
  }));

/** An id is a transaction id, or the id of an OpenTelemetry trace. */
async function messagesWithId(id: string, hours: number) {
  const hits = await messagesWhere(`transactionId = '${id.replace(/'/g, "''")}'`, hours);
  if (!/^[0-9a-f]{32}$/i.test(id)) return hits;
  return [...hits, ...(await messagesWhere(`headers.traceparent prefix '00-${id.toLowerCase()}-'`, hours))];
}

async function partitionsContaining(text: string): Promise<Hit[]> {
  const path = apiPath(["resources", "partitions"], { q: text, limit: 20 });
  return (await get<ResponseOf<"listPartitions">>(path)).partitions.map(({ queue, partition, pending }) => ({
    kind: "Partition",
    text: display(partition),
    detail: `${display(queue)}, ${formatCount(pending)} pending`,
    url: partitionLink(queue!, partition),
  }));
}

function searchCatalog(text: string, catalog: Catalog | null): Hit[] {
  const words = splitWords(text);
  const hits: Hit[] = navigationEntries
    .filter(entry =>
      matchesWords(
        ` ${entry.title}`,
        words.map(word => ` ${word}`),
      ),
    )
    .map(entry => ({ kind: "Page", text: entry.title, url: link(entry.page) }));
  if (!words.length) return hits;

  const rank = ({ name }: Queue) => (name === text ? 0 : name.toLowerCase().startsWith(words[0]) ? 1 : 2);
  const queues = (catalog?.queues ?? [])
    .filter(queue => matchesWords(queue.name, words))
    .sort((a, b) => rank(a) - rank(b) || b.pending - a.pending);
  for (const { name, pending } of queues.slice(0, maxHitsPerKind))
    hits.push({
      kind: "Queue",
      text: display(name),
      detail: `${formatCount(pending)} pending`,
      url: queueLink(name),
    });
  if (queues.length > maxHitsPerKind)
    hits.push({
      kind: "Queues",
      text: `All ${formatCount(queues.length)} matching queues`,
      url: link("queues", { q: text }),
    });

  const groups = (catalog?.groups ?? []).filter(group =>
    matchesWords(`${group.name} ${group.queueName}`, words),
  );
  for (const { name, queueName } of groups.slice(0, maxHitsPerKind))
    hits.push({
      kind: "Group",
      text: displayGroup(name),
      detail: display(queueName),
      url: groupLink(name, queueName),
    });

  for (const action of availableActions())
    if (hasRole(action.role) && matchesWords(action.label, words))
      hits.push({ kind: "Action", text: `${action.label}…`, select: () => openAction(action) });
  return hits;
}

/** The queues and groups, loaded when the search opens. Null until then. */
function useCatalog(open: boolean) {
  const [catalog, setCatalog] = useState<Catalog | null>(null);
  useEffect(() => {
    if (!open) return;
    Promise.all([
      cachedResponse<QueueList>(queueListPath) ?? get<QueueList>(queueListPath),
      cachedResponse<Group[]>(groupsPath) ?? get<Group[]>(groupsPath),
    ]).then(
      ([{ queues }, groups]) => setCatalog({ queues, groups }),
      // The broker searches below run anyway, and report their own failure.
      () => setCatalog(previous => previous ?? { queues: [], groups: [] }),
    );
  }, [open]);
  return catalog;
}

// A search by id reads every message in its window, so only one runs at a time.
let runningIdSearch: Promise<unknown> = Promise.resolve();

/** Runs the broker-side searches in parallel, and reports hits as they arrive. */
function useBrokerSearch(text: string | null, hours: number, exhaustive: boolean) {
  const key = JSON.stringify([text, hours, exhaustive]);
  const [state, setState] = useState({ key: "", hits: [] as Hit[], done: false, failed: false });
  useEffect(() => {
    if (text === null) return;
    let cancelled = false;
    const searchById = () => {
      const search = runningIdSearch.then(() => (cancelled ? [] : messagesWithId(text, hours)));
      runningIdSearch = search.catch(() => null);
      return search;
    };
    const run = () => {
      const searches = [
        entityAndPartitions(text, hours),
        ...(exhaustive ? [searchById(), partitionsContaining(text)] : []),
      ];
      const hits = new Map<string | undefined, Hit>();
      let remaining = searches.length;
      let failed = false;
      searches.forEach(async search => {
        // Enter opens the first hit, which must not depend on the order of the responses.
        await Promise.allSettled([searches[0], search]);
        try {
          for (const hit of await search) if (!hits.has(hit.url)) hits.set(hit.url, hit);
        } catch {
          failed = true;
        }
        if (!cancelled) setState({ key, hits: [...hits.values()], done: --remaining === 0, failed });
      });
    };
    const timer = setTimeout(run, debounceMs);
    return () => {
      cancelled = true;
      clearTimeout(timer);
    };
  }, [key]);
  return state.key === key ? state : { hits: [], done: false, failed: false };
}

export function Search() {
  const input = useRef<HTMLInputElement>(null);
  const [typed, setTyped] = useState("");
  const [open, setOpen] = useState(false);
  const [activeIndex, setActiveIndex] = useState(0);
  const [windowIndex, setWindowIndex] = useState(0);
  const [scanRequested, setScanRequested] = useState(false);
  // Enter was pressed before the first hit was known.
  const [selectPending, setSelectPending] = useState(false);

  const text = typed.trim();
  const catalog = useCatalog(open);
  const exhaustive =
    scanRequested || sum(catalog?.queues ?? [], queue => queue.partitions) <= maxPartitionsToScan;
  const searchesBroker = text.length >= 2;
  const remote = useBrokerSearch(
    open && catalog && searchesBroker ? text : null,
    windows[windowIndex].hours,
    exhaustive,
  );
  const local = useMemo(() => searchCatalog(text, catalog), [text, catalog]);

  // A name that was pasted in full ranks above partial matches.
  const isExact = (hit: Hit) => hit.text === display(text);
  const found = [...local, ...remote.hits].sort((a, b) => Number(isExact(b)) - Number(isExact(a)));
  const hits = [...found];
  if (remote.done && !exhaustive)
    hits.push({
      kind: "More",
      text: "Search all partitions, and ids of the last hour",
      select: () => setScanRequested(true),
    });
  else if (remote.done && windowIndex + 1 < windows.length)
    hits.push({
      kind: "More",
      text: `Search ${windows[windowIndex + 1].label}`,
      select: () => setWindowIndex(windowIndex + 1),
    });

  const reset = (value: string) => {
    setTyped(value);
    setActiveIndex(0);
    setWindowIndex(0);
    setSelectPending(false);
  };
  const close = () => {
    reset("");
    setScanRequested(false);
    input.current?.blur();
  };
  const select = (hit: Hit | undefined) => {
    if (!hit) return;
    if (hit.kind !== "More") close();
    if (hit.url) location.hash = hit.url;
    else hit.select!();
  };
  const firstHitKnown = remote.done || !searchesBroker || found.some(isExact);
  useEffect(() => {
    if (!selectPending || !firstHitKnown) return;
    setSelectPending(false);
    select(found[0]);
  }, [selectPending, firstHitKnown]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "Escape") close();
    else if (event.key === "ArrowDown")
      setActiveIndex(Math.max(0, Math.min(hits.length - 1, activeIndex + 1)));
    else if (event.key === "ArrowUp") setActiveIndex(Math.max(0, activeIndex - 1));
    else if (event.key !== "Enter") return;
    else if (activeIndex > 0 || firstHitKnown) select(hits[activeIndex]);
    else setSelectPending(true);
    event.preventDefault();
    event.stopPropagation();
  };

  let status = "";
  if (searchesBroker && !remote.done) status = "Searching partitions and ids…";
  else if (remote.failed) status = "A search request failed, so results may be missing.";
  else if (!found.length) status = `No match in ${windows[windowIndex].label}.`;
  const expanded = open && text !== "";
  return (
    <search class="search">
      <Icon name="search" />
      <input
        ref={input}
        id="search"
        type="text"
        role="combobox"
        aria-label="Search"
        aria-expanded={expanded}
        aria-controls="search-hits"
        aria-autocomplete="list"
        aria-activedescendant={expanded && hits[activeIndex] ? `hit-${activeIndex}` : undefined}
        placeholder="Queue, entity or id"
        spellcheck={false}
        autocomplete="off"
        value={typed}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
        onInput={event => reset(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <kbd aria-hidden="true">/</kbd>
      <ul id="search-hits" role="listbox" aria-label="Search results" hidden={!expanded}>
        {hits.map((hit, index) => (
          <li
            id={`hit-${index}`}
            role="option"
            aria-selected={index === activeIndex}
            onPointerEnter={() => setActiveIndex(index)}
            onPointerDown={event => {
              event.preventDefault();
              select(hit);
            }}
          >
            <small>{hit.kind}</small>
            <bdi>{hit.text}</bdi>
            {hit.detail && <span class="muted">{hit.detail}</span>}
          </li>
        ))}
        {status && (
          <li class="muted" role="option" aria-selected={false} aria-disabled="true">
            {status}
          </li>
        )}
      </ul>
    </search>
  );
}
