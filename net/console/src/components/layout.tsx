// The building blocks of a page.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { refreshAll, type Polled } from "../api/poll";
import { formatDuration } from "../lib/format";
import { setParams, useRoute } from "../lib/router";
import { display } from "../lib/text";
import { Icon, type IconName } from "./icon";

type Children = { children?: ComponentChildren };

/** A page's title, with links to its parents. The children are its buttons. */
export function PageHeader(
  props: {
    title: ComponentChildren;
    parents?: [label: ComponentChildren, url: string][];
    status?: ComponentChildren;
    summary?: ComponentChildren;
  } & Children,
) {
  return (
    <div class="page-header">
      <div>
        {props.parents && (
          <nav class="breadcrumbs" aria-label="Breadcrumbs">
            {props.parents.map(([label, url]) => (
              <>
                <a href={url}>{label}</a>
                <Icon name="chevron" />
              </>
            ))}
          </nav>
        )}
        <div class="page-title">
          <h1>{props.title}</h1>
          {props.status}
        </div>
        {props.summary && <p class="muted">{props.summary}</p>}
      </div>
      <div class="buttons">{props.children}</div>
    </div>
  );
}

/** `flush` removes the padding around the content, for tables and lists. */
export const Card = (
  props: { title?: ComponentChildren; aside?: ComponentChildren; flush?: boolean } & Children,
) => (
  <section class={props.flush ? "card flush" : "card"}>
    {props.title && (
      <div class="card-header">
        <h2>{props.title}</h2>
        {props.aside}
      </div>
    )}
    {props.children}
  </section>
);

export const Toolbar = ({ children }: Children) => <div class="toolbar">{children}</div>;

export function Callout({ tone, children }: { tone: "ok" | "info" | "warning" | "critical" } & Children) {
  return (
    <div class={`callout ${tone}`}>
      <Icon name={tone} />
      <div>{children}</div>
    </div>
  );
}

export const EmptyState = (props: { icon?: IconName; title: string } & Children) => (
  <div class="empty-state">
    <span class="empty-icon">
      <Icon name={props.icon ?? "search"} />
    </span>
    <h2>{props.title}</h2>
    {props.children}
  </div>
);

export type Property = [name: ComponentChildren, value: ComponentChildren];

export const PropertyList = ({ properties }: { properties: Property[] }) => (
  <dl class="properties">
    {properties.map(([name, value]) => (
      <div>
        <dt>{name}</dt>
        <dd>{value ?? "–"}</dd>
      </div>
    ))}
  </dl>
);

/** Reports a failed poll in place, so that the rest of the page keeps working. */
export function LoadError({ result, label }: { result: Polled<unknown>; label: string }) {
  const { error, receivedAt } = result;
  if (!error) return null;
  if (error.status === 403) return <p class="note muted">{label}: your role does not allow this.</p>;
  return (
    <p class="note load-error" role="status">
      <b>
        {label}: {display(error.message)}
      </b>
      {error.code && ` (${error.code})`}{" "}
      {receivedAt !== undefined && `The data shown is ${formatDuration(Date.now() - receivedAt)} old. `}
      <button onClick={refreshAll}>Retry</button>
    </p>
  );
}

/** Renders its content once there is data. Before that it shows a placeholder, or the error. */
export function Loaded<T>(props: {
  result: Polled<T>;
  label: string;
  children: (data: T) => ComponentChildren;
}) {
  const { data, error } = props.result;
  return (
    <>
      <LoadError result={props.result} label={props.label} />
      {data === undefined && !error && (
        <div class="loading" role="status" aria-label={`Loading: ${props.label}`}>
          <i />
          <i />
          <i />
        </div>
      )}
      {data !== undefined && props.children(data)}
    </>
  );
}

/** A text filter that is stored in a URL parameter. A `live` one applies on every keystroke. */
export function FilterInput(props: { label: string; param?: string; placeholder?: string; live?: boolean }) {
  const param = props.param ?? "q";
  const applied = useRoute().get(param);
  const input = useRef<HTMLInputElement>(null);
  // With a `value` attribute, every poll would discard what has been typed but not yet applied.
  useLayoutEffect(() => {
    input.current!.value = applied;
  }, [applied]);
  const apply = (event: { currentTarget: HTMLInputElement }) =>
    setParams({ [param]: event.currentTarget.value });
  const moveToList = (event: KeyboardEvent) => {
    if (event.key !== "ArrowDown" && !(props.live && event.key === "Enter")) return;
    event.preventDefault();
    document.querySelector<HTMLElement>("main .table")?.focus();
  };
  return (
    <input
      type="search"
      aria-label={props.label}
      placeholder={props.placeholder ?? props.label}
      spellcheck={false}
      ref={input}
      onKeyDown={moveToList}
      {...{ [props.live ? "onInput" : "onChange"]: apply }}
    />
  );
}

/** A drop-down filter that is stored in a URL parameter. The first option has the empty value. */
export function FilterSelect(props: {
  label: string;
  param: string;
  options: [value: string, text: string][];
}) {
  return (
    <select
      aria-label={props.label}
      value={useRoute().get(props.param)}
      onChange={event => setParams({ [props.param]: event.currentTarget.value })}
    >
      {props.options.map(([value, text]) => (
        <option value={value}>{text}</option>
      ))}
    </select>
  );
}
