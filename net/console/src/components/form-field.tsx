// One labelled input of an action's form, with its unit, help text and validation error.
import type { Field } from "../actions/action";
import { parseStrict, stringifyExact } from "../lib/exact-json";

type Props = {
  field: Field;
  value: string;
  error?: string;
  autofocus: boolean;
  onChange: (value: string) => void;
};

function indented(json: string) {
  try {
    return stringifyExact(parseStrict(json), "  ");
  } catch {
    return undefined; // The action's preview reports the error.
  }
}

function Control({ field, value, error, autofocus, onChange }: Props) {
  const common = {
    id: `field-${field.name}`,
    autofocus,
    "aria-describedby": `help-${field.name}`,
    "aria-invalid": error !== undefined,
  };
  if (field.type === "checkbox")
    return (
      <input
        {...common}
        type="checkbox"
        checked={value !== ""}
        onChange={event => onChange(event.currentTarget.checked ? "true" : "")}
      />
    );
  if (field.type === "choice")
    return (
      <div
        class="segmented"
        role="group"
        aria-label={field.label}
        aria-describedby={common["aria-describedby"]}
      >
        {field.options!.map(([option, text]) => (
          <button aria-pressed={option === value} onClick={() => onChange(option)}>
            {text}
          </button>
        ))}
      </div>
    );
  const onInput = (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value);
  if (field.type === "select")
    return (
      <select {...common} value={value} onChange={onInput}>
        {field.options!.map(([option, text]) => (
          <option value={option}>{text}</option>
        ))}
      </select>
    );
  const text = { ...common, value, onInput, placeholder: field.placeholder, spellcheck: false };
  if (field.type === "json" || field.type === "lines")
    return <textarea {...text} rows={field.type === "json" ? 6 : 2} />;
  return (
    <span class="input-with-unit">
      <input
        {...text}
        type="text"
        autocomplete="off"
        inputMode={field.type === "number" ? "numeric" : undefined}
      />
      {field.unit && <span>{field.unit}</span>}
    </span>
  );
}

export function FormField(props: Props) {
  const { field, value, error, onChange } = props;
  const formatted = field.type === "json" ? indented(value) : undefined;
  return (
    <div class={`field ${field.type ?? "text"}-field${field.half ? " half" : ""}`}>
      <label for={field.type === "choice" ? undefined : `field-${field.name}`}>
        {field.label}
        {field.unit && <span class="visually-hidden"> in {field.unit}</span>}
      </label>
      {field.type === "json" && (
        <button class="ghost" disabled={formatted === undefined} onClick={() => onChange(formatted!)}>
          Format
        </button>
      )}
      <Control {...props} />
      <small id={`help-${field.name}`} class={error ? "text-critical" : "muted"} aria-live="polite">
        {error ?? (typeof field.help === "function" ? field.help(value) : field.help)}
      </small>
    </div>
  );
}
