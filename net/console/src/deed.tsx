// Every action is one dialog: what will happen, in counts that were just asked
// for; the call itself; a button that names the deed. Focus starts on Cancel.
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { ask, newKey, Refused, type Call } from "./api";
import { asCurl } from "./command";
import { writeExact } from "./exact";
import { Modal, showModal } from "./modal";
import { may, type Level } from "./me";
import { CopyButton } from "./parts";
import { askAgain } from "./poll";
import { Store } from "./store";

export type Field = {
  name: string;
  label: string;
  kind?: "text" | "number" | "select" | "json" | "check";
  value?: string; // "true" and "" for a check
  options?: [string, string][];
  hint?: string;
};
export type Inputs = Record<string, string>;
type Undo = { text: string } & ({ call: Call } | { run: (send: Steps["send"]) => Promise<unknown> });
export type Outcome = { text: string; undo?: Undo };
export type Steps = {
  progress: (done: number, of: number) => void;
  stopped: () => boolean;
  send: <T>(call: Call) => Promise<T>;
};
export type Told = {
  title: string;
  lines: ComponentChildren[]; // what happens
  warnings?: ComponentChildren[];
  button?: string; // what the deed is called; without one there is nothing to do
  call?: Call;
  queenctl?: string | undefined;
  typed?: string; // a name to type before what cannot be undone
  run?: (steps: Steps) => Promise<Outcome>; // when it takes several calls
};
export type Deed = {
  name: string;
  level: Level;
  fields?: Field[];
  tell: (inputs: Inputs) => Promise<Told> | Told;
  done?: (answer: any, told: Told) => Outcome;
};

/// What the menu of actions offers: of the page, and of the row that is active.
export const pageDeeds = new Store<Deed[]>([]);
export const rowDeeds = new Store<Deed[]>([]);
export function useDeeds(deeds: Deed[], of: unknown[]) {
  useEffect(() => {
    pageDeeds.set(deeds);
    return () => pageDeeds.set([]);
  }, of);
}

export const openDeed = (deed: Deed) => showModal(() => <DeedDialog deed={deed} />);

/// Tokens that may not do it see no button for it.
export const DeedButton = ({
  deed,
  children,
  plain,
}: {
  deed: Deed;
  children?: ComponentChildren;
  plain?: boolean;
}) =>
  may(deed.level) ? (
    <button class={plain ? "plain" : undefined} onClick={() => openDeed(deed)}>
      {children ?? deed.name}
    </button>
  ) : null;

const takesKey = /^api\/v1\/(transaction|push|ack|kv|timers|locks)\b/;
const patience = 30_000;
const pause = (ms: number) => new Promise(go => setTimeout(go, ms));

/// The response to a call was lost, and its repetition found nothing to act on.
export class Unconfirmed extends Error {
  constructor(reason: string) {
    super(
      `The first response was lost, and the broker now says: ${reason}. The action may or may not have taken effect; check before you repeat it.`,
    );
  }
}

/// A call whose outcome is not known is sent again, the same one, for 30 seconds.
async function insist<T>(call: Call, key: string, asking: (again: boolean) => void): Promise<T> {
  const until = Date.now() + patience;
  for (let lost = false; ; lost = true) {
    try {
      const answer = await ask<T>(call, takesKey.test(call.path) && call.method !== "GET" ? { key } : {});
      asking(false);
      return answer;
    } catch (why) {
      // The lost call may have removed the target, or it may never have existed.
      if (lost && why instanceof Refused && why.status === 404 && !why.unknownRoute)
        throw new Unconfirmed(why.message);
      if (!(why instanceof Refused) || !why.open || Date.now() > until) throw why;
      asking(true);
      await pause(Math.max(500, why.retryAfterMs));
    }
  }
}

const problemOf = (why: unknown) =>
  why instanceof Refused
    ? why.open
      ? `${why.message} The outcome is not known: look before you do it again.`
      : `${why.message}${why.code && ` (${why.code})`}`
    : why instanceof Error
      ? why.message
      : String(why);

function DeedDialog({ deed }: { deed: Deed }) {
  const [inputs, setInputs] = useState<Inputs>(() =>
    Object.fromEntries((deed.fields ?? []).map(f => [f.name, f.value ?? ""])),
  );
  const [told, setTold] = useState<Told | null>(null);
  const [stale, setStale] = useState(false);
  const [problem, setProblem] = useState("");
  const [typed, setTyped] = useState("");
  const [running, setRunning] = useState<{ done?: number; of?: number } | null>(null);
  const [again, setAgain] = useState(false);
  const [outcome, setOutcome] = useState<Outcome | null>(null);
  const stop = useRef(false),
    close = useRef<HTMLButtonElement>(null);
  const keys = useMemo(() => new Map<string, string>(), []);

  useEffect(() => {
    let current = true;
    setStale(true);
    const timer = setTimeout(
      async () => {
        try {
          const what = await deed.tell(inputs);
          if (current) {
            setTold(what);
            setProblem("");
          }
        } catch (why) {
          if (current) {
            setTold(null);
            setProblem(problemOf(why));
          }
        }
        if (current) setStale(false);
      },
      told || problem ? 250 : 0,
    );
    return () => {
      current = false;
      clearTimeout(timer);
    };
  }, [inputs]);

  // One key for one call of this dialog, so that it never acts twice.
  const send = <T,>(call: Call) => {
    const text = call.method + call.path + writeExact(call.body);
    if (!keys.has(text)) keys.set(text, newKey());
    return insist<T>(call, keys.get(text)!, setAgain);
  };
  const act = async (what: () => Promise<Outcome>) => {
    if (running) return;
    stop.current = false;
    setRunning({});
    setProblem("");
    try {
      setOutcome(await what());
    } catch (why) {
      setProblem(problemOf(why));
    }
    setRunning(null);
    setAgain(false);
    askAgain();
    close.current?.focus();
  };
  const run = () =>
    act(async () => {
      const plan = told!;
      if (plan.run)
        return plan.run({
          progress: (done, of) => setRunning({ done, of }),
          stopped: () => stop.current,
          send,
        });
      const answer = await send(plan.call!);
      return deed.done?.(answer, plan) ?? { text: "Done." };
    });
  const undo = () =>
    act(async () => {
      const plan = outcome!.undo!;
      await ("run" in plan ? plan.run(send) : send(plan.call));
      return { text: "Undone." };
    });

  const allowed = may(deed.level),
    ready = told?.button && !stale && !running && (told.typed === undefined || typed === told.typed);
  const fields = deed.fields?.map(f => (
    <label class="field">
      {f.kind !== "check" && <span>{f.label}</span>}
      {f.kind === "select" ? (
        <select
          value={inputs[f.name]}
          onChange={e => setInputs({ ...inputs, [f.name]: e.currentTarget.value })}
        >
          {f.options!.map(([v, text]) => (
            <option value={v}>{text}</option>
          ))}
        </select>
      ) : f.kind === "json" ? (
        <textarea
          rows={5}
          spellcheck={false}
          value={inputs[f.name]}
          onInput={e => setInputs({ ...inputs, [f.name]: e.currentTarget.value })}
        />
      ) : f.kind === "check" ? (
        <span>
          <input
            type="checkbox"
            checked={inputs[f.name] === "true"}
            onChange={e => setInputs({ ...inputs, [f.name]: e.currentTarget.checked ? "true" : "" })}
          />{" "}
          {f.label}
        </span>
      ) : (
        <input
          inputMode={f.kind === "number" ? "decimal" : undefined}
          spellcheck={false}
          autocomplete="off"
          value={inputs[f.name]}
          onInput={e => setInputs({ ...inputs, [f.name]: e.currentTarget.value })}
        />
      )}
      {f.hint && <small>{f.hint}</small>}
    </label>
  ));
  // Of a long form, what it would do comes first, in sight.
  const long = (deed.fields?.length ?? 0) > 4;
  return (
    <Modal title={told?.title ?? deed.name} busy={running !== null} wide={long}>
      {shut => (
        <>
          {!outcome && !long && fields}
          <div aria-live="polite">
            {outcome ? (
              <p class="outcome">{outcome.text}</p>
            ) : told ? (
              <div class={stale ? "stale" : undefined}>
                {told.lines.map(line => (
                  <p>{line}</p>
                ))}
                {told.warnings?.map(line => (
                  <p class="warning">
                    <span aria-hidden="true">▲</span> {line}
                  </p>
                ))}
                {told.call && (
                  <div class="call">
                    <code>
                      {told.call.method} /{decodeURI(told.call.path).slice(0, 300)}{" "}
                      {told.call.body === undefined ? "" : writeExact(told.call.body).slice(0, 600)}
                    </code>
                    <p>
                      <CopyButton text={() => asCurl(told.call!)}>Copy as curl</CopyButton>
                      {told.queenctl && <CopyButton text={told.queenctl}>Copy as queenctl</CopyButton>}
                    </p>
                  </div>
                )}
              </div>
            ) : (
              !problem && <p class="quiet">Asking the broker what would happen …</p>
            )}
            {again && <p class="warn">The outcome is not known yet, asking again …</p>}
            {problem && (
              <p class="bad" role="alert">
                {problem}
              </p>
            )}
            {running?.of !== undefined && (
              <p>
                <progress max={running.of} value={running.done} aria-label="progress" /> {running.done} of{" "}
                {running.of}
              </p>
            )}
          </div>
          {!outcome && long && <div class="form">{fields}</div>}
          {!outcome && told?.typed !== undefined && allowed && (
            <label class="field">
              <span>
                To go on, type <b>{told.typed}</b>
              </span>
              <input
                spellcheck={false}
                autocomplete="off"
                value={typed}
                onInput={e => setTyped(e.currentTarget.value)}
              />
            </label>
          )}
          {!allowed && <p class="quiet">Your token may not do this; the call can be copied.</p>}
          <footer>
            {running?.of !== undefined ? (
              <button
                onClick={() => {
                  stop.current = true;
                }}
              >
                Stop
              </button>
            ) : (
              <button ref={close} autofocus disabled={running !== null} onClick={shut}>
                {outcome ? "Close" : told && !told.button ? "Close" : "Cancel"}
              </button>
            )}
            {outcome?.undo && (
              <button onClick={undo} disabled={running !== null}>
                {outcome.undo.text}
              </button>
            )}
            {!outcome && allowed && (!told || told.button) && (
              <button class="deed" disabled={!ready} onClick={run}>
                {told?.button ?? deed.name.replace(/ …$/, "")}
              </button>
            )}
          </footer>
        </>
      )}
    </Modal>
  );
}
