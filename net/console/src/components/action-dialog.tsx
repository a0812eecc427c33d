// The dialog of an action: its form, a preview with current counts, the equivalent command, and
// afterwards the outcome with an undo.
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { FieldError, type Action, type ActionPreview, type Inputs, type Outcome } from "../actions/action";
import { describeError, reportingPartialFailure, retryingSender } from "../actions/retry";
import { refreshAll } from "../api/poll";
import { hasRole } from "../api/session";
import { stringifyExact } from "../lib/exact-json";
import { formatCount } from "../lib/format";
import { toCurlSequence } from "../lib/shell-command";
import { display, escapeInvisible } from "../lib/text";
import { CopyButton } from "./copy-button";
import { FormField } from "./form-field";
import { Icon } from "./icon";
import { Callout } from "./layout";
import { closeModal, Modal, openModal } from "./modal";

export const openAction = (action: Action) => openModal(() => <ActionDialog action={action} />);

/** Opens an action's dialog. It is hidden if the user's role does not allow the action. */
export function ActionButton(props: { action: Action; primary?: boolean; children?: ComponentChildren }) {
  const { action } = props;
  if (!hasRole(action.role)) return null;
  return (
    <button
      class={action.destructive ? "destructive" : props.primary ? "primary" : undefined}
      onClick={() => openAction(action)}
    >
      {action.icon && <Icon name={action.icon} />}
      {props.children ?? `${action.label}…`}
    </button>
  );
}

const previewDebounceMs = 250;

/** The latest preview. It is stale until one has been computed for the current inputs. */
function usePreview(action: Action, inputs: Inputs) {
  const [state, setState] = useState<{ inputs: Inputs; preview?: ActionPreview; error?: unknown } | null>(
    null,
  );
  useEffect(() => {
    let cancelled = false;
    const compute = async () => {
      try {
        const preview = await action.preview(inputs);
        if (!cancelled) setState({ inputs, preview });
      } catch (error) {
        if (!cancelled) setState({ inputs, error });
      }
    };
    const timer = setTimeout(compute, state ? previewDebounceMs : 0);
    return () => {
      cancelled = true;
      clearTimeout(timer);
    };
  }, [inputs]);
  return { preview: state?.preview, error: state?.error, loading: !state, stale: state?.inputs !== inputs };
}

function Preview({ preview }: { preview: ActionPreview }) {
  const { request, laterRequests = [], queenctl } = preview;
  return (
    <>
      {preview.effects.map(effect => (
        <p>{effect}</p>
      ))}
      {preview.warnings?.map(warning => (
        <Callout tone="warning">{warning}</Callout>
      ))}
      {request && (
        <div class="code-block request">
          <pre>
            <b>{request.method}</b> /{display(decodeURI(request.path), 200)}{" "}
            {request.body !== undefined && display(escapeInvisible(stringifyExact(request.body)), 360)}
            {laterRequests.length > 0 && `\n… and ${formatCount(laterRequests.length)} more`}
          </pre>
          <div class="code-actions">
            <CopyButton text={() => toCurlSequence([request, ...laterRequests])}>Copy as curl</CopyButton>
            {queenctl && <CopyButton text={queenctl}>Copy as queenctl</CopyButton>}
          </div>
        </div>
      )}
    </>
  );
}

function ActionDialog({ action }: { action: Action }) {
  const allFields = action.fields ?? [];
  const [inputs, setInputs] = useState<Inputs>(() =>
    Object.fromEntries(allFields.map(field => [field.name, field.value ?? ""])),
  );
  const { preview, error: previewError, loading, stale } = usePreview(action, inputs);
  const [confirmation, setConfirmation] = useState("");
  const [running, setRunning] = useState(false);
  const [progress, setProgress] = useState<{ done: number; total: number } | null>(null);
  const [retrying, setRetrying] = useState(false);
  const [failure, setFailure] = useState("");
  const [outcome, setOutcome] = useState<Outcome | null>(null);
  const stopRequested = useRef(false);
  const closeButton = useRef<HTMLButtonElement>(null);
  const messages = useRef<HTMLDivElement>(null);
  const send = useMemo(() => retryingSender(setRetrying), []);

  useEffect(() => {
    if (!running && (outcome || failure)) closeButton.current?.focus();
    // Below a long form, the broker's error would be out of sight.
    if (!running && failure) messages.current?.lastElementChild?.scrollIntoView({ block: "center" });
  }, [running]);

  const execute = async (task: () => Promise<Outcome>) => {
    stopRequested.current = false;
    setRunning(true);
    setFailure("");
    try {
      setOutcome(await task());
    } catch (error) {
      setFailure(describeError(error));
    }
    setRunning(false);
    setProgress(null);
    refreshAll();
  };
  const confirm = () =>
    execute(() =>
      reportingPartialFailure(send, countingSend =>
        preview!.run!({
          send: countingSend,
          reportProgress: (done, total) => setProgress({ done, total }),
          isStopped: () => stopRequested.current,
        }),
      ),
    );
  const undo = () =>
    execute(async () => {
      await outcome!.undo!.run(send);
      return { text: "Undone." };
    });

  const allowed = hasRole(action.role);
  const fieldError = previewError instanceof FieldError ? previewError : undefined;
  const errorText = failure || (previewError && !fieldError ? describeError(previewError) : "");
  const confirmed = preview?.confirmation === undefined || confirmation === preview.confirmation;
  const fields = allFields.filter(field => field.visible?.(inputs) ?? true);
  return (
    <Modal title={preview?.title ?? action.label} busy={running} wide={fields.length > 8}>
      {!outcome && fields.length > 0 && (
        <div class="form">
          {fields.map((field, index) => (
            <FormField
              key={field.name}
              field={field}
              value={inputs[field.name]}
              error={fieldError?.field === field.name ? fieldError.message : undefined}
              autofocus={index === 0}
              onChange={value => {
                setInputs(current => ({
                  ...current,
                  ...field.presets?.(value, current),
                  [field.name]: value,
                }));
                setFailure("");
              }}
            />
          ))}
        </div>
      )}
      <div ref={messages} class="stack" aria-live="polite" aria-busy={stale}>
        {outcome ? (
          <>
            <Callout tone={outcome.failed ? "warning" : "ok"}>{outcome.text}</Callout>
            {outcome.content}
          </>
        ) : (
          preview && <Preview preview={preview} />
        )}
        {loading && <p class="muted">Loading the preview…</p>}
        {retrying && <Callout tone="warning">No response yet; retrying…</Callout>}
        {errorText && <Callout tone="critical">{errorText}</Callout>}
        {progress && (
          <p>
            <progress max={progress.total} value={progress.done} aria-label="Progress" />{" "}
            {formatCount(progress.done)} of {formatCount(progress.total)}
          </p>
        )}
      </div>
      {!outcome && allowed && preview?.confirmation !== undefined && (
        <label class="field">
          <span>
            To confirm, type <code>{preview.confirmation}</code>
          </span>
          <input
            spellcheck={false}
            autocomplete="off"
            value={confirmation}
            onInput={event => setConfirmation(event.currentTarget.value)}
          />
        </label>
      )}
      {!allowed && <p class="muted">This needs the {action.role} role. You can still copy the command.</p>}
      <footer>
        <span class="spacer" />
        {progress ? (
          <button key="stop" onClick={() => (stopRequested.current = true)}>
            Stop
          </button>
        ) : (
          // Without a form the focus starts here, so that an accidental Enter does nothing.
          <button
            key="close"
            ref={closeButton}
            autofocus={!fields.length}
            disabled={running}
            onClick={closeModal}
          >
            {outcome ? "Close" : "Cancel"}
          </button>
        )}
        {outcome?.undo && (
          <button onClick={undo} disabled={running}>
            {outcome.undo.label}
          </button>
        )}
        {outcome?.link && (
          <a class="button primary" href={outcome.link.url} onClick={closeModal}>
            {outcome.link.label}
          </a>
        )}
        {!outcome && allowed && (
          <button
            class={action.destructive ? "primary destructive" : "primary"}
            disabled={!preview?.run || stale || running || !confirmed}
            onClick={confirm}
          >
            {preview?.confirmLabel ?? action.label}
          </button>
        )}
      </footer>
    </Modal>
  );
}
