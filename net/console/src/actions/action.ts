// An action is something that a user can change from the console. It describes its form and
// previews its effect; components/action-dialog.tsx renders it.
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import type { ApiRequest } from "../api/client";
import type { Role } from "../api/session";
import type { IconName } from "../components/icon";
import { parseStrict } from "../lib/exact-json";
import { parseBytes, parseDuration } from "../lib/format";
import { Store } from "../lib/store";

/** The form's values by field name. A checkbox is "true" or "". */
export type Inputs = Record<string, string>;

export type Field = {
  name: string;
  label: string;
  type?: "text" | "number" | "select" | "choice" | "json" | "lines" | "checkbox";
  value?: string;
  options?: [value: string, text: string][];
  placeholder?: string;
  unit?: string;
  help?: string | ((value: string) => string);
  /** Takes half a row where there is room. */
  half?: boolean;
  visible?: (inputs: Inputs) => boolean;
  /** New values for other fields, when the user gives this one a new value. */
  presets?: (value: string, inputs: Inputs) => Inputs;
};

/** Names a difference from the state that an action expects. */
export type FindChange = () => Promise<string | false | undefined>;

/**
 * Sends a request, and repeats it while its outcome is unknown. An earlier attempt may never have arrived,
 * so a request that discards something passes `findChange`, which must find nothing before each repeat.
 */
export type Send = <T>(request: ApiRequest, findChange?: FindChange) => Promise<T>;

export type Outcome = {
  text: string;
  /** The broker responded, but the action did not have its intended effect. */
  failed?: boolean;
  content?: ComponentChildren;
  undo?: { label: string; run: (send: Send) => Promise<unknown> };
  link?: { label: string; url: string };
};

export type RunContext = {
  send: Send;
  /** Shows a progress bar with a Stop button. */
  reportProgress: (done: number, total: number) => void;
  isStopped: () => boolean;
};

export type ActionPreview = {
  title?: string;
  effects: ComponentChildren[];
  warnings?: string[];
  /** The text of the confirm button, if it differs from the action's label. */
  confirmLabel?: string;
  /** Text that the user must type to confirm. */
  confirmation?: string;
  /** The request to display. Of several, the first. */
  request?: ApiRequest;
  /** The others, which the copied command sends too. */
  laterRequests?: ApiRequest[];
  queenctl?: string;
  /** Absent if there is nothing to do. */
  run?: (context: RunContext) => Promise<Outcome>;
};

export type Action = {
  label: string;
  role: Role;
  icon?: IconName;
  destructive?: boolean;
  fields?: Field[];
  /** Runs when the dialog opens and after each edit. It must not change anything. */
  preview: (inputs: Inputs) => ActionPreview | Promise<ActionPreview>;
};

/** The `request` and `run` of a preview that sends one request. */
export const sendOne = <T>(request: ApiRequest, toOutcome: (response: T) => Outcome) => ({
  request,
  run: async ({ send }: RunContext) => toOutcome(await send<T>(request)),
});

/** The outcome of an action that would no longer do what its preview said. */
export const outdated = (change: string): Outcome => ({
  failed: true,
  text: `Nothing changed, because ${change} since the preview.`,
});

/** Like `sendOne`, unless `findChange` names a difference from the previewed state. */
export const sendUnlessChanged = <T>(
  findChange: FindChange,
  request: ApiRequest,
  toOutcome: (response: T) => Outcome,
  beforeRepeat?: FindChange,
) => ({
  request,
  run: async ({ send }: RunContext) => {
    const change = await findChange();
    return change ? outdated(change) : toOutcome(await send<T>(request, beforeRepeat));
  },
});

/** Like `sendUnlessChanged`, but also checks before each repeat. A lost attempt must not count as a change. */
export const discardUnlessChanged = <T>(
  findChange: FindChange,
  request: ApiRequest,
  toOutcome: (response: T) => Outcome,
) => sendUnlessChanged(findChange, request, toOutcome, findChange);

/** Without it, an action that discards a backlog could never run while producers push. */
export const includeNewerField: Field = {
  name: "includeNewer",
  label: "Continue even if the message count has grown",
  type: "checkbox",
};
export const moreMessages = "the message count has grown";

export const undoWith = (label: string, request: ApiRequest): Outcome["undo"] => ({
  label,
  run: send => send(request),
});

/** Like `undoWith`, unless `findChange` names a difference from the state that the action left. */
export const undoUnlessChanged = (
  label: string,
  findChange: FindChange,
  request: ApiRequest,
): Outcome["undo"] => ({
  label,
  run: async send => {
    const change = await findChange();
    if (change) throw new Error(`Nothing changed, because ${change} since.`);
    await send(request);
  },
});

// -- validation ----------------------------------------------------------------

/** Thrown by a preview. The message appears under the field. */
export class FieldError extends Error {
  constructor(
    readonly field: string,
    message: string,
  ) {
    super(message);
  }
}

export function readJson(inputs: Inputs, field: string): unknown {
  try {
    return parseStrict(inputs[field]);
  } catch (error) {
    throw new FieldError(field, `Invalid JSON: ${(error as Error).message}`);
  }
}

export function readInteger(inputs: Inputs, field: string, min = 0): number {
  if (!/^-?\d{1,15}$/.test(inputs[field].trim()) || Number(inputs[field]) < min)
    throw new FieldError(field, `Enter an integer, ${min} or greater.`);
  return Number(inputs[field]);
}

export function readDecimal(inputs: Inputs, field: string): number {
  if (!/^(\d{1,15}(\.\d*)?|\.\d+)(e-\d+)?$/.test(inputs[field].trim()))
    throw new FieldError(field, "Enter a number such as 2 or 0.25.");
  return Number(inputs[field]);
}

export function readBytes(inputs: Inputs, field: string): number {
  const bytes = parseBytes(inputs[field]);
  if (bytes === null) throw new FieldError(field, "Enter a size such as 500 MB or 2 GiB, or 0.");
  return bytes;
}

export function readDurationMs(inputs: Inputs, field: string): number {
  const ms = parseDuration(inputs[field]);
  if (ms === null) throw new FieldError(field, "Enter a duration such as 30s, 5m, 2h or 7d.");
  return ms;
}

// -- the actions that the menu and the search offer ----------------------------

const pageActions = new Store<Action[]>([]);
/** The actions of the focused table row. */
export const rowActions = new Store<Action[]>([]);

export const availableActions = () => [...rowActions.value, ...pageActions.value];

/** Offers these actions while the calling page is shown. */
export function usePageActions(actions: Action[]) {
  useEffect(() => {
    pageActions.set(actions);
    return () => pageActions.set([]);
  });
}
