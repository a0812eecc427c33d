// The values and errors of a workflow run.
import { useState } from "preact/hooks";
import { readStoredValue, type Run } from "../api/workflows";
import { formatBytes } from "../lib/format";
import { display, summarizeJson } from "../lib/text";
import type { RunError, ValueHolder } from "../lib/workflow";
import { JsonView } from "./json-view";

/** A value is read and rendered only when it is opened, because it has up to 2 MiB. */
export function Value({ run, holder: { value, stored } }: { run: Run; holder: ValueHolder }) {
  const [shown, setShown] = useState<{ value?: unknown; error?: string }>();
  if (value === undefined && !stored) return null;
  if (stored && run.restart) return <p class="muted">The restart deleted this value.</p>;
  const open = async () => {
    try {
      setShown({ value: stored ? await readStoredValue(run, stored) : value });
    } catch (error) {
      setShown({ error: (error as Error).message });
    }
  };
  return (
    <details onToggle={event => (event.currentTarget.open ? void open() : setShown(undefined))}>
      <summary>
        {stored ? `A value of ${formatBytes(stored.bytes)}` : <code>{summarizeJson(value, 80)}</code>}
      </summary>
      {shown &&
        (shown.error ? (
          <p class="text-critical">{shown.error}</p>
        ) : (
          <JsonView value={shown.value} label="Value" />
        ))}
    </details>
  );
}

export const Stack = ({ error, open }: { error?: RunError | null; open?: boolean }) =>
  error?.stack ? (
    <details class="run-stack" open={open}>
      <summary>Stack of {display([error.name, error.errorCode].join(" ").trim(), 200)}</summary>
      {error.stack.split("\n").map(frame => (
        <code>{display(frame)}</code>
      ))}
    </details>
  ) : null;

export const ErrorText = ({ error }: { error?: RunError | null }) =>
  error ? (
    <>
      <p class="text-critical">{display(error.message)}</p>
      <Stack error={error} />
    </>
  ) : null;
