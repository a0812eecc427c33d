// The sign-in page. It covers the console without unmounting it, so an open dialog survives the
// renewal of an expired token.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { signIn, signInPrompt } from "../api/client";
import { refreshAll } from "../api/poll";
import { loadSession } from "../api/session";
import { display } from "../lib/text";
import { Icon } from "./icon";

export function SignIn({ required, reason }: { required: boolean; reason: string }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [token, setToken] = useState("");
  const [error, setError] = useState(reason);
  useLayoutEffect(() => dialog.current!.showModal(), []);

  const submit = async (event: Event) => {
    event.preventDefault();
    try {
      await signIn(token);
      refreshAll();
      await loadSession();
    } catch (failure) {
      setError((failure as Error).message);
    }
  };
  // A browser closes a dialog on a second Esc, even if the first one was cancelled.
  const onClose = () => (required ? dialog.current?.showModal() : signInPrompt.set(null));
  return (
    <dialog ref={dialog} class="sign-in" aria-labelledby="sign-in-title" onClose={onClose}>
      <form class="card stack" onSubmit={submit}>
        <span class="logo">
          <Icon name="crown" />
        </span>
        <h1 id="sign-in-title">Sign in to Queen</h1>
        <p class="muted">
          {location.host} requires an access token. It is kept in this tab only.
          {reason && " A token with other claims reloads the page, which stops any action in progress."}
        </p>
        <div class="field">
          <label for="token">Access token</label>
          <input
            id="token"
            type="password"
            autocomplete="off"
            required
            placeholder="Paste a JWT"
            aria-invalid={error !== ""}
            aria-describedby="token-error"
            value={token}
            onInput={event => setToken(event.currentTarget.value)}
          />
          <small id="token-error" class="text-critical" role="alert">
            {error && display(error)}
          </small>
        </div>
        <button class="primary">Sign in</button>
        {!required && (
          <button type="button" onClick={onClose}>
            Cancel
          </button>
        )}
      </form>
    </dialog>
  );
}
